"""Converts chess moves between OpenSpiel's actions, UCI notation and algebraic notation (SAN).

OpenSpiel's own parser prints its errors, and accepts some illegal moves.
"""

import re

import pyspiel

WHITE = 1
"""The number of the player who moves first."""

_UCI = re.compile(r"([a-h])([1-8])([a-h][1-8])([qrbnQRBN]?)")
_SAN = re.compile(r"([KQRBN]?)([a-h]?)([1-8]?)[-x]?([a-h][1-8])(?:=?([QRBNqrbn]))?")
_CASTLING_FILES = {"O-O": "g", "O-O-O": "c"}
_destinations: tuple[dict[int, str], dict[int, str]] = ({}, {})
"""By player and action. Naming every legal move would dominate the time to read a game."""


def is_chess(game: pyspiel.Game) -> bool:
    """Returns whether the game is standard chess."""
    return game.get_type().short_name == "chess" and not game.get_parameters().get("chess960")


def uci_move(state: pyspiel.State, action: int) -> str:
    """Returns the name of a legal action, such as `e2e4`, `e1g1` or `e7e8q`."""
    return str(pyspiel.chess.action_to_move(action, state.board()).to_lan())


def parse_move(state: pyspiel.State, text: str) -> int | None:
    """Returns the legal action that SAN or UCI notation names; None unless there is exactly one."""
    text = text.rstrip("+#!?")
    if side := _CASTLING_FILES.get(text.upper().replace("0", "O")):
        candidates = _moves_to(state, side + ("1" if state.current_player() == WHITE else "8"))
        return next((each for each in candidates if state.action_to_string(each)[0] == "O"), None)

    if found := _UCI.fullmatch(text):
        piece = None
        file, rank, destination, promotion = found.groups()
    elif found := _SAN.fullmatch(text):
        piece, file, rank, destination, promotion = found.groups("")
        if not piece:
            file = file or destination[0]  # a pawn that captures names its file
    else:
        return None

    matches = []
    for action in _moves_to(state, destination):
        name = uci_move(state, action)
        if file in ("", name[0]) and rank in ("", name[1]) and name[4:] == promotion.lower():
            letter = state.action_to_string(action)[0]
            if piece in (None, letter if letter.isupper() else ""):
                matches.append(action)
    return matches[0] if len(matches) == 1 else None


def _moves_to(state: pyspiel.State, destination: str) -> list[int]:
    if not (legal := state.legal_actions()):
        return []
    known = _destinations[state.current_player()]
    for action in legal:
        if action not in known:
            known[action] = uci_move(state, action)[2:4]
    return [action for action in legal if known[action] == destination]
