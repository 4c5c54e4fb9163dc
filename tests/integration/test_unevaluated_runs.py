"""`muzero-evaluate` plays games with a run that was trained with `evaluation=none`."""

import pytest

import muzero
from tests.integration.runs import report


def trained(folder, *task):
    quick = "debug=smoke", "learner.num_steps=2", "logger.progress=none"
    off = "evaluation=none", "evaluation.games=0"  # debug=smoke sets the games again
    return muzero.train(*task, *quick, *off, f"run_dir={folder}").folder


@pytest.fixture(scope="module")
def board(tmp_path_factory):
    return trained(tmp_path_factory.mktemp("board") / "run", "experiment=tictactoe")


@pytest.mark.parametrize(
    ("arguments", "opponent", "games"),
    [
        ((), "random", 20),
        (("games=4",), "random", 4),
        (("evaluation.games=4",), "random", 4),
        (("opponent=rollout:2",), "rollout:2", 20),
    ],
)
def test_two_player_agent_plays_a_match(board, capsys, arguments, opponent, games):
    result, _ = report(board, capsys, *arguments)
    assert (result["opponent"], result["games"]) == (opponent, games)


def test_match_without_an_opponent_is_rejected(board, capsys):
    with pytest.raises(ValueError, match="opponent=random games=20"):
        report(board, capsys, "evaluation.opponents=[]")


@pytest.mark.medium
@pytest.mark.parametrize("task", ["experiment=cartpole", "env=open_spiel env.game=catch"])
def test_single_player_plays_episodes(tmp_path, capsys, task):
    assert report(trained(tmp_path / "run", *task.split()), capsys)[0]["episodes"] == 20


@pytest.mark.medium
def test_card_player_plays_against_random_moves(tmp_path, capsys):
    run = trained(tmp_path / "run", "env=open_spiel", "env.game=kuhn_poker")
    assert "random" in [each.get("opponent") for each in report(run, capsys)[0]["reports"]]
