"""Finds how many consecutive passes end a game, which its frames may not show.

Shapes: `n` moves whose result is known (`Games.continued`).
"""

from collections import Counter

import numpy as np

from muzero.envs.base import BatchedEnv, BoolArray
from muzero.envs.probe_progress import count_moves
from muzero.envs.task.games import Games

MAX_PASSES = 6
NUM_CANDIDATES = 4
"""Actions to test. A pass is nearly always legal, so it is among the most frequent."""
NUM_TRIALS = 6


def keeps_numbers(games: Games) -> BoolArray:
    """Returns `[n]` whether a move changes at most order and signs, as a change of view does."""
    numbers = np.sort(np.abs(games.frames[:, :-1]), 1)
    is_kept: BoolArray = (numbers[games.continued] == numbers[games.continued + 1]).all(1)
    return is_kept


def hides_state(games: Games, is_pass: BoolArray) -> bool:
    """Returns whether any of the passes `[n]` is a choice, or has an action that ends games.

    Other passes, such as those of Othello, follow from the board.
    """
    moves = games.continued[is_pass]
    is_choice = games.legal[moves].sum(1) > 1
    can_end = np.isin(games.actions[moves], games.actions[games.terminated])
    return bool((is_choice | can_end).any())


def passes_to_end(env: BatchedEnv, games: Games, is_unchanged: BoolArray) -> int:
    """Returns how many repeats of an action that changes nothing always end the game, or 0.

    Args:
        is_unchanged: `[n]` whether a move left the position as it was.
    """
    moves = games.continued
    actions = games.actions[moves]
    candidates = Counter(actions[~np.isin(actions, actions[~is_unchanged])].tolist())
    for action, _ in candidates.most_common(NUM_CANDIDATES):
        firsts = moves[(actions == action) & (games.actions[moves - 1] != action)]
        counts = [_repeats_to_end(env, games, move) for move in firsts[:NUM_TRIALS]]
        # A game can also end sooner for another reason, such as a limit on its moves.
        if counts and min(counts) > 0 and counts.count(max(counts)) > len(counts) / 2:
            return max(counts)
    return 0


def _repeats_to_end(env: BatchedEnv, games: Games, move: int) -> int:
    """Replays a game up to `move`, and repeats that. Returns 0 if the game does not end."""
    game = games.game[move]
    earlier = games.actions[:move][games.game[:move] == game]
    step = env.reset(seed=int(game))
    for count, action in enumerate([*earlier, *[games.actions[move]] * MAX_PASSES], 1):
        if step.truncated[0] or not step.legal[0, action]:
            break
        step = env.step(np.array([action]))
        count_moves("passes")
        if step.terminated[0]:
            return max(count - len(earlier), 0)
    return 0
