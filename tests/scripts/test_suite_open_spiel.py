"""The suite's table of OpenSpiel games is complete, and the default command trains each."""

import runpy
import subprocess
import sys
from pathlib import Path

import pytest

import muzero

GAMES = runpy.run_path(Path(__file__).parents[2] / "scripts/suite/open_spiel_games.py")["GAMES"]
SHORT = "debug=smoke learner.num_steps=4 selfplay.segment_length=80 search.num_simulations=2"
LIST_GAMES = """
from pyspiel import GameType, registered_games
for kind in registered_games():
    is_open = kind.information == GameType.Information.PERFECT_INFORMATION
    has_turns = kind.dynamics == GameType.Dynamics.SEQUENTIAL and kind.default_loadable
    if is_open and has_turns and kind.min_num_players <= 2 <= kind.max_num_players:
        print(kind.short_name)
"""


def test_the_list_has_every_game_of_two_players_with_perfect_information():
    # In a new process, since other tests register games of their own.
    listed = subprocess.check_output([sys.executable, "-c", LIST_GAMES], text=True)
    assert sorted(listed.split()) == [game.partition("(")[0] for game in GAMES]


@pytest.mark.slow
@pytest.mark.parametrize("game", GAMES)
def test_the_default_command_trains_and_plays(game, tmp_path):
    settings = "env=open_spiel", f"env.game='{game}'", *SHORT.split()
    run = muzero.train(*settings, f"run_dir={tmp_path / 'run'}")
    assert run.metrics["learner_step"][-1] == 4
    assert run.metrics["learner/skipped_steps"][-1] == 0

    agent = run.agent()
    env = agent.make_env()
    observation, info = env.reset(seed=0)
    assert info["action_mask"][agent.choose(observation, info, seconds=0.05).action]
