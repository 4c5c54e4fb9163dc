"""Finds the loops of real episodes, and whether waiting in one can be the best play.

Shapes: `B` episodes, `H` remembered moves, `n` loops.
"""

import hashlib
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.envs.base import TimeStep

Keys = npt.NDArray[np.int64]

MEMORY = 64
"""`H`: an episode remembers this many of its latest states."""
NO_STATE = -1
ROUNDING = 1e-6
"""Relative error of rewards, which are float32 and may cancel within a loop."""


def observation_keys(observation: npt.NDArray[Any]) -> Keys:
    """Hashes `B` observations to numbers of at least 0, which are the same in every process."""
    digests = (hashlib.blake2b(each.tobytes(), digest_size=7).digest() for each in observation)
    return np.array([int.from_bytes(each, "big") for each in digests], np.int64)


class Loops(NamedTuple):
    """What some moves have shown about loops."""

    rates: npt.NDArray[np.float64]
    """`[n]` the mean reward per move of each loop that they closed."""
    errors: npt.NDArray[np.float64]
    """`[n]` the rounding errors of `rates`."""
    is_blocked: npt.NDArray[np.bool_]
    """`[n]` which loops are one move that changed nothing."""
    num_ended_waits: int
    """Moves that had an effect, although they had none earlier at the same observation."""
    num_terminations: int

    def why_waiting_pays(self, idle_reward: float) -> str | None:
        """Returns the evidence that a loop can be the best play, or None if there is none.

        Args:
            idle_reward: What every loop is assumed to earn per move. Its sign matters only if
                episodes can terminate. A blocked move may cost more, as invalid moves often do.
        """
        gains = self.rates - idle_reward
        deviations = np.where(self.is_blocked & (self.rates < 0.0), gains, np.abs(gains))
        if (deviations > self.errors + ROUNDING * abs(idle_reward)).any():
            return "some loops earn more than others"
        if self.num_ended_waits:
            return "time, chance or hidden state can end a wait"
        if idle_reward > 0.0 and self.num_terminations:
            return "loops earn rewards that the end of an episode would stop"
        return None


def joined(parts: list[Loops]) -> Loops:
    """Combines the results of several steps."""
    *arrays, waits, terminations = zip(*parts, strict=True)
    rates, errors, is_blocked = map(np.concatenate, arrays)
    return Loops(rates, errors, is_blocked, sum(waits), sum(terminations))


class LoopFinder:
    """Compares each new frame of `B` episodes with their last `H` frames."""

    def __init__(self, batch_size: int) -> None:
        self._keys = np.full((batch_size, MEMORY), NO_STATE, np.int64)
        self._actions = np.zeros((batch_size, MEMORY), np.int64)
        self._rewards = np.zeros((batch_size, MEMORY))

    def add(
        self, before: TimeStep, action: npt.NDArray[Any], reward: npt.NDArray[Any], after: TimeStep
    ) -> Loops:
        """Adds one discrete move `[B]` to each episode, and returns what these moves show."""
        start = observation_keys(before.frame)
        reached = observation_keys(after.frame)
        for history, new in ((self._keys, start), (self._actions, action), (self._rewards, reward)):
            history[:, :-1] = history[:, 1:]
            history[:, -1] = new
        # The frame after an end belongs to the next episode.
        continues = before.playing & ~(after.terminated | after.truncated)

        # A loop consists of the moves since the latest visit of the reached frame.
        is_visit = self._keys == reached[:, None]
        is_loop = continues & is_visit.any(1)
        length = 1 + is_visit[is_loop, ::-1].argmax(1)
        is_part = np.arange(MEMORY) < length[:, None]
        # Earlier moves that changed nothing were loops of their own.
        is_part[:, 1:] &= np.diff(self._keys[is_loop, ::-1]) != 0
        rewards = self._rewards[is_loop, ::-1] * is_part
        rates = rewards.sum(1) / is_part.sum(1)
        errors = ROUNDING * np.abs(rewards).max(1)

        was_here = self._keys == start[:, None]
        waited = was_here[:, :-1] & was_here[:, 1:] & (self._actions[:, :-1] == action[:, None])
        # An end without a reward may be only the environment's own time limit.
        has_effect = (continues & (reached != start)) | (after.terminated & (reward > 0.0))

        self._keys[~continues] = NO_STATE
        return Loops(
            rates=np.where(np.abs(rates) > errors, rates, 0.0),
            errors=errors,
            is_blocked=length == 1,
            num_ended_waits=int((waited.any(1) & has_effect).sum()),
            num_terminations=int(after.terminated.sum()),
        )

    def state(self) -> dict[str, npt.NDArray[Any]]:
        """Returns the arrays for `restore`."""
        return {name: array.copy() for name, array in self._arrays().items()}

    def restore(self, arrays: Mapping[str, npt.NDArray[Any]]) -> None:
        """Restores the result of `state`. Without it, no move is remembered."""
        for name, array in self._arrays().items():
            array[:] = arrays.get(name, NO_STATE)

    def _arrays(self) -> dict[str, npt.NDArray[Any]]:
        return {
            "loop_keys": self._keys,
            "loop_actions": self._actions,
            "loop_rewards": self._rewards,
        }
