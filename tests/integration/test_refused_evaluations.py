"""Unsupported evaluations are rejected, never silently replaced by others."""

import json
import shutil
from pathlib import Path

import pytest

import muzero
from muzero.cli.evaluate.command import EvaluateArguments, evaluate
from muzero.cli.inspect import InspectArguments, inspect
from tests.envs.scripted_envs import register

register()


@pytest.fixture(scope="module")
def own_game(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Returns a run of a two-player Gymnasium environment."""
    return muzero.train(
        "env=gym",
        "env.id=TwoPlayers-v0",
        "env.num_players=2",
        "env.return_bounds=[-1,1]",
        "debug=smoke",
        "runtime.overlap=false",
        "learner.num_steps=2",
        "evaluation.games=0",
        "logger.progress=none",
        f"run_dir={tmp_path_factory.mktemp('own') / 'run'}",
    ).folder


@pytest.mark.parametrize("opponent", ["perfect", "gnubg"])
def test_unsupported_opponent_is_rejected(own_game: Path, opponent: str) -> None:
    with pytest.raises(ValueError, match=f"'{opponent}' plays only OpenSpiel's games"):
        evaluate(EvaluateArguments(run=str(own_game), opponent=opponent, games=2), [])


def test_exhaustive_evaluation_is_rejected_outside_openspiel(own_game: Path) -> None:
    with pytest.raises(ValueError, match="needs a two-player OpenSpiel game"):
        evaluate(EvaluateArguments(run=str(own_game), exhaustive=True, games=2), [])


def test_opponent_is_rejected_for_a_single_player(released: Path) -> None:
    with pytest.raises(ValueError, match="CartPole-v1 has one player"):
        evaluate(EvaluateArguments(run=str(released / "cartpole"), opponent="random"), [])


@pytest.mark.parametrize("show", ["games", "game"])
def test_invalid_games_file_is_reported(released: Path, tmp_path: Path, show: str) -> None:
    run, other = str(released / "tictactoe"), tmp_path / "other.txt"
    other.write_text("no game\n")
    for file, words in (
        (tmp_path / "nofile", "nofile cannot be read: No such file"),
        (tmp_path, "cannot be read: Is a directory"),
        (other, "other.txt is no file of games"),
    ):
        with pytest.raises(ValueError, match=words):
            inspect(InspectArguments(run=run, show=show, file=str(file)), [])


def test_read_only_run_can_be_evaluated(
    released: Path, capsys: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture
) -> None:
    run = released / "tictactoe"
    shutil.rmtree(run / "evaluation")
    (run / "evaluation").write_text("")  # a file here blocks the directory, even for root
    evaluate(EvaluateArguments(run=str(run), opponent="random", games=4), [])
    printed = capsys.readouterr().out
    assert json.loads(printed.splitlines()[-1])["games"] == 4
    assert "The games are not kept" in caplog.text + printed
