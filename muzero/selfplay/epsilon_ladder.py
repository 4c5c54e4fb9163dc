"""Per-game epsilon-greedy exploration (Ape-X, Horgan et al., 2018, section 4.1).

Shapes: `B` games, `n` searched games, `A` actions, `D` action dimensions.
"""

import numpy as np
import numpy.typing as npt

from muzero.envs.actions import PLAIN, ActionArray, ActionSpec

FloatArray = npt.NDArray[np.floating]

_STEEPNESS = 7.0


class EpsilonLadder:
    """Replaces the search's action with a random legal one, at a different rate in each game.

    Game `i` of `B` uses `epsilon ** (1 + 7 i / (B - 1))`. For `epsilon=0.4` this ranges from 40% in
    the first game to 0.07% in the last, so a batch contains both exploratory and nearly on-policy
    games. Positions are searched as usual, and the policy targets remain the search's.

    The rates depend only on the game's index, so they are the same after resuming. Random numbers
    come from the caller's generator, and none are used if `epsilon` is 0.
    """

    def __init__(self, num_games: int, epsilon: float, actions: ActionSpec = PLAIN) -> None:
        rung = np.arange(num_games) / max(1, num_games - 1)
        self.chances: npt.NDArray[np.float64] = epsilon ** (1.0 + _STEEPNESS * rung)
        """`[B]` probability of a random action in each game."""
        self._is_on, self._actions = epsilon > 0.0, actions

    def mix(
        self, rows: npt.NDArray[np.integer], policy: FloatArray, legal: npt.NDArray[np.bool_]
    ) -> FloatArray:
        """Return the action probabilities `[n, A]` after `replace`, given `policy` `[n, A]`."""
        if not self._is_on or self._actions.is_row:
            return policy
        epsilon = self.chances[rows, None]
        return (1.0 - epsilon) * policy + epsilon * legal / legal.sum(axis=1, keepdims=True)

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
        if not self._is_on:
            return actions
        form = self._actions
        explores = rng.random(len(rows)) < self.chances[rows]
        if form.is_row:
            explores = explores[:, None]
        return np.where(explores, form.random_moves(legal, rng), actions).astype(form.dtype)
