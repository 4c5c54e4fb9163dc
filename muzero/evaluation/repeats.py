"""Keeps an agent from walking in circles if its search cannot compare states, or if it has none.

Shapes: `B` positions, `A` actions, `H` remembered moves, `*O` observation shape.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray
from muzero.envs.task.loops import Keys, observation_keys

LOGITS_PER_COST = 20.0
"""Least factor from `search.revisit_cost` to logits."""
CLEARLY_WORSE = 10.0
"""In logits. For action values, it is a fifth of the standard deviation of the returns."""


def move_keys(observation: npt.NDArray[Any], num_actions: int) -> Keys:
    """Returns a key `[B, A]`, at least 0, for each action at the observations `[B, *O]`."""
    return observation_keys(observation)[:, None] + np.arange(num_actions)


def with_repeat_cost(
    logits: FloatArray,
    legal: BoolArray,
    keys: Keys,
    memories: Keys,
    cost: float,
    *,
    is_limited: bool,
) -> FloatArray:
    """Lowers each of the `logits` `[B, A]` for every time that its move is in `memories` `[B, H]`.

    The step grows with the spread of the legal logits, so that a sharp policy gives way too. A
    search's values could outweigh any step, so a move becomes absent after `1 / cost` repeats,
    unless that would leave none.

    Args:
        is_limited: Whether the agent would rather repeat a move than play a `CLEARLY_WORSE` one.
    """
    repeats = (keys[:, :, None] == memories[:, None]).sum(2, dtype=np.float32)
    is_known = legal & np.isfinite(logits)
    highest = np.where(is_known, logits, -np.inf).max(1, keepdims=True)
    if is_limited:
        is_known &= ~repeats.any(1, keepdims=True) | (logits >= highest - CLEARLY_WORSE)
        logits = np.where(legal & ~is_known, -np.inf, logits)
    spread = highest - np.where(is_known, logits, highest).min(1, keepdims=True)
    lowered: FloatArray = logits - cost * np.maximum(LOGITS_PER_COST, spread) * repeats
    is_spent = cost * repeats >= 1.0
    lowered[is_spent & (is_known & ~is_spent).any(1, keepdims=True)] = -np.inf
    return lowered


def with_moves(memories: Keys, keys: Keys, action: npt.NDArray[Any]) -> Keys:
    """Returns the `memories` `[B, H]` after the moves `action` `[B]` among `keys` `[B, A]`."""
    return np.column_stack([memories[:, 1:], keys[np.arange(len(action)), action]])
