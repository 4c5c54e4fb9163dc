"""Scores the best policy that always takes one action. Doing nothing is often hard to beat.

Shapes: `B` environments, `A` actions, `n` candidates.
"""

from collections.abc import Sequence
from contextlib import closing
from math import sqrt
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray
from muzero.envs.actions import ActionArray, ActionSpec
from muzero.envs.base import EnvSpec
from muzero.envs.registry import make_env, make_screens
from muzero.envs.states import State
from muzero.envs.whole_batches import simulator_size, whole_batch
from muzero.evaluation.episodes import evaluate_episodes
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.evaluator import limited_env

MAX_CANDIDATES = 17
"""Odd, so that evenly spaced actions include the middle one, which often does nothing."""
MAX_EPISODES = 16


def constant_score(builder: Builder) -> dict[str, float]:
    """Returns the mean score and its standard error, in episodes that did not choose the action.

    It is empty for two players, and for Atari, where one action can play for 27,000 steps.
    """
    spec = builder.spec
    config = limited_env(builder)
    if spec.num_players > 1 or config.seats or config.kind == "atari":
        return {}
    size = simulator_size(config, spec)
    episodes = min(max(builder.config.evaluation.games, 2), MAX_EPISODES)
    candidates = _candidates(spec)
    make = make_screens if config.tracker else make_env
    with closing(make(config, whole_batch(1, size))) as env:

        def play(action: ActionArray, count: int, seed: int) -> dict[str, Any]:
            agent = _ConstantAgent(spec.actions, action)
            return evaluate_episodes(env, agent, episodes=whole_batch(count, size), seed=seed)

        each = -(-episodes // len(candidates))
        best = max(candidates, key=lambda action: play(action, each, seed=0)["mean"])
        report = play(best, episodes, seed=1)
    error = report["std"] / sqrt(report["episodes"] - 1)
    return {"constant_score": report["mean"], "constant_score_error": error}


def _candidates(spec: EnvSpec) -> ActionArray:
    """Returns `n` actions. Of vectors, they are the lowest, the middle and the highest."""
    actions = spec.actions
    if actions.num_coordinates:
        values = np.linspace(-np.ones(actions.shape), 1.0, 3)
    elif actions.choices:
        values = np.linspace(0, np.subtract(actions.choices, 1), 3)
    else:
        values = np.linspace(0, spec.num_actions - 1, min(spec.num_actions, MAX_CANDIDATES))
    return values.round().astype(actions.dtype)


class _ConstantAgent:
    """Plays one action, or the first legal one where that is illegal."""

    def __init__(self, actions: ActionSpec, action: ActionArray) -> None:
        self._actions = actions
        self._action = action

    def act(
        self, observation: npt.NDArray[Any], legal: BoolArray, states: Sequence[State] | None = None
    ) -> ActionArray:
        if self._actions.num_coordinates:
            return np.tile(self._action, (len(legal), 1))
        choices = self._actions.choices
        columns = self._action + (np.cumsum([0, *choices[:-1]]) if choices else 0)
        return np.where(legal[:, columns], self._action, self._actions.first_legal(legal))
