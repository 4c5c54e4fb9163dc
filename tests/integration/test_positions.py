"""`muzero-evaluate positions=...` on a small run of connect four."""

import sys
from pathlib import Path

import pytest

from tests.integration.runs import report, train

pytest.importorskip("bitbully", reason="needs the extra `solver`")

SMALL = ("network=mlp", "learner.num_steps=2", "replay.min_size=32", "evaluation.games=0")


@pytest.fixture(scope="module")
def run_dir(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return train(
        tmp_path_factory.mktemp("positions") / "run", "experiment=connect_four_latent", *SMALL
    )


@pytest.fixture
def files(tmp_path: Path) -> list[Path]:
    (tmp_path / "one.txt").write_text("444444 1\n" * 99 + "434343 18\n" * 8, encoding="utf-8")
    (tmp_path / "two.txt").write_text(
        "2252576253462244111563365343671351441 -1\n", encoding="utf-8"
    )
    return [tmp_path / "one.txt", tmp_path / "two.txt"]


@pytest.mark.medium
def test_the_report_of_several_files(run_dir, files, capsys):
    one, two = files
    result, printed = report(
        run_dir, capsys, f"positions=[{one},{two}]", "simulations=8", "processes=1"
    )
    assert list(result) == ["files", "simulations"]
    assert result["simulations"] == 8
    assert list(result["files"]) == ["one.txt", "two.txt"]
    assert [of_file["positions"] for of_file in result["files"].values()] == [107, 1]
    for of_file in result["files"].values():
        assert list(of_file) == ["positions", "search", "network"]
        for grades in (of_file["search"], of_file["network"]):
            assert list(grades) == ["mistake_rate", "perfect_move_rate", "value_error"]
            assert 0.0 <= grades["mistake_rate"] <= 1.0 - grades["perfect_move_rate"]
            assert 0.0 < grades["value_error"] < 2.0
    # 99 copies of one position and 8 of another; copies get the same move.
    assert round(result["files"]["one.txt"]["network"]["perfect_move_rate"] * 107) in (
        0,
        8,
        99,
        107,
    )
    assert "one.txt: 107 positions" in printed
    assert "search: mistakes" in printed
    again, _ = report(run_dir, capsys, f"positions={one}", "simulations=8", "processes=2")
    assert again["files"]["one.txt"] == result["files"]["one.txt"]


def test_zero_simulations_grade_only_the_network(run_dir, files, capsys):
    result, _ = report(run_dir, capsys, f"positions={files[1]}", "simulations=0", "processes=1")
    assert list(result["files"]["two.txt"]) == ["positions", "network"]


def test_the_rules_search_finds_a_win_at_once(run_dir, files, capsys):
    arguments = (f"positions={files[0]}", "simulations=40", "processes=1")
    result, _ = report(run_dir, capsys, *arguments, "search.dynamics=rules")
    # "434343" is won by a fourth stone in column 4, which a search with the true rules sees.
    assert round(result["files"]["one.txt"]["search"]["perfect_move_rate"] * 107) in (8, 107)


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("positions=",), "positions='' must be a file"),
        (("positions=[]",), r"positions=\[\] must be a file"),
        (("positions=none.txt",), r"none\.txt cannot be read"),
        (
            ("positions=builtin", "games=3", "opponent=random"),
            "opponent, games: not supported with positions",
        ),
        (("positions=builtin", "processes=0"), "processes=0 must be at least 1"),
        (("positions=[builtin,builtin]",), "names a file twice"),
    ],
)
def test_invalid_arguments_are_rejected(run_dir, capsys, arguments, words):
    with pytest.raises(ValueError, match=words):
        report(run_dir, capsys, *arguments)


def test_invalid_lines_are_reported_before_searching(run_dir, files, capsys):
    files[1].write_text("444444 1\n4448 1\n", encoding="utf-8")
    with pytest.raises(ValueError, match=r"two\.txt, line 2: '4448' must be columns"):
        report(run_dir, capsys, f"positions={files[1]}", "processes=1")


def test_a_missing_solver_names_the_extra(run_dir, monkeypatch, capsys):
    monkeypatch.setitem(sys.modules, "bitbully", None)
    with pytest.raises(ValueError, match=r"positions: .*pip install .\.\[solver\]"):
        report(run_dir, capsys, "positions=builtin")


def test_other_games_are_rejected(released, capsys):
    with pytest.raises(ValueError, match=r"positions of connect four .* the run plays tic"):
        report(released / "tictactoe", capsys, "positions=builtin")
