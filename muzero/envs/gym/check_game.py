"""Shows how a two-player game was read, and what may be wrong with it."""

from muzero.envs.gym.display import GymReader
from muzero.envs.gym.game import GymGame, GymPosition

_SHOWN_MOVES = 12


def reading(game: GymGame) -> str:
    """Returns a position from the middle of a game, as a person would see it, with its moves."""
    reader = GymReader(game)
    line = game.random_game(0, game.max_moves).line()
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


def game_warnings(game: GymGame) -> list[str]:
    """Returns what the game lacks for some opponents."""
    warnings = []
    if problem := game.copy_problem:
        warnings.append(
            f"the opponents rollout and alphabeta need copies, but {problem}; add the methods "
            "get_state() and set_state(state)"
        )
    if evidence := game.information.hidden:
        warnings.append(
            "the opponents rollout and alphabeta and search.dynamics=rules are not available, "
            f"because copies would see what the player cannot: {evidence}"
        )
    return warnings
