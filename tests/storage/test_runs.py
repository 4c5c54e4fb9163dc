"""Resolving run names: paths, `latest` and built-in agents."""

import os
from pathlib import Path

import pytest

from muzero.config.compose import compose
from muzero.storage import runs
from muzero.storage.runs import builtin_agents, results_folder, run_folder


@pytest.fixture
def agents(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Replaces the built-in agents by a single one, `nim`."""
    monkeypatch.setattr(runs, "DIRECTORY", tmp_path)
    monkeypatch.setattr("muzero.host.builtin_agents.DIRECTORY", tmp_path)
    (tmp_path / "nim").mkdir()
    (tmp_path / "nim" / "config.yaml").touch()
    (tmp_path / "__pycache__").mkdir()
    return tmp_path


def test_a_path_is_a_run(agents: Path) -> None:
    assert run_folder("runs/a") == results_folder("runs/a") == Path("runs/a")
    assert run_folder(Path("builtin")) == Path("builtin")


def test_builtin_agent_is_found_and_never_written_to(agents: Path) -> None:
    assert builtin_agents() == ["nim"]
    assert run_folder("builtin:nim") == agents / "nim"
    assert results_folder("builtin:nim") == Path("runs/builtin/nim")


@pytest.mark.parametrize("name", ["nimm", "", "..", "nim/../nim", "/etc"])
def test_unknown_builtin_agent_is_rejected(agents: Path, name: str) -> None:
    with pytest.raises(ValueError, match="no such built-in agent; the package includes nim"):
        run_folder(f"builtin:{name}")


def test_a_near_miss_gets_a_hint(agents: Path) -> None:
    with pytest.raises(ValueError, match="did you mean builtin:nim"):
        run_folder("builtin:nimm")
    with pytest.raises(
        ValueError, match=r"evaluation\.opponents has .*; did you mean builtin:nim\?$"
    ):
        compose(["evaluation.opponents=['builtin:nimm']"])


def test_builtin_agent_is_a_valid_opponent(agents: Path) -> None:
    assert compose(["evaluation.opponents=['builtin:nim']"]).evaluation.opponents == ["builtin:nim"]


@pytest.fixture
def trained(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Runs of two games below `runs`; b was started last and a was trained last."""
    monkeypatch.chdir(tmp_path)
    for seconds, name in enumerate(("tictactoe/a", "tictactoe/b", "hex/c", "sweeps/day/0")):
        run = Path("runs", name)
        run.mkdir(parents=True)
        (run / "config.yaml").touch()
        os.utime(run / "config.yaml", (seconds, seconds))
    (Path("runs/tictactoe/a/metrics.jsonl")).touch()
    os.utime("runs/tictactoe/a/metrics.jsonl", (99, 99))
    return Path("runs")


def test_latest_and_directories_resolve_to_the_last_trained_run(trained: Path) -> None:
    assert run_folder("latest") == run_folder("runs") == trained / "tictactoe" / "a"
    assert run_folder("runs/hex") == results_folder("runs/hex") == trained / "hex" / "c"
    assert run_folder("runs/sweeps") == trained / "sweeps" / "day" / "0"
    assert run_folder("runs/tictactoe/b") == trained / "tictactoe" / "b"
    assert run_folder("runs/chess") == Path("runs/chess")


def test_training_runs_take_precedence_over_exported_agents(trained: Path) -> None:
    agent = trained / "tictactoe" / "a" / "agent"
    (agent / "checkpoints").mkdir(parents=True)
    (agent / "config.yaml").touch()  # now
    assert run_folder("latest") == trained / "tictactoe" / "a"
    assert run_folder("runs/tictactoe/a/agent") == agent
    (trained / "hex" / "c" / "config.yaml").unlink()
    agent.rename(trained / "hex" / "agent")
    assert run_folder("runs/hex") == trained / "hex" / "agent"  # there is nothing else


def test_without_a_run_there_is_no_latest(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ValueError, match=r"run=latest: there is no run in .*runs; train one"):
        run_folder("latest")
