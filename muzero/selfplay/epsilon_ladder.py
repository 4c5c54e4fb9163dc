"""Per-game epsilon-greedy exploration (Ape-X, Horgan et al., 2018, section 4.1).

Shapes: `B` games.
"""

import numpy as np
import numpy.typing as npt

from muzero.envs.actions import PLAIN, ActionSpec
from muzero.replay.episode import UNKNOWN
from muzero.selfplay.exploration import Explorer
from muzero.selfplay.turn import Turn

_STEEPNESS = 7.0


class EpsilonLadder(Explorer):
    """Replaces the search's action with a random legal one, at a different rate in each game.

    Game `i` of `B` uses `epsilon ** (1 + 7 i / (B - 1))`. For `epsilon=0.4` this ranges from 40% in
    the first game to 0.07% in the last, so a batch contains both exploratory and nearly on-policy
    games. Positions are searched as usual, and the policy targets remain the search's.

    The rates depend only on the game's index, so they are the same after resuming.
    """

    def __init__(self, num_games: int, epsilon: float, actions: ActionSpec = PLAIN) -> None:
        rung = np.arange(num_games) / max(1, num_games - 1)
        self.chances: npt.NDArray[np.float64] = epsilon ** (1.0 + _STEEPNESS * rung)
        """`[B]` probability of a random action in each game."""
        self._actions = actions

    def after_search(self, turn: Turn, rng: np.random.Generator) -> None:
        """Replaces some actions, and records the probability of each for off-policy corrections."""
        rows = np.flatnonzero(turn.is_sampled)
        if len(rows) == 0:
            return
        legal, epsilon = turn.step.legal[rows], self.chances[rows]
        explores = rng.random(len(rows)) < epsilon
        turn.action[rows[explores]] = self._actions.random_moves(legal, rng)[explores]
        if self._actions.is_row:  # their policy targets are over sampled actions
            return

        action = turn.action[rows]
        at_random = epsilon * legal[np.arange(len(rows)), action] / legal.sum(axis=1)
        probability = (1.0 - epsilon) * turn.policy[rows, action] + at_random
        turn.behaviour[rows] = np.where(turn.has_policy[rows], probability, UNKNOWN)
