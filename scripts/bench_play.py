"""Compares the search for play with the search of training, for one position at a time.

    python scripts/bench_play.py builtin:chess builtin:go builtin:connect_four
    python scripts/bench_play.py builtin:chess --games 100 --simulations 16

It prints the simulations per CPU second of both. In a match, the search of training runs
`--simulations`, and the search for play gets the time that those took on average.
"""

import argparse
import time
from collections.abc import Sequence
from typing import Any
from unittest import mock

import torch

import muzero
from muzero.envs.registry import make_game
from muzero.evaluation.agent import Agent
from muzero.evaluation.arena import MatchResult, draw_setups, opening_state, play_games


class Chooser:
    """Plays with `Agent.choose`, and measures its CPU time."""

    num_frames = 1

    def __init__(self, agent: Agent, rival: "Chooser | None" = None) -> None:
        self.agent = agent
        self.seconds = 0.0
        self.num_moves = 0
        self.allowed = 0.0
        self._rival = rival

    def select(self, states: Sequence[Any], seeds: Sequence[int]) -> list[int]:
        """Returns one action for each state. Time beyond the rival's is taken from later moves."""
        actions = []
        for state in states:
            limit = None
            if self._rival is not None:
                mean = self._rival.seconds / self._rival.num_moves
                self.allowed = min(self.allowed, 0.0) + mean
                limit = max(self.allowed, 1e-6)
            start = time.process_time()
            with mock.patch("time.monotonic", time.process_time):
                actions.append(self.agent.choose(state, seconds=limit).action)
            used = time.process_time() - start
            self.allowed -= used
            self.seconds += used
            self.num_moves += 1
        return actions


def load(run: str, simulations: int, leaves: int, *settings: str) -> Agent:
    overrides = [f"evaluation.play_leaves={leaves}", *settings]
    return muzero.load_agent(run, num_simulations=simulations, batch_size=1, overrides=overrides)


def speed(agent: Agent, states: list[Any], seconds: float | None) -> float:
    """Returns the simulations per CPU second."""
    agent.choose(states[0], seconds=seconds)
    before = agent.effort.simulations
    start = time.process_time()
    for state in states[1:]:
        agent.reset()
        agent.choose(state, seconds=seconds)
    return (agent.effort.simulations - before) / (time.process_time() - start)


def compare(run: str, options: argparse.Namespace) -> None:
    agents = [load(run, 256, leaves) for leaves in (0, options.leaves)]
    assert agents[0].env_config is not None
    game = make_game(agents[0].env_config)
    openings = draw_setups(game, games=10, max_opening_moves=20, seed=0)[::2]
    states = [opening_state(game, setup) for setup in openings]
    former = speed(agents[0], states, None)
    faster = speed(agents[1], states, 0.5)
    print(f"{run}: {faster:,.0f} simulations per second instead of {former:,.0f}", flush=True)
    plain = speed(load(run, 256, 0, "search.backend=torch"), states, None)
    print(f"  {plain:,.0f} with one leaf and without the network's kernels", flush=True)
    if not options.games:
        return

    rival = Chooser(load(run, options.simulations, 0))
    rival.agent.choose(states[0])
    rival.select(states, [])
    player = Chooser(agents[1], rival)
    match = MatchResult([])
    for setup in draw_setups(game, games=options.games, max_opening_moves=4, seed=options.seed):
        match.records.extend(play_games(player, rival, game, [setup], max_moves=options.max_moves))
    result = match.summary()
    times = " and ".join(f"{1e3 * x.seconds / x.num_moves:.0f}" for x in (player, rival))
    print(
        f"  {result['wins']} won, {result['draws']} drawn and {result['losses']} lost, "
        f"{result['undecided']} truncated, "
        f"with {times} ms per move"
    )


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("runs", nargs="+", help="of OpenSpiel games")
    parser.add_argument("--games", type=int, default=0)
    parser.add_argument("--simulations", type=int, default=16)
    parser.add_argument("--leaves", type=int, default=16)
    parser.add_argument("--max-moves", type=int, default=240, help="then a game is drawn")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    torch.set_num_threads(1)
    for run in options.runs:
        compare(run, options)


if __name__ == "__main__":
    main()
