"""Detects Gymnasium's wrappers that keep running statistics.

Each copy of an environment has its own statistics, and none of them is saved. An agent trained
through such a wrapper therefore sees different inputs in every actor, in evaluation and after
export.
"""

from collections.abc import Iterator
from typing import Any

import gymnasium
from gymnasium.vector import AsyncVectorEnv, SyncVectorEnv, VectorWrapper
from gymnasium.wrappers import NormalizeObservation, NormalizeReward, vector

from muzero.envs.gym.simulator import FirstOfBatch

_OF_OBSERVATIONS = (NormalizeObservation, vector.NormalizeObservation)
_OF_REWARDS = (NormalizeReward, vector.NormalizeReward)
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
    for kind in dict.fromkeys(_updating_wrappers(outermost)):
        name = kind.__name__
        if issubclass(kind, _OF_OBSERVATIONS):
            found.append(
                f"the wrapper {name} keeps running statistics that differ between copies of the "
                "environment and are not saved, so the agent would see different observations in "
                "training, in evaluation and after export. Remove the wrapper, and any clipping "
                f"that follows it, and {FIX_OBSERVATIONS}"
            )
        else:
            found.append(
                f"the wrapper {name} keeps running statistics that differ between copies of the "
                "environment and are not saved, so stored rewards and reported scores would have "
                "no fixed unit. Remove the wrapper, and any clipping that follows it, and "
                f"{FIX_REWARDS}"
            )
    return found


def _updating_wrappers(env: Any) -> Iterator[type]:
    """Yields the classes of these wrappers, also those of a simulator and of its environments."""
    while isinstance(env, gymnasium.Wrapper | VectorWrapper):
        if isinstance(env, (*_OF_OBSERVATIONS, *_OF_REWARDS)) and env.update_running_mean:
            yield type(env)
        env = env.env
    if isinstance(env, FirstOfBatch):
        yield from _updating_wrappers(env.simulator.env)
    elif isinstance(env, SyncVectorEnv):
        for member in env.envs:
            yield from _updating_wrappers(member)
    elif isinstance(env, AsyncVectorEnv):  # other processes show only their attributes
        flag = "update_running_mean"
        if all(env.call("has_wrapper_attr", flag)) and any(env.get_attr(flag)):
            for name, kind in (("obs_rms", NormalizeObservation), ("return_rms", NormalizeReward)):
                if any(env.call("has_wrapper_attr", name)):
                    yield kind
