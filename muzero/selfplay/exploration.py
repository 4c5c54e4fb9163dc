"""Temporally extended random exploration, for tasks where single random actions fail.

Shapes: `B` games, `n` searched games, `A` actions, `D` action dimensions.
"""

import numpy as np
import numpy.typing as npt

from muzero.envs.actions import PLAIN, ActionArray, ActionSpec

FloatArray = npt.NDArray[np.floating]

_LONGEST = 32.0
"""Maximum mean number of repeats of a random action."""


class Exploration:
    """Replaces the search's actions with repeated random ones in a fraction of the episodes.

    An exploring episode repeats each random action while it is legal, on average between 1 and 32
    times. Independent random actions cancel out and would, for example, never drive MountainCar up
    its hill. These episodes are searched and trained on as usual, and the policy targets remain the
    search's.

    Random numbers come from the caller's generator, and none are used if `share` is 0.

    Args:
        share: Fraction of the episodes that explore. 0 disables exploration.
        actions: Action format.
    """

    def __init__(self, num_games: int, share: float, actions: ActionSpec = PLAIN) -> None:
        self._share = share
        self._persistence = np.zeros(num_games)  # repeat probability; negative if not exploring
        self._actions = actions
        # Sentinel for no action: discrete choices are at least 0, and coordinates at least -1.
        self._no_action = -2 if actions.num_coordinates else -1
        dtype = actions.dtype if actions.is_row else np.int64
        self._newest = np.full((num_games, *actions.shape), self._no_action, dtype)

    def draw(self, fresh: npt.NDArray[np.bool_], rng: np.random.Generator) -> None:
        """Decide which of the newly started games `fresh` `[B]` explore."""
        if self._share == 0.0:
            return
        count = int(fresh.sum())
        persistence = 1.0 - _LONGEST ** -rng.random(count)
        self._persistence[fresh] = np.where(rng.random(count) < self._share, persistence, -1.0)
        self._newest[fresh] = self._no_action

    def mix(
        self, rows: npt.NDArray[np.integer], policy: FloatArray, legal: npt.NDArray[np.bool_]
    ) -> FloatArray:
        """Return the action probabilities `[n, A]` after `replace`, given `policy` `[n, A]`.

        Call this before `replace`.
        """
        if self._share == 0.0 or self._actions.is_row:
            return policy
        newest, persistence = self._newest[rows], self._persistence[rows]
        lasts = np.where(self._actions.is_valid(legal, newest), persistence, 0.0)
        chances = (1.0 - lasts)[:, None] * legal / legal.sum(axis=1, keepdims=True)
        chances[np.arange(len(rows)), newest] += lasts
        return np.where(persistence[:, None] >= 0.0, chances, policy)

    def replace(
        self,
        rows: npt.NDArray[np.integer],
        actions: ActionArray,
        legal: npt.NDArray[np.bool_],
        rng: np.random.Generator,
    ) -> ActionArray:
        """Return the actions to play.

        Args:
            rows: `[n]` indices of the searched games.
            actions: `[n]` or `[n, D]` actions chosen by the search.
            legal: `[n, A]` legal action mask.
        """
        if self._share == 0.0:
            return actions
        form, newest = self._actions, self._newest[rows]
        lasts = form.is_valid(legal, newest)
        lasts &= rng.random(len(rows)) < self._persistence[rows]
        explores = self._persistence[rows] >= 0.0
        if form.is_row:
            lasts, explores = lasts[:, None], explores[:, None]
        self._newest[rows] = np.where(lasts, newest, form.random_moves(legal, rng))
        return np.where(explores, self._newest[rows], actions).astype(form.dtype)

    def state(self) -> dict[str, npt.NDArray[np.generic]]:
        """Return the arrays for `restore`."""
        if self._share == 0.0:
            return {}
        return {
            "exploring_persistence": self._persistence.copy(),
            "exploring_newest": self._newest.copy(),
        }

    def restore(self, arrays: dict[str, npt.NDArray[np.generic]]) -> None:
        """Restore the result of `state`. If exploration was off, no running game explores."""
        self._persistence[:] = arrays.get("exploring_persistence", np.float64(-1.0))
        self._newest[:] = arrays.get("exploring_newest", np.int64(self._no_action))
