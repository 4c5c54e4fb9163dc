"""Reads chess positions in Forsyth-Edwards Notation (FEN), whose legality OpenSpiel assumes."""

import re
from itertools import product

import pyspiel

Square = tuple[int, int]
"""The file and the rank, from 0."""

_FEN = re.compile(
    r"((?:[1-8kqrbnpKQRBNP]{1,8}/){7}[1-8kqrbnpKQRBNP]{1,8}) ([wb]) (-|[KQkq]{1,4}) (-|[a-h][36])"
    r"(?: ([0-9]{1,5})(?: ([0-9]{1,5}))?)?"
)
_EMPTY = "."
_SQUARES = {(x, y): f"{file}{y + 1}" for x, file in enumerate("abcdefgh") for y in range(8)}
_CASTLING_ROOKS = {"K": (7, 0), "Q": (0, 0), "k": (7, 7), "q": (0, 7)}
_KING_FILE = 4
_MAX_HALFMOVE_CLOCK = 99
"""OpenSpiel ends the game at 100, where players may only claim a draw."""


def state_from_fen(game: pyspiel.Game, fen: str) -> pyspiel.State:
    """Returns a state without a history. The two move counters are optional.

    Raises:
        ValueError: The text is malformed, or the position is illegal.
    """
    found = _FEN.fullmatch(" ".join(fen.split()))
    if found is None:
        raise ValueError(
            f"{fen[:100]!r} is not a valid FEN; write, for example, {game.new_initial_state()}"
        )
    placement, side, castling, en_passant, clock, number = found.groups("0")
    if problem := _problem(placement, side == "w", castling, en_passant):
        raise ValueError(f"the position {found[0]} is illegal: {problem}")
    counters = f"{min(int(clock), _MAX_HALFMOVE_CLOCK)} {max(int(number), 1)}"
    return game.new_initial_state(f"{placement} {side} {castling} {en_passant} {counters}")


def without_claimable_draw(state: pyspiel.State) -> pyspiel.State:
    """Returns a state in which play continues after a threefold repetition or fifty moves."""
    return state_from_fen(state.get_game(), str(state)) if state.is_terminal() else state


def without_stale_rights(fen: str) -> str:
    """Drops the castling and en passant rights that the pieces rule out, as editors leave them."""
    found = _FEN.fullmatch(" ".join(fen.split()))
    if found is None:
        return fen  # `state_from_fen` says what is wrong
    placement, side, castling, en_passant, *counters = filter(None, found.groups())
    pieces = _pieces(placement)
    castling = "".join(right for right in castling.strip("-") if _may_castle(pieces, right))
    if en_passant != "-" and not _has_passed(pieces, side == "w", en_passant):
        en_passant = "-"
    return " ".join([placement, side, castling or "-", en_passant, *counters])


def drawn_moves(state: pyspiel.State) -> dict[str, str]:
    """Returns the legal moves of a position that OpenSpiel has ended for insufficient material.

    Returns:
        The FEN after each move, by its UCI name. It is empty in any other position.
    """
    placement, side, *_ = str(state).split()
    if not state.is_terminal() or set(placement.lower()) & set("pqr"):
        return {}
    pieces = _pieces(placement)
    is_white = side == "w"
    own = [square for square, piece in pieces.items() if piece.isupper() == is_white]
    moves = {}
    for origin, target in product(own, _SQUARES):
        if target in own or not _attacks(pieces, origin, target):
            continue
        after = dict(pieces)
        after[target] = after.pop(origin)
        if not _is_in_check(after, is_white):
            name = _SQUARES[origin] + _SQUARES[target]
            moves[name] = f"{_placement(after)} {'b' if is_white else 'w'} - -"
    return moves


def _ranks(placement: str) -> list[str]:
    return re.sub(r"\d", lambda run: _EMPTY * int(run[0]), placement).split("/")[::-1]


def _pieces(placement: str) -> dict[Square, str]:
    ranks = enumerate(_ranks(placement))
    return {(x, y): piece for y, rank in ranks for x, piece in enumerate(rank) if piece != _EMPTY}


def _placement(pieces: dict[Square, str]) -> str:
    ranks = ("".join(pieces.get((x, y), _EMPTY) for x in range(8)) for y in reversed(range(8)))
    return re.sub(f"[{_EMPTY}]+", lambda run: str(len(run[0])), "/".join(ranks))


def _problem(placement: str, is_white: bool, castling: str, en_passant: str) -> str | None:
    ranks = _ranks(placement)
    if any(len(rank) != 8 for rank in ranks):
        return "each rank must have 8 squares"
    if placement.count("K") != 1 or placement.count("k") != 1:
        return "each side must have one king"
    if "p" in (ranks[0] + ranks[7]).lower():
        return "a pawn is on the first or last rank"

    pieces = _pieces(placement)
    for right in castling.strip("-"):
        if not _may_castle(pieces, right):
            return f"the king or the rook of the castling right {right} has moved"
    if en_passant != "-" and not _has_passed(pieces, is_white, en_passant):
        return f"no pawn has just passed {en_passant}"
    if _is_in_check(pieces, not is_white):
        return "the side that is not to move is in check"
    return None


def _may_castle(pieces: dict[Square, str], right: str) -> bool:
    file, rank = _CASTLING_ROOKS[right]
    found = pieces.get((_KING_FILE, rank), _EMPTY) + pieces.get((file, rank), _EMPTY)
    return found == ("KR" if right.isupper() else "kr")


def _has_passed(pieces: dict[Square, str], is_white: bool, en_passant: str) -> bool:
    column = "".join(pieces.get((ord(en_passant[0]) - ord("a"), y), _EMPTY) for y in range(8))
    seen = en_passant[1], column[4:7] if is_white else column[1:4]
    return seen == (("6", "p..") if is_white else ("3", "..P"))


def _is_in_check(pieces: dict[Square, str], is_white: bool) -> bool:
    king = next(square for square, piece in pieces.items() if piece == ("K" if is_white else "k"))
    attackers = (square for square, piece in pieces.items() if piece.isupper() != is_white)
    return any(_attacks(pieces, square, king) for square in attackers)


def _attacks(pieces: dict[Square, str], origin: Square, target: Square) -> bool:
    right = target[0] - origin[0]
    up = target[1] - origin[1]
    distance = max(abs(right), abs(up))
    match pieces[origin].lower():
        case "p":
            return abs(right) == 1 and up == (1 if pieces[origin] == "P" else -1)
        case "n":
            return abs(right * up) == 2
        case "k":
            return distance == 1
        case kind:
            slides = (kind != "b" and right * up == 0) or (kind != "r" and abs(right) == abs(up))
            between = (
                (origin[0] + step * right // distance, origin[1] + step * up // distance)
                for step in range(1, distance)
            )
            return slides and not any(square in pieces for square in between)
