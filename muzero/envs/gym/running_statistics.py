"""Detects Gymnasium's wrappers that keep running statistics.

Each copy of an environment has its own statistics, and none of them is saved. An agent trained
through such a wrapper therefore sees different inputs in every actor, in evaluation and after
export.
"""

from collections.abc import Iterator
from typing import Any

import gymnasium
from gymnasium.vector import SyncVectorEnv, VectorWrapper
from gymnasium.wrappers import NormalizeObservation, NormalizeReward, vector

from muzero.envs.gym.simulator import FirstOfBatch

FIX_OBSERVATIONS = (
    "set env.normalize_observations=true, whose statistics are shared by all actors and saved "
    "with the agent"
)
FIX_REWARDS = (
    "leave env.reward_scale at its default, null, which chooses one fixed scale for the run"
)


def running_statistics(outermost: gymnasium.Env[Any, Any]) -> list[str]:
    """Returns one message, with the fix, for each wrapper that updates its statistics."""
    found = []
    for env in _wrappers(outermost):
        name = type(env).__name__
        if (
            isinstance(env, NormalizeObservation | vector.NormalizeObservation)
            and env.update_running_mean
        ):
            found.append(
                f"the wrapper {name} keeps running statistics that differ between copies of the "
                "environment and are not saved, so the agent would see different observations in "
                "training, in evaluation and after export. Remove the wrapper, and any clipping "
                f"that follows it, and {FIX_OBSERVATIONS}"
            )
        elif isinstance(env, NormalizeReward | vector.NormalizeReward) and env.update_running_mean:
            found.append(
                f"the wrapper {name} keeps running statistics that differ between copies of the "
                "environment and are not saved, so stored rewards and reported scores would have "
                "no fixed unit. Remove the wrapper, and any clipping that follows it, and "
                f"{FIX_REWARDS}"
            )
    return found


def _wrappers(env: Any) -> Iterator[Any]:
    """Yields all wrappers, including those of a simulator and of its first environment."""
    while isinstance(env, gymnasium.Wrapper | VectorWrapper):
        yield env
        env = env.env
    if isinstance(env, FirstOfBatch):
        yield from _wrappers(env.simulator.env)
    elif isinstance(env, SyncVectorEnv):
        yield from _wrappers(env.envs[0])
