"""Notices steps that draw random numbers. In a large task, no position repeats to reveal chance."""

import random
from typing import Any

import numpy as np

from muzero.envs.base import BatchedEnv
from muzero.envs.states import RunningEnv, states_of


def generator_positions(env: BatchedEnv) -> list[Any]:
    """Returns, for each game, a value that changes whenever it draws a random number.

    It covers the generators that are attributes of an environment in this process, such as
    `np_random`. One more value stands for the global generators.
    """
    positions: list[Any] = []
    for state in states_of(env, list(range(env.batch_size))) or [None] * env.batch_size:
        attributes = vars(state.env.unwrapped).values() if isinstance(state, RunningEnv) else ()
        positions.append([x for x in map(_position, attributes) if x is not None])
    shared: Any = np.random.get_state()
    return [*positions, (shared[2], random.getstate()[1][-1])]


def _position(generator: Any) -> Any:
    if isinstance(generator, np.random.Generator):
        return str(generator.bit_generator.state)
    if isinstance(generator, np.random.RandomState):
        return generator.get_state(legacy=False)["state"].get("pos")
    return generator.getstate()[1][-1] if type(generator) is random.Random else None
