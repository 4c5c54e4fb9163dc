"""Player names and game status text, using colours instead of player numbers."""

from collections.abc import Mapping

from muzero.envs.open_spiel.returns import returns_of
from muzero.play.ending import explain_ending, is_truncated
from muzero.play.errors import RequestError
from muzero.play.session import Session

_COLOURS = {"drop": ("yellow", "red"), "square": ("black", "white"), "text": ("first", "second")}
_CROSSES = ("tic_tac_toe", "mnk")


def player_names(session: Session) -> list[str]:
    """Return each player's name, based on their pieces; empty in single-player games."""
    if session.num_players == 1:
        return [""]
    if session.reader.name in _CROSSES:
        return ["X", "O"]
    style = session.positions[0].board.style
    return list(_COLOURS.get(style, _COLOURS["square"]))


def headline(session: Session) -> str:
    """Return the game status for the user, such as "Your turn (yellow)" or "You lost"."""
    names, newest = player_names(session), session.position
    if newest.is_over:
        return _outcome(session, names)
    name = names[newest.to_play]
    if newest.board.style == "planes":  # a terminal has no colours
        name += f", {'XO'[newest.to_play]}"
    colour = f" ({name})" if name else ""
    whose = "Your turn" if session.is_persons_turn else "The agent's turn"
    return whose + colour


def ending(session: Session) -> str | None:
    """Return the reason and the score of a finished game; None if it is not over."""
    return explain_ending(session, player_names(session)) if session.position.is_over else None


def _outcome(session: Session, names: list[str]) -> str:
    returns = returns_of(session.position.state)
    if session.num_players == 1:
        return f"Game over: {returns[0]:g} points"
    if returns[0] == returns[1]:
        return "Stopped without a result" if is_truncated(session.position.state) else "A draw"
    winner = int(returns[1] > returns[0])
    if session.side in ("both", "watch"):
        return f"{names[winner].capitalize()} won"
    return "You won" if winner == ("first", "second").index(session.side) else "You lost"


def named_action(names: Mapping[int, str], text: str) -> int:
    """Return the legal action that `text` names. Raises RequestError unless exactly one matches."""
    if not names:
        raise RequestError("game_over", "the game is over")
    for matches in (
        [action for action, name in names.items() if name == text],
        [action for action, name in names.items() if name.lower() == text.lower()],
        [action for action in names if str(action) == text],
    ):
        if len(matches) == 1:
            return matches[0]
        if matches:
            raise RequestError(
                "illegal_move", f"{text!r} matches the moves {matches}; enter a number"
            )
    raise RequestError(
        "illegal_move", f"{text!r} is not a legal move; m lists the moves, ? shows help"
    )
