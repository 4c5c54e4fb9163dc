"""`gnubg` as an opponent in training, evaluation and ladders."""

import pytest

from tests.evaluation.test_gnubg import needs_gnubg
from tests.integration.test_gtp_commands import EVALUATE, command

pytestmark = [pytest.mark.slow, needs_gnubg]


def test_training_evaluate_and_ladder_play_against_gnubg(tmp_path) -> None:
    trained = command(
        "muzero.train",
        "experiment=backgammon",
        "debug=smoke",
        "evaluation.games=2",
        "evaluation.max_episode_steps=null",
        "evaluation.opponents=[gnubg]",
        f"run_dir={tmp_path / 'run'}",
    )
    assert trained["evaluation/gnubg/loss_rate"] == 1.0
    run = f"run={trained['run_dir']}"
    assert command(EVALUATE, run, "opponent=gnubg:1")["losses"] == 2
    players = "players=[random,gnubg]"
    ladder = command(EVALUATE, "ladder", run, players, "games=2", "checkpoints=1")
    assert max(ladder["players"], key=lambda player: player["elo"])["player"] == "gnubg"
