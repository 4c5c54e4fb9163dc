"""Tests whether rewards depend on the order of earlier moves, which the observation omits."""

from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.base import BatchedEnv
from muzero.envs.registry import make_env

NUM_TRIALS = 4
EPISODES_PER_TRIAL = 3


class _Ending(NamedTuple):
    """An episode that terminated."""

    actions: list[int]
    frame: bytes
    """Before its last move."""
    reward: float
    """Of its last move."""


def find_path_rewards(config: GymConfig, max_moves: int, num_trials: int) -> str | None:
    """Returns the evidence if swapping two moves changes the last reward, but not its frame.

    Each trial plays up to `EPISODES_PER_TRIAL` episodes of `max_moves` discrete moves.
    """
    with closing(make_env(replace(config, staggered=False), 1)) as env:
        for seed in range(num_trials):
            first = _play(env, seed, [], max_moves)
            if first is None or len(first.actions) < 3:
                continue
            swapped = first.actions.copy()
            at = (1 + seed) % max(len(swapped) - 3, 1)
            swapped[at : at + 2] = swapped[at + 1], swapped[at]
            second = _play(env, seed, swapped, len(swapped))
            if second is None or second.actions != swapped or second.frame != first.frame:
                continue
            differs = not np.isclose(first.reward, second.reward, atol=0.0)
            if differs and _play(env, seed, first.actions, max_moves) == first:  # not by chance
                return (
                    f"the same action at the same observation earned {first.reward:g}, and "
                    f"{second.reward:g} after two earlier moves were swapped"
                )
    return None


def _play(env: BatchedEnv, seed: int, planned: Sequence[int], max_moves: int) -> _Ending | None:
    """Plays `planned`, or else random moves. Returns None unless they are legal and terminate."""
    rng = np.random.default_rng(seed)
    step = env.reset(seed)
    actions = []
    for move in range(len(planned) or max_moves):
        action = planned[move] if planned else int(rng.choice(np.flatnonzero(step.legal[0])))
        if step.truncated[0] or not step.legal[0, action]:
            return None
        actions.append(action)
        frame = step.frame.tobytes()
        step = env.step(np.array([action]))
        if step.terminated[0]:
            return _Ending(actions, frame, float(step.score[0]))
    return None
