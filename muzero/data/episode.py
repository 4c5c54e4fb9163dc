"""What the readers of all formats produce: whole episodes.

Shapes: `T` steps, `D` action dimensions, `*F` frame shape.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.data.accounting import Change
from muzero.envs.base import EnvSpec
from muzero.replay.episode import TURN_OTHER, TURN_SAME, TURN_TERMINAL, UNKNOWN, Segment


@dataclass(frozen=True, slots=True)
class Episode:
    """A recorded episode in the run's own frames, actions and reward scale."""

    segment: Segment
    lacks_final_value: bool
    """Whether it is truncated, and the record has no value to bootstrap from."""
    where: str
    """The file and the position in it."""
    changes: frozenset[Change]
    """How it differs from the record."""


def make_episode(
    spec: EnvSpec,
    discount: float,
    *,
    where: str,
    changes: Iterable[Change],
    frame: npt.NDArray[Any],
    to_play: npt.NDArray[np.integer],
    legal: npt.NDArray[np.bool_],
    action: npt.NDArray[Any],
    reward: npt.NDArray[np.floating],
    info: npt.NDArray[np.floating] | None = None,
) -> Episode:
    """Builds an episode whose initial targets are the recorded actions and their returns.

    Args:
        frame: `[T, *F]` if the episode terminated, or `[T + 1, *F]` if it was truncated.
        to_play: The player to move at each frame.
        legal: The legal actions at each frame, with which reanalyze can search a final state.
        action: `[T]` or `[T, D]`.
        reward: `[T]` scaled rewards, for the player who moved.
        info: `[T, spec.info_size]`; None if unknown.
    """
    num_steps, length = len(action), len(frame)
    turn = np.full(length, TURN_TERMINAL, np.int8)
    turn[:-1] = np.where(to_play[:-1] == to_play[1:], TURN_SAME, TURN_OTHER)
    if info is None:
        info = np.full((num_steps, spec.info_size), np.nan)

    def column(values: npt.NDArray[Any], dtype: npt.DTypeLike) -> npt.NDArray[Any]:
        padded = np.zeros((length, *values.shape[1:]), dtype)
        padded[:num_steps] = values
        return padded

    reward, has_action = column(reward, np.float32), np.arange(length) < num_steps
    segment = Segment(
        frame=frame,
        action=column(action, spec.actions.dtype),
        reward=reward,
        turn=turn,
        to_play=to_play.astype(np.int8),
        legal=legal,
        policy=column(imitation_targets(spec, action), np.float32),
        has_policy=has_action,
        root_value=discounted_returns(reward, turn, discount),
        has_action=has_action,
        version=np.zeros(length, np.int32),
        behaviour=np.full(length, UNKNOWN, np.float32),
        info=column(info, np.float32),
        first=0,
        count=num_steps,
        starts_episode=True,
    )
    return Episode(segment, length > num_steps, where, frozenset(changes))


def imitation_targets(spec: EnvSpec, action: npt.NDArray[Any]) -> npt.NDArray[np.float32]:
    """Returns the policy targets that put all weight on `action` (`[T]` or `[T, D]`)."""
    form = spec.actions
    policy = np.zeros((len(action), form.target_size(spec.num_actions)), np.float32)
    if form.is_row:
        policy[:, 0] = 1.0
        policy[:, form.num_samples :] = np.tile(action, form.num_samples)
    else:
        policy[np.arange(len(action)), action] = 1.0
    return policy


def discounted_returns(
    reward: npt.NDArray[np.floating], turn: npt.NDArray[np.int8], discount: float
) -> npt.NDArray[np.float32]:
    """Returns the return of each position for its player to move, without any bootstrap."""
    returns, total = [], 0.0
    for gain, sign in zip(reward[::-1].tolist(), turn[::-1].tolist(), strict=True):
        total = gain + sign * discount * total
        returns.append(total)
    return np.array(returns[::-1], np.float32)
