"""No kernel is compiled or loaded on the clock of a move."""

import os
import subprocess
import sys

import pyspiel
import pytest

import muzero
from mcts import leaf_kernels

UCI = """uci
go movetime 100
position startpos moves e2e4 e7e5
go movetime 100
go movetime 100 searchmoves a2a3 a2a4
position fen 6k1/5ppp/8/8/8/8/8/R3K3 w - - 0 1
go nodes 40
go movetime 100
"""
GTP = """name
genmove b
time_settings 3 0 0
genmove w
genmove b
genmove w
"""


@pytest.mark.medium
@pytest.mark.parametrize(
    ("arguments", "commands", "ready", "move", "num_moves"),
    [
        (["run=builtin:chess", "uci=true"], UCI, "uciok", "bestmove", 5),
        (["run=builtin:go", "gtp=true"], GTP, "= muzero-trainer", "= ", 4),
    ],
    ids=["uci", "gtp"],
)
def test_an_engine_has_all_its_kernels_before_it_answers(
    arguments, commands, ready, move, num_moves
):
    output = subprocess.run(
        [sys.executable, "-u", "-m", "muzero.play", *arguments],
        input=commands,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env=os.environ | {"NUMBA_DEBUG_CACHE": "1"},
        check=True,
    ).stdout
    before, _, after = output.partition(ready)
    assert "[cache] data" in before and "[cache]" not in after
    assert sum(line.startswith(move) for line in after.splitlines()) >= num_moves


def test_a_warm_up_changes_neither_the_noise_nor_the_effort():
    state = pyspiel.load_game("othello").new_initial_state()
    cold, warm = (
        muzero.load_agent("builtin:othello", num_simulations=8, overrides=["evaluation.noise=1"])
        for _ in range(2)
    )
    seen = warm.translator.position(state, {})
    warm.actor.warm_up(seen.observation, seen.legal, seen.states)
    for _ in range(4):
        assert warm.choose(state).visits == cold.choose(state).visits
    assert warm.effort == cold.effort


def test_the_first_move_of_an_agent_does_not_spend_its_time_on_the_warm_up(monkeypatch):
    now = [0.0]
    start_roots = leaf_kernels.start_roots

    def compiling(*arguments):
        now[0] = 100.0
        start_roots(*arguments)

    monkeypatch.setattr(leaf_kernels, "start_roots", compiling)
    monkeypatch.setattr("time.monotonic", lambda: now[0])
    monkeypatch.setattr("muzero.evaluation.agent.MAX_SIMULATIONS", 64)
    agent = muzero.load_agent("builtin:othello", batch_size=1)
    choice = agent.choose(pyspiel.load_game("othello").new_initial_state(), seconds=1.0)
    assert sum(choice.visits.values()) == agent.effort.simulations == 64
