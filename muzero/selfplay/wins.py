"""Finds the moves that win at once, by trying all legal ones in the rules.

A search of a few simulations seldom samples such a move among many. The game then continues, and
often ends in a draw or a loss that says nothing about its positions.

Shapes: `n` positions, `A` actions.
"""

import math
from collections.abc import Sequence

import numpy as np

from mcts import SearchSettings
from mcts.base import BoolArray, FloatArray
from mcts.search import ESTIMATE_MARGIN, ROUNDING
from muzero.envs.states import GameRules, State
from muzero.inference.lookahead import LegalMoves


def only_wins(
    rules: GameRules,
    states: Sequence[State],
    legal: BoolArray,
    value: FloatArray,
    settings: SearchSettings,
) -> BoolArray:
    """Returns `legal` `[n, A]`, restricted to the best winning moves where there are any.

    Args:
        value: `[n]` the network's values. In a game of points, a position that promises clearly
            more than its winning move keeps all moves.
    """
    moves = LegalMoves(legal)
    reward = moves.padded(rules.final_rewards(states, moves.lists()), -np.inf)
    best = reward.max(axis=1)
    winning = settings.winning_return or math.inf
    is_won = best >= winning * (1.0 - ROUNDING)
    if not settings.win_is_highest:
        is_won &= value <= best + ESTIMATE_MARGIN * winning

    rows, slots = np.nonzero(is_won[:, None] & (reward == best[:, None]))
    allowed = legal.copy()
    allowed[is_won] = False
    allowed[rows, moves.actions[rows, slots]] = True
    return allowed
