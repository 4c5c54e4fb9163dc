"""`muzero-evaluate atari` over small runs of two games, and `video=`."""

import json
import sys
from pathlib import Path

import pytest

from muzero.checkpoint import CheckpointManager
from muzero.cli.evaluate import command
from muzero.evaluation.atari_scores import human_normalised
from tests.integration.runs import train

pytestmark = [pytest.mark.medium, pytest.mark.atari]
SMALL = (
    "env=atari",
    "env.screen_size=32",
    "env.max_frames=80",
    "network.stem=lean",
    "network.num_channels=4",
    "network.num_blocks=1",
    "search.num_simulations=2",
    "learner.num_steps=1",
    "learner.batch_size=4",
    "replay.min_size=60",
    "selfplay.num_games=2",
    "evaluation.games=0",
)


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """Two runs of pong and one of boxing."""
    folders = []
    for number, game in enumerate(("pong", "pong", "boxing")):
        folder = tmp_path_factory.mktemp("atari") / f"{game}_{number}"
        train(folder, *SMALL, f"env.game={game}", f"seed={number}")
        assert CheckpointManager(folder / "checkpoints", owner=False).steps()
        folders.append(str(folder))
    return folders


def run_command(monkeypatch, capsys, *arguments: str) -> tuple[str, dict]:
    monkeypatch.setattr(sys, "argv", ["muzero-evaluate", *arguments])
    command.main()
    *lines, last = capsys.readouterr().out.splitlines()
    return "\n".join(lines), json.loads(last)


def test_scores_are_printed_cached_and_plotted(runs, tmp_path: Path, monkeypatch, capsys) -> None:
    asked = ("atari", f"runs=[{','.join(runs)}]", "games=2", f"to={tmp_path}", "resamples=50")
    text, final = run_command(monkeypatch, capsys, *asked)
    by_run = {Path(score["run"]).name: score for score in final["runs"]}
    assert set(by_run) == {"pong_0", "pong_1", "boxing_2"}
    boxing = human_normalised("boxing", by_run["boxing_2"]["score"])
    assert final["human_normalised"]["boxing"] == [pytest.approx(boxing)]
    pong = sum(final["human_normalised"]["pong"]) / 2
    assert final["over_games"]["mean"]["value"] == pytest.approx((boxing + pong) / 2)
    assert "boxing_2: 2 of 2 games ended at the time limit" in text
    assert "EfficientZero" in text and "414.1" not in text  # breakout was not played
    assert final["published"]["EfficientZero"]["over"] == "2 of these games"
    assert (tmp_path / "profiles.png").stat().st_size > 10_000

    def never(*_, **__):
        raise AssertionError("played again")

    monkeypatch.setattr("muzero.runtime.periodic_evaluation.evaluator.RunEvaluator.evaluate", never)
    _, again = run_command(monkeypatch, capsys, *asked)
    assert again["runs"] == final["runs"]


def test_episode_is_recorded_as_a_video(runs, tmp_path: Path, monkeypatch, capsys) -> None:
    path = tmp_path / "boxing.gif"
    _, final = run_command(monkeypatch, capsys, f"run={runs[2]}", f"video={path}")
    assert final["steps"] == 20 and path.stat().st_size > 1_000


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("runs=[builtin:connect_four]",), "is not an Atari game"),
        (("runs=[]",), "at least one run"),
        (("runs=[nowhere]",), "nowhere is not a run directory"),
    ],
)
def test_invalid_arguments_are_rejected(
    arguments, message, tmp_path: Path, monkeypatch, capsys
) -> None:
    monkeypatch.setattr(sys, "argv", ["muzero-evaluate", "atari", *arguments, f"to={tmp_path}"])
    with pytest.raises(SystemExit) as stopped:
        command.main()
    assert stopped.value.code == 2 and message in capsys.readouterr().err
