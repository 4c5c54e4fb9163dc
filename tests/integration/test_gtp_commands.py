"""GTP through the commands, with a barely trained Go agent and GNU Go."""

import json
import shlex
import subprocess
import sys

import pytest

from muzero.evaluation.gtp.process import EngineProcess
from tests.evaluation.gtp.engines import GNUGO, needs

pytestmark = [pytest.mark.slow, needs(GNUGO)]

OPPONENT = f"{GNUGO} --level 1"
EVALUATE = "muzero.cli.evaluate.command"


def command(module, *arguments):
    """Runs a command and returns its last line, which is JSON."""
    done = subprocess.run(
        [sys.executable, "-m", module, *arguments], capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout.splitlines()[-1])


@pytest.fixture(scope="module")
def trained(tmp_path_factory):
    return command(
        "muzero.train",
        "experiment=go_5x5",
        "debug=smoke",
        "evaluation.games=2",
        f"evaluation.opponents=[{OPPONENT}]",
        f"run_dir={tmp_path_factory.mktemp('gtp') / 'run'}",
    )


def test_training_evaluates_against_gnugo(trained):
    assert trained["evaluation/gtp_gnugo-mode-gtp-level-1/loss_rate"] == 1.0


@pytest.mark.parametrize("seed", [0, 1])
def test_untrained_agent_loses_to_gnugo_with_both_colours(tmp_path, seed):
    """The board is 9x9, because on 5x5 GNU Go gives up as White once Black holds the centre."""
    settings = ("experiment=go_9x9", "debug=smoke", "evaluation.games=0", f"seed={seed}")
    whole_games = "evaluation.max_episode_steps=null"
    run = command("muzero.train", *settings, whole_games, f"run_dir={tmp_path / 'run'}")["run_dir"]
    assert command(EVALUATE, f"run={run}", f"opponent={GNUGO}", "games=2")["losses"] == 2


def test_ladder_ranks_gnugo_first(trained):
    run = f"run={trained['run_dir']}"
    players = f"players=[random,{OPPONENT}]"
    ladder = command(EVALUATE, "ladder", run, players, "games=2", "checkpoints=1")
    assert max(ladder["players"], key=lambda player: player["elo"])["player"] == OPPONENT


def test_complete_game_between_the_agent_and_gnugo(trained):
    play = [sys.executable, "-m", "muzero.play", f"run={trained['run_dir']}", "gtp=true"]
    # `EngineProcess` fails at any output that is not a response.
    agent = EngineProcess("gtp:" + shlex.join(play), 300)
    gnugo = EngineProcess(f"{OPPONENT} --chinese-rules --capture-all-dead --never-resign", 300)
    try:
        for line in ("boardsize 5", "clear_board", "komi 7.5", "time_settings 300 0 0"):
            agent.require(line)
            gnugo.require(line)
        moves = []
        while moves[-2:] != ["pass", "pass"]:
            assert len(moves) < 300
            colour = "bw"[len(moves) % 2]
            mover, other = (agent, gnugo) if colour == "b" else (gnugo, agent)
            moves.append(mover.require(f"genmove {colour}").lower())
            other.require(f"play {colour} {moves[-1]}")
        score = agent.require("final_score")
        print(" ".join(moves), score, agent.require("showboard"), sep="\n")
        assert len(moves) > 4 and score == gnugo.require("final_score")
    finally:
        agent.close()
        gnugo.close()
