"""What the commands report about a run and its results."""

from pathlib import Path

import pytest

from muzero.cli.evaluate.command import conditions
from muzero.cli.train import train
from muzero.config.compose import compose
from muzero.evaluation.arena import read_records
from tests.integration import runs
from tests.runtime.runs import SMOKE


@pytest.fixture(scope="module")
def run_dir(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A run of tic-tac-toe whose config asks for exhaustive evaluation and some simulations."""
    return runs.train(
        tmp_path_factory.mktemp("reports") / "run",
        "experiment=tictactoe",
        "learner.num_steps=8",
        "evaluation.interval=0",
        "evaluation.exhaustive=true",
        "evaluation.num_simulations=4",
    )


def report(run_dir: Path, capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[dict, str]:
    return runs.report(run_dir, capsys, "opponent=random", *arguments)


@pytest.mark.medium
def test_report_states_the_number_of_simulations(run_dir, capsys, monkeypatch):
    """0 simulations means no search, and the report says which was evaluated."""
    from mcts import Search

    searches, begin = [], Search.begin
    monkeypatch.setattr(Search, "begin", lambda *a: searches.append(1) or begin(*a))
    alone, printed = report(run_dir, capsys, "games=6", "simulations=0")
    assert not searches
    assert alone["simulations"] == 0 and " 0 simulations per move" in printed
    searched, printed = report(run_dir, capsys, "games=6", "simulations=3")
    assert searches
    assert searched["simulations"] == 3 and " 3 simulations per move" in printed
    default, _ = report(run_dir, capsys, "games=6")
    assert default["simulations"] == 4


def test_false_overrides_true_in_the_config(run_dir, capsys):
    """The run's config says true, and the command line false."""
    asked, _ = report(run_dir, capsys, "games=2")
    assert "losing_lines" in asked
    quick, _ = report(run_dir, capsys, "games=2", "exhaustive=false")
    assert "losing_lines" not in quick


def test_another_seed_evaluates_other_games(run_dir, capsys):
    """A checkpoint selected by one evaluation can be evaluated again on other games."""
    records = {}
    for seed in (0, 1):
        result, _ = report(run_dir, capsys, "games=20", "exhaustive=false", f"seed={seed}")
        (file,) = (run_dir / "evaluation" / "command_step_00000008").glob("*.jsonl")
        records[seed] = [record.actions for record in read_records(file)]
        assert result["games"] == len(records[seed]) == 20
        low, high = result["win_rate_interval"]
        assert low <= result["win_rate"] <= high
    assert records[0] != records[1]


def test_conditions_of_a_score_are_printed(run_dir, capsys):
    """The environment's settings determine what a score means."""
    _, printed = report(run_dir, capsys, "games=2", "exhaustive=false")
    assert "environment: " in printed and "game=tic_tac_toe" in printed
    atari = conditions(compose(["env=atari", "env.game=pong"]).env)
    for condition in (
        "game=pong",
        "frame_skip=4",
        "repeat_action_probability=0.0",
        "noop_max=30",
        "episodic_life=False",
        "clip_reward=True",
        "max_frames=108000",
        "full_action_space=False",
    ):
        assert condition in atari


def test_device_is_logged_at_startup(tmp_path, caplog, monkeypatch):
    """Includes the device that `auto` selected."""
    import torch

    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    asked = ("learner.num_steps=1", "evaluation.games=0", "runtime.device=auto")
    config = compose(["experiment=tictactoe", *SMOKE, *asked], run_dir=str(tmp_path))
    with caplog.at_level("INFO", logger="muzero"):
        train(config)
    (line,) = (r.getMessage() for r in caplog.records if "learner on" in r.getMessage())
    assert "learner on cpu" in line and "tictactoe" in line.replace("_", "").lower()
