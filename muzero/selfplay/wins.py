"""Finds the moves that win at once, by trying all legal ones in the rules.

A search of a few simulations seldom samples such a move among many. The game then continues, and
often ends in a draw or a loss that says nothing about its positions.

Shapes: `n` positions, `A` actions.
"""

from collections.abc import Sequence

import numpy as np

from mcts import SearchSettings
from mcts.base import BoolArray, FloatArray
from muzero.envs.states import GameRules, State
from muzero.inference.lookahead import LegalMoves, best_wins


def only_wins(
    rules: GameRules,
    states: Sequence[State],
    legal: BoolArray,
    value: FloatArray,
    settings: SearchSettings,
) -> BoolArray:
    """Returns `legal` `[n, A]`, restricted to the best winning moves where there are any.

    Args:
        value: `[n]` the network's values, which are the estimates of `best_wins`.
    """
    moves = LegalMoves(legal)
    reward = moves.padded(rules.final_rewards(states, moves.lists()), -np.inf)
    wins = best_wins(reward, value, settings)

    rows, slots = np.nonzero(wins)
    allowed = legal.copy()
    allowed[rows] = False
    allowed[rows, moves.actions[rows, slots]] = True
    return allowed
