"""Explains how a game ended: the reason and the score."""

from muzero.envs.game import is_gym_position
from muzero.envs.open_spiel.games import go_scoring
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.states import State
from muzero.play.session import Session
from muzero.play.winning import winning_cells

_FIFTY_MOVES = 100
"""The halfmove clock of chess at which OpenSpiel declares a draw."""


def is_truncated(state: State) -> bool:
    """Returns whether a limit stopped the game before its rules ended it."""
    return is_gym_position(state) and state.node.is_truncated


def winners_cells(session: Session) -> list[int]:
    """Returns the winning line or chain of a finished game, if it has one."""
    position = session.position
    returns = returns_of(position.state) if position.is_over else []
    last = session.moves[-1].cells if session.moves else []
    if len(returns) != 2 or returns[0] == returns[1] or not last:
        return []
    winner = int(returns[1] > returns[0])
    return winning_cells(session.game, position.board, winner, last[-1])


def explain_ending(session: Session, names: list[str]) -> str:
    """Returns the reason and the score of a finished game, given the players' names."""
    state, board = session.position.state, session.position.board
    returns = returns_of(state)
    match session.game.get_type().short_name:
        case "go":
            return f"{_go_reason(state)} {_go_count(state)}"
        case "chess":
            return f"{_chess_reason(state)} The score is {_chess_score(returns)}."
        case "othello":
            owners = [cell.player for cell in board.cells if cell is not None]
            discs = _by_player(names, [str(owners.count(player)) for player in (0, 1)])
            return f"Neither player can move. Discs: {discs}."

    points = _by_player(names, [f"{each + 0.0:g}" for each in returns])
    return f"{_reason(session, names)} Points: {points}."


def move_warning(state: State, action: int) -> str | None:
    """Returns a warning for a pass in Go after which the count would not be a win.

    People leave dead stones on the board, but the rules count every stone as alive.
    """
    game = state.get_game()
    if game.get_type().short_name != "go" or action != game.num_distinct_actions() - 1:
        return None
    player = state.current_player()
    result = go_scoring.area_result(state) * (1 if player == go_scoring.BLACK else -1)
    if result > 0 or not go_scoring.stones_of(state)[1 - player] or len(state.legal_actions()) == 1:
        return None

    is_last = state.child(action).is_terminal()
    ends = "This pass ends the game" if is_last else "If your opponent also passes, the game ends"
    outcome = "lose" if result else "draw"
    return f"{ends}, and you {outcome}. {_go_count(state)} Capture dead stones before you pass."


def _reason(session: Session, names: list[str]) -> str:
    state, board = session.position.state, session.position.board
    count = len(session.moves)
    moves = "1 move" if count == 1 else f"{count} moves"
    if is_truncated(state):
        return f"The move limit stopped the game after {moves}."
    if winners_cells(session):
        returns = returns_of(state)
        winner = names[returns[1] > returns[0]].capitalize()
        shape = "a chain between two edges" if board.style == "hex" else "a line"
        return f"{winner} completed {shape}."
    if not is_gym_position(state):
        if board.cells and all(cell and cell.player is not None for cell in board.cells):
            return "The board is full."
        if count >= state.get_game().max_game_length():
            return f"The game reached its maximum length of {moves}."
    return f"The game ended after {moves}."


def _by_player(names: list[str], amounts: list[str]) -> str:
    return ", ".join(f"{name} {x}".strip() for name, x in zip(names, amounts, strict=True))


def _go_reason(state: State) -> str:
    game = state.get_game()
    if state.history()[-2:] == [game.num_distinct_actions() - 1] * 2:
        return "Both players passed."
    if go_scoring.ends_by_repetition(state):
        return "A position was repeated."
    return f"The game reached its limit of {game.max_game_length()} moves."


def _go_count(state: State) -> str:
    game = state.get_game()
    komi = go_scoring.effective_komi(game)
    size = game.get_parameters()["board_size"]
    black, white = go_scoring.areas(go_scoring.stones_of(state), size)
    lead = black - white - komi
    result = f"{'black' if lead > 0 else 'white'} by {abs(lead):g}" if lead else "a tie"
    return (
        f"With all stones alive, black has {black} points, and white {white} plus {komi:g} komi: "
        f"{result}."
    )


def _chess_reason(state: State) -> str:
    if any(state.returns()):
        return "Checkmate."
    if not state.board().has_legal_moves():
        return "Stalemate: the player to move has no legal move, and is not in check."
    if state.is_repetition_draw():
        return "Threefold repetition: the same position occurred three times."
    if int(str(state).split()[4]) >= _FIFTY_MOVES:
        return "Fifty-move rule: fifty moves passed without a capture or a pawn move."
    return "Insufficient material: neither player can checkmate."


def _chess_score(returns: list[float]) -> str:
    """White comes first, and is OpenSpiel's player 1."""
    return "1-0" if returns[1] > 0 else "0-1" if returns[0] > 0 else "1/2-1/2"
