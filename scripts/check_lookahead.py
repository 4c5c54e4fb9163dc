"""Scores an Atari agent that looks ahead in the emulator instead of its learned model.

    python scripts/check_lookahead.py RUN --games 8 --depths 1 3 5

At depth `d`, each of the policy's likeliest actions is played from the emulator's saved state, and
followed by `d - 1` moves of the policy. The agent takes the action with the highest discounted sum
of those rewards and the last value. If that scores no more than the policy, the values limit the
search; otherwise the model does. All rows play the same games. RUN must have been trained on
sprites, without sticky actions.
"""

import argparse
import copy
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

import numpy as np
import torch
from ale_py import ALEState

import muzero
from mcts import RootOutput
from mcts.base import FloatArray
from muzero.config.environments import AtariConfig
from muzero.config.schema import Config
from muzero.config.store import load_config
from muzero.envs.atari_screens import Emulator
from muzero.envs.registry import make_spec
from muzero.evaluation.agent import Agent
from muzero.inference.rules import plant_roots
from muzero.layouts.base import TrackedLayout, Tracker
from muzero.storage.runs import run_folder

SEED = 1
MAX_STEPS = 5_000
"""The limit of the episodes in training. A lookahead has no cost for loops, so it may stall."""


@dataclass(slots=True)
class Line:
    """A position of a game, and what has been earned on the way to it."""

    console: ALEState
    tracker: Tracker
    frame: FloatArray
    earned: float = 0.0
    discount: float = 1.0
    """Of the position's value; 0 once an episode of training would have ended."""


class Game:
    """One game, from any of whose positions a move can be tried."""

    def __init__(self, config: Config, number: int) -> None:
        assert isinstance(config.env, AtariConfig) and config.targets.discount is not None
        self._env = config.env
        self._discount = config.targets.discount
        self.number = number
        self.emulator = Emulator(config.env, SEED, number)
        tracker = TrackedLayout.of(make_spec(config.env)).tracker()
        frame = tracker.track(self.emulator.screens, None)
        self.position = Line(self.emulator.ale.cloneState(), tracker, frame)

    def after(self, line: Line, action: int) -> tuple[Line, float]:
        """Returns the line that an action extends, and that step's score."""
        ale = self.emulator.ale
        ale.restoreState(line.console)
        lives = ale.lives()
        score = self.emulator.play(action)
        ends = ale.game_over() or (self._env.episodic_life and ale.lives() < lives)
        reward = float(np.clip(score, -1, 1)) if self._env.clip_reward else score

        tracker = copy.copy(line.tracker)
        tracker.restore(line.tracker.state())
        frame = tracker.track(self.emulator.screens, action)
        earned = line.earned + line.discount * reward
        discount = 0.0 if ends else line.discount * self._discount
        return Line(ale.cloneState(), tracker, frame, earned, discount), score

    def play(self, choose: Callable[[Game], int]) -> float:
        """Plays to the end, and returns the score."""
        total = 0.0
        for _ in range(MAX_STEPS):
            line, score = self.after(self.position, choose(self))
            self.position = Line(line.console, line.tracker, line.frame)
            total += score
            if self.emulator.ale.game_over():
                break
        return total


def predict(agent: Agent, game: Game, lines: list[Line]) -> RootOutput:
    """Returns the network's policies and values."""
    legal = np.ones((len(lines), len(game.emulator.actions)), np.bool_)
    return plant_roots(agent.model, np.stack([line.frame for line in lines]), None, legal)


def look_ahead(agent: Agent, num_actions: int, depth: int, game: Game) -> int:
    """Returns the best action according to the emulator and the network's values."""
    candidates = np.argsort(-predict(agent, game, [game.position]).prior_logits[0])[:num_actions]
    lines = [game.position] * len(candidates)
    actions: Any = candidates
    for _ in range(depth):
        pairs = zip(lines, actions.tolist(), strict=True)
        lines = [game.after(line, action)[0] if line.discount else line for line, action in pairs]
        predicted = predict(agent, game, lines)
        actions = predicted.prior_logits.argmax(1)
    returns = [x.earned + x.discount * v for x, v in zip(lines, predicted.value, strict=True)]
    return int(candidates[np.argmax(returns)])


def own_move(agent: Agent, game: Game) -> int:
    """Returns the agent's action."""
    return int(agent.act(game.position.frame[None], episodes=[game.number])[0])


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("run")
    parser.add_argument("--games", type=int, default=8)
    parser.add_argument("--depths", type=int, nargs="+", default=[1, 3, 5])
    parser.add_argument("--actions", type=int, default=4, help="tried in each position")
    parser.add_argument("--simulations", type=int, default=8, help="of the learned model's search")
    arguments = parser.parse_args()
    if min(arguments.games - 1, arguments.actions, arguments.simulations, *arguments.depths) < 1:
        parser.error("--games must be at least 2, and the other numbers at least 1")
    config = load_config(run_folder(arguments.run))
    env = config.env
    if not (isinstance(env, AtariConfig) and env.tracker) or env.repeat_action_probability:
        parser.error(f"{arguments.run} is not a run on Atari's sprites without sticky actions")

    torch.set_num_threads(1)
    policy = muzero.load_agent(arguments.run, num_simulations=0)
    search = muzero.load_agent(arguments.run, num_simulations=arguments.simulations)
    rows = {"policy": partial(own_move, policy), "learned model": partial(own_move, search)}
    for depth in arguments.depths:
        rows[f"emulator, depth {depth}"] = partial(look_ahead, policy, arguments.actions, depth)
    for name, choose in rows.items():
        scores = np.array([Game(config, x).play(choose) for x in range(arguments.games)])
        error = scores.std(ddof=1) / np.sqrt(len(scores))
        print(f"{name:18} {scores.mean():9.1f} ± {error:.1f}", flush=True)


if __name__ == "__main__":
    main()
