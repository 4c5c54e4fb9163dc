"""The built-in Connect Four positions match their generator, and custom sets their criteria."""

import importlib.util
import subprocess
import sys
from pathlib import Path

import pyspiel
import pytest

from muzero.evaluation.connect_four import ConnectFourSolver

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = ROOT / "scripts" / "make_connect4_positions.py"


@pytest.mark.slow
def test_builtin_positions_are_up_to_date() -> None:
    """If this fails: `python scripts/make_connect4_positions.py`."""
    pytest.importorskip("bitbully", reason="needs the extra `solver`")
    subprocess.run([sys.executable, str(SCRIPT), "--check"], check=True, cwd=ROOT)


@pytest.mark.slow
def test_custom_set_has_the_requested_stones_and_moves_left(tmp_path: Path) -> None:
    """The moves left are counted by playing the solver's best moves to the end."""
    pytest.importorskip("bitbully", reason="needs the extra `solver`")
    solver, game = ConnectFourSolver(), pyspiel.load_game("connect_four")
    for fewest, most, number in ((3, 14, 6), (15, 28, 1)):
        path = tmp_path / f"{fewest}.txt"
        command = f"--to {path} --stones 8 12 --remaining {fewest} {most} --number {number}"
        subprocess.run([sys.executable, str(SCRIPT), *command.split()], check=True, cwd=ROOT)
        lines = path.read_text(encoding="utf-8").splitlines()
        assert len(set(lines)) == number
        for line in lines:
            moves, score = line.split()
            assert 8 <= len(moves) <= 12
            state = game.new_initial_state()
            for column in moves:
                state.apply_action(int(column) - 1)
            assert max(solver.action_scores(state).values()) == int(score)
            while not state.is_terminal():
                scores = solver.action_scores(state)
                state.apply_action(max(scores, key=lambda column: scores[column]))
            assert fewest <= state.move_number() - len(moves) <= most


def test_impossible_set_is_rejected(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    pytest.importorskip("bitbully", reason="needs the extra `solver`")
    spec = importlib.util.spec_from_file_location("make_connect4_positions", SCRIPT)
    assert spec is not None and spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    monkeypatch.setattr(module, "MOST_TRIES", 50)
    path = tmp_path / "none.txt"
    command = f"script --to {path} --stones 1 1 --remaining 40 41 --number 5"
    monkeypatch.setattr(sys, "argv", command.split())
    with pytest.raises(SystemExit, match="--number 5: only 3 were found among 50 random positions"):
        module.main()
    assert not path.exists()
