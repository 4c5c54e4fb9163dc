"""The examples run: shortened in the medium tests, and unchanged in the slow ones."""

import json
import re
import runpy
import sys
import time
from pathlib import Path
from typing import Any

import gymnasium
import pytest

from muzero.layouts import registry
from tests.typed import run_as_command

FOLDER = Path(__file__).resolve().parents[2] / "examples"
SMALL = ("debug=smoke", "runtime.overlap=false", "logger.tensorboard=false")
MOST_SECONDS = 240
"""Twice what an example may take on one slow core, since tests share theirs."""


@pytest.fixture(autouse=True)
def own_registry(monkeypatch):
    """Keeps the layout that an example registers from being detected in later tests."""
    registry.built_in_layouts()
    monkeypatch.setattr(registry, "_LAYOUTS", dict(registry._LAYOUTS))


def run(name: str, *arguments: str, folder: Path, typed: str = "") -> str:
    """Runs a script in `folder` and returns its output."""
    script = str(FOLDER / name)

    def main() -> None:
        games = dict(gymnasium.registry)
        sys.path.insert(0, str(FOLDER))  # as Python does
        try:
            runpy.run_path(script, run_name="__main__")
        finally:
            gymnasium.registry.clear()
            gymnasium.registry.update(games)

    return run_as_command(main, script, *arguments, folder=folder, keys=typed).out


def test_search_example_solves_its_game(tmp_path: Path) -> None:
    printed = run("search_alone.py", folder=tmp_path)
    taken = {int(left): int(took) for left, took in re.findall(r"(\d+) stones: take (\d)", printed)}
    assert {left: (left - taken[left]) % 4 for left in (5, 6, 7)} == {5: 0, 6: 0, 7: 0}
    assert "take 1  visits" in printed


def test_play_example_finishes_a_game(tmp_path: Path) -> None:
    columns = "\n".join(str(column % 7) for column in range(200))
    printed = run("play.py", folder=tmp_path, typed=f"\n9\n{columns}\n")
    assert "I would play 3" in printed
    assert printed.splitlines()[-1] in ("I won", "you won", "a draw")


def test_training_example_plots_its_curves(tmp_path: Path) -> None:
    few = ("learner.num_steps=20", "evaluation.interval=10", "evaluation.exhaustive=true")
    run("train_and_plot.py", *SMALL, *few, folder=tmp_path)
    assert "Losses" in (tmp_path / "curves.svg").read_text()


@pytest.mark.medium
def test_board_game_example_meets_its_opponents(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delitem(gymnasium.registry, "Isolation-v0", raising=False)  # other tests import it
    few = ("learner.num_steps=2", "evaluation.games=2", "run_dir=run")
    run("own_board_game.py", *SMALL, *few, folder=tmp_path)
    last = json.loads((tmp_path / "run" / "metrics.jsonl").read_text().splitlines()[-1])
    assert "evaluation/python_own_board_game_first_jump/win_rate" in last
    assert len((FOLDER / "own_board_game.py").read_text().splitlines()) < 100


@pytest.mark.medium
def test_custom_layout_trains_with_muzero(tmp_path: Path) -> None:
    run("custom_layout.py", *SMALL, "learner.num_steps=8", "run_dir=run", folder=tmp_path)
    last = json.loads((tmp_path / "run" / "metrics.jsonl").read_text().splitlines()[-1])
    assert last["reanalyze/refreshed_returns"] > 0


@pytest.mark.slow
def test_custom_layout_solves_its_puzzles(tmp_path: Path) -> None:
    printed = run("custom_layout.py", folder=tmp_path)
    assert int(re.findall(r"solved (\d+)% of the puzzles", printed)[0]) >= 90


@pytest.mark.medium
def test_batched_simulator_is_trained_and_played(tmp_path: Path) -> None:
    printed = run("batched_simulator.py", *SMALL, "learner.num_steps=4", folder=tmp_path)
    assert re.fullmatch(r"docked \d+ of 20", printed.splitlines()[-1])


@pytest.mark.medium
def test_a_game_in_one_file_is_trained_and_played(tmp_path: Path) -> None:
    printed = run("own_game.py", *SMALL, "learner.num_steps=4", folder=tmp_path)
    assert re.fullmatch(r"caught \d+ of 10", printed.splitlines()[-1])
    assert (tmp_path / "runs" / "own_game-Catch-v0").is_dir()


def test_callbacks_log_and_archive(tmp_path: Path) -> None:
    few = ("learner.num_steps=4", "evaluation.games=2", "env.stochastic=false")
    printed = run("callbacks.py", *SMALL, *few, folder=tmp_path)
    assert "step 4: score" in printed and "loss at step 4" in printed
    assert (tmp_path / "archive" / "step_00000004").is_dir()


def test_auxiliary_loss_falls(tmp_path: Path) -> None:
    few = ("learner.num_steps=25", "evaluation.games=0")
    printed = run("auxiliary_loss.py", *SMALL, *few, folder=tmp_path)
    first, last = map(float, re.findall(r"\d+\.\d+", printed.splitlines()[-1]))
    assert last < first


def run_tours(folder: Path, *settings: str) -> tuple[float, float]:
    """Returns the mean tour lengths of the example's agent and of its baseline."""
    small = ("selfplay.num_games=4", "learner.batch_size=16", "learner.num_steps=4")
    small = (*small, "search.num_simulations=2", "evaluation.num_simulations=0")
    printed = run("custom_network.py", *SMALL, *small, *settings, folder=folder)
    agent, greedy = re.findall(r"(?:agent|stop) (\d\.\d+)", printed.splitlines()[-1])
    return float(agent), float(greedy)


@pytest.mark.medium
def test_custom_transformer_is_trained_and_compared(tmp_path: Path) -> None:
    assert run_tours(tmp_path)[1] == pytest.approx(1.931, abs=1e-3)


@pytest.mark.ray
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.slow
def test_custom_transformer_trains_under_ray(tmp_path: Path) -> None:
    run_tours(tmp_path, "runtime=ray", "reanalyze.fresh_fraction=0.5")


def run_notebook(monkeypatch: pytest.MonkeyPatch, folder: Path, *, smoke: bool) -> dict[str, Any]:
    monkeypatch.chdir(folder)
    notebook = json.loads((FOLDER / "tour.ipynb").read_text(encoding="utf-8"))
    sources = ["".join(cell["source"]) for cell in notebook["cells"] if cell["cell_type"] == "code"]
    assert sum('"learner.num_steps=600"' in source for source in sources) == 1
    names: dict[str, Any] = {}
    for source in sources:
        small = source.replace('"learner.num_steps=600"', f'"learner.num_steps=4", *{SMALL}')
        exec(compile(small if smoke else source, "cell", "exec"), names)
    return names


@pytest.mark.medium
def test_the_notebook(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert run_notebook(monkeypatch, tmp_path, smoke=True)["move"].action in range(9)


@pytest.mark.slow
def test_examples_learn_within_their_time_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    began = time.monotonic()
    printed = run("train_and_plot.py", folder=tmp_path)
    shares = [float(share) for share in re.findall(r": ([\d.]+)% of all positions", printed)]
    assert shares[-1] > 75 and shares[-1] > shares[0]
    caught = int(run("own_game.py", folder=tmp_path).splitlines()[-1].split()[1])
    assert caught >= 7  # random play catches three
    assert int(run("batched_simulator.py", folder=tmp_path).splitlines()[-1].split()[1]) >= 15
    learned = run_notebook(monkeypatch, tmp_path, smoke=False)["run"]
    assert learned.metrics["evaluation/optimal_move_rate"][-1] > 0.65
    assert time.monotonic() - began < 2 * MOST_SECONDS
