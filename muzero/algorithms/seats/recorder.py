"""Turns the interleaved moves of games with seats into independent moves with lambda-returns.

Shapes: `B` games, `P` seats, `A` actions.
"""

from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BoolArray, EnvSpec, FloatArray, IntArray, TimeStep
from muzero.envs.seats import PLAYING, TRUNCATED
from muzero.replay.episode import Segment

_OPEN, _LAST = -1, -2
_STORED = ("frame", "legal", "policy", "action", "root_value", "version")
LEAST_WEIGHT = 1e-3
"""Discount of a late reward below which the last move of a seat that has left stops waiting."""


class Moves(NamedTuple):
    """One decision in each of `B` games."""

    action: IntArray
    policy: FloatArray
    """`[B, A]` the probabilities that `action` was sampled with."""
    root_value: FloatArray
    action_value: FloatArray
    trace: FloatArray
    """The probability of `action` without exploration, relative to that with it; at most 1."""
    is_kept: BoolArray
    """Whether the move is trained on."""
    version: int


class SeatRecorder:
    """Records `B` games, and computes each seat's Retrace returns after every `length` steps.

    A move is open, and collects its seat's rewards, until that seat moves again or the game ends.
    Open moves wait for the next window, and earlier moves bootstrap from their values. A truncated
    seat bootstraps from its final observation, or else from where its last move was made.

    The rewards of a seat that has left are discounted once per round, as they would be if it still
    moved. A round ends when a seat moves for the second time, or leaves.

    The segments hold unrelated moves. Each is terminal, with its whole return as the reward.
    """

    def __init__(
        self, spec: EnvSpec, batch_size: int, *, length: int, discount: float, td_lambda: float
    ) -> None:
        self._batch_size, self._discount, self._lambda = batch_size, discount, td_lambda
        self._num_carried = batch_size * spec.num_seats
        size = self._num_carried + batch_size * length
        self._columns: dict[str, npt.NDArray[Any]] = {
            "frame": np.zeros((size, *spec.frame_shape), spec.frame_dtype),
            "legal": np.zeros((size, spec.num_actions), np.bool_),
            "policy": np.zeros((size, spec.num_actions), np.float32),
            "action": np.zeros(size, np.int32),
            "root_value": np.zeros(size, np.float32),
            "action_value": np.zeros(size, np.float32),
            "trace": np.zeros(size, np.float32),
            "is_kept": np.zeros(size, np.bool_),
            "version": np.zeros(size, np.int32),
            "reward": np.zeros(size, np.float32),
            "next": np.full(size, _OPEN, np.int64),  # the index of the seat's next move
        }
        self._open = np.full((batch_size, spec.num_seats), _OPEN, np.int64)
        self._weights = np.ones(self._open.shape, np.float32)  # of each seat's next reward
        self._has_left = np.zeros(self._open.shape, np.bool_)
        self._has_moved = np.zeros(self._open.shape, np.bool_)  # in this round
        self._end = self._num_carried

    def record(
        self,
        before: TimeStep,
        after: TimeStep,
        moves: Moves,
        final_values: FloatArray | None = None,
    ) -> list[Segment]:
        """Records one move of every game, and returns the segments of a completed window.

        Args:
            final_values: `[B, P]` values of the seats' final observations; NaN if unknown.
        """
        columns, games = self._columns, np.arange(self._batch_size)
        new = slice(self._end, self._end + self._batch_size)
        # The learner takes the actions with a positive probability as the legal ones.
        policy = np.maximum(moves.policy, before.legal * np.float32(1e-20))
        stored = moves._asdict() | {"frame": before.frame, "legal": before.legal, "policy": policy}
        for name, values in (stored | {"reward": 0.0, "next": _OPEN}).items():
            columns[name][new] = values
        previous = self._open[games, before.to_play]
        # A seat that returns after it has left starts another episode.
        following = np.where(self._has_left[games, before.to_play], _LAST, self._end + games)
        columns["next"][previous[previous >= 0]] = following[previous >= 0]
        self._open[games, before.to_play] = self._end + games
        self._count_round(before.to_play)
        self._collect(after, final_values)
        self._end = new.stop
        return self._finish_window() if self._end == len(columns["next"]) else []

    def _collect(self, after: TimeStep, final_values: FloatArray | None) -> None:
        """Adds the rewards to the open moves, and closes those that can earn no more."""
        assert after.seat_rewards is not None and after.seat_ends is not None
        columns, is_open, has_ended = self._columns, self._open >= 0, after.seat_ends != PLAYING
        columns["reward"][self._open[is_open]] += (self._weights * after.seat_rewards)[is_open]
        leaves = is_open & has_ended & ~self._has_left
        is_cut = leaves & (after.seat_ends == TRUNCATED)
        value = columns["root_value"][cut := self._open[is_cut]]
        if final_values is not None:
            value = np.where(np.isnan(final_values[is_cut]), value, final_values[is_cut])
        columns["reward"][cut] += self._discount * value
        self._has_left |= leaves
        self._has_moved |= leaves.any(axis=1, keepdims=True)
        is_over = has_ended.all(axis=1, keepdims=True)
        closes = self._has_left & (is_over | (self._weights < LEAST_WEIGHT))
        columns["next"][self._open[closes]] = _LAST
        self._open[closes], self._has_left[closes], self._weights[closes] = _OPEN, False, 1.0

    def _count_round(self, seats: IntArray) -> None:
        """Notes that `seats` `[B]` move, and discounts late rewards where that starts a round."""
        mover = np.arange(self._batch_size), seats
        is_new = self._has_moved[mover][:, None]
        self._weights[self._has_left & is_new] *= self._discount
        self._has_moved &= ~is_new
        self._has_moved[mover], self._has_left[mover], self._weights[mover] = True, False, 1.0

    def _finish_window(self) -> list[Segment]:
        columns, size = self._columns, self._batch_size
        following, value = columns["next"], columns["root_value"]
        returns = np.where(following == _OPEN, columns["action_value"], columns["reward"])
        for start in range(self._end - size, -1, -size):
            moves = start + np.flatnonzero(following[start : start + size] >= 0)
            at = following[moves]
            error = columns["trace"][at] * (returns[at] - columns["action_value"][at])
            returns[moves] += self._discount * (value[at] + self._lambda * error)
        closed = np.flatnonzero((following != _OPEN) & columns["is_kept"])
        pieces = (closed[start : start + size] for start in range(0, len(closed), size))
        segments = [self._segment(moves, returns[moves]) for moves in pieces]
        is_open = self._open >= 0
        carried = self._open[is_open]
        for column in columns.values():
            column[: len(carried)] = column[carried]
        following[len(carried) :] = _OPEN
        self._open[is_open], self._end = np.arange(len(carried)), self._num_carried
        return segments

    def _segment(self, moves: npt.NDArray[np.intp], returns: FloatArray) -> Segment:
        zeros, ones = np.zeros(len(moves), np.int8), np.ones(len(moves), np.bool_)
        return Segment(
            **{name: self._columns[name][moves] for name in _STORED},
            reward=returns,
            turn=zeros,
            to_play=zeros,
            has_policy=ones,
            has_action=ones,
            first=0,
            count=len(moves),
            starts_episode=True,
        )

    def state(self) -> dict[str, npt.NDArray[Any]]:
        """Returns the arrays for `restore`."""
        arrays = {name: column[: self._end].copy() for name, column in self._columns.items()}
        seats = {"open": self._open} | self._rounds()
        return arrays | {name: array.copy() for name, array in seats.items()}

    def restore(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restores the result of `state`. Raises ValueError if it does not fit."""
        end = len(arrays["next"])
        if arrays["open"].shape != self._open.shape or end >= len(self._columns["next"]):
            raise ValueError("selfplay.num_games or selfplay.segment_length has changed")
        for name, column in self._columns.items():
            column[:end] = arrays[name]
        self._open[:], self._end = arrays["open"], end
        for name, array in self._rounds().items():
            array[:] = arrays[name]

    def _rounds(self) -> dict[str, npt.NDArray[Any]]:
        return {"weights": self._weights, "has_left": self._has_left, "has_moved": self._has_moved}
