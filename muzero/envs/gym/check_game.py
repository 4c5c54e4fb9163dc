"""Shows how a two-player game was read, and finds the usual mistakes in its rewards and turns."""

import numpy as np

from muzero.envs.gym.display import GymReader
from muzero.envs.gym.game import GymGame, GymPosition, Node

_NUM_GAMES = 30
_MAX_MOVES = 3_000
_ENOUGH_RESULTS = 10
_SHOWN_MOVES = 12


def random_games(game: GymGame) -> list[Node]:
    """Returns the last positions of some random games."""
    ends: list[Node] = []
    while len(ends) < _NUM_GAMES and sum(each.depth for each in ends) < _MAX_MOVES:
        ends.append(game.random_game(len(ends), game.max_moves))
    return ends


def reading(game: GymGame, end: Node) -> str:
    """Returns a position from the middle of a game, as a person would see it, with its moves."""
    reader = GymReader(game)
    line = end.line()
    state = GymPosition(game, line[min(len(line) // 3, _SHOWN_MOVES)])
    board = reader.read(state)
    # Naming a move may need an earlier position again.
    legal = state.legal_actions() if game.is_reproducible else []
    names = [reader.describe(state, board, action).name for action in legal[:_SHOWN_MOVES]]
    more = f", and {len(legal) - len(names)} more" * (len(legal) > len(names))
    mover = state.current_player()
    token = f" ({'XO'[mover]})" * bool(board.cells)
    turn = f"player {mover}{token} to move after {state.move_number()} random moves"
    return f"{board.as_text()}\n{turn}{': ' * bool(names)}{', '.join(names)}{more}"


def game_warnings(game: GymGame, ends: list[Node]) -> list[str]:
    """Returns what may be a mistake, but is also true of some correct games."""
    warnings = []
    positions = [node for end in ends for node in end.line()[:-1]]
    if all(node.to_play == 0 for node in positions):
        warnings.append(
            'info["to_play"] was 0 in every position; it must name the player who moves next'
        )

    last_rewards = np.array([_last_reward(end) for end in ends if not end.is_truncated])
    decided = last_rewards[last_rewards != 0]
    if len(decided) >= _ENOUGH_RESULTS and (decided < 0).all():
        warnings.append(
            f"the last move had a negative reward in all {len(decided)} random games that were "
            "decided. The reward of step() belongs to the player who has just moved; unless the "
            "last move loses in this game, change its sign"
        )
    rewarded = {end.line()[-2].to_play for end in ends if _last_reward(end)}
    last_movers = [end.line()[-2].to_play for end in ends if not end.is_truncated]
    if len(rewarded) == 1 and last_movers.count(1 - min(rewarded)) >= _ENOUGH_RESULTS:
        warnings.append(
            f"only the last moves of player {min(rewarded)} had a reward, although the other "
            "player also ended games. Return the reward of whichever player has just moved"
        )
    if problem := game.lookahead.problem:
        warnings.append(
            f"the opponents rollout and alphabeta need copies, but {problem}; add the methods "
            "get_state() and set_state(state)"
        )
    return warnings


def _last_reward(end: Node) -> float:
    before = end.line()[-2]
    return (end.score - before.score) * (1 - 2 * before.to_play)
