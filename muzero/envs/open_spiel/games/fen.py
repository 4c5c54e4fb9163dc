"""Reads chess positions in Forsyth-Edwards Notation (FEN), whose legality OpenSpiel assumes."""

import re

import pyspiel

Square = tuple[int, int]
"""The file and the rank, from 0."""

_FEN = re.compile(
    r"((?:[1-8kqrbnpKQRBNP]{1,8}/){7}[1-8kqrbnpKQRBNP]{1,8}) ([wb]) (-|[KQkq]{1,4}) (-|[a-h][36])"
    r"(?: ([0-9]{1,5})(?: ([0-9]{1,5}))?)?"
)
_EMPTY = "."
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


def _problem(placement: str, is_white: bool, castling: str, en_passant: str) -> str | None:
    ranks = re.sub(r"\d", lambda run: _EMPTY * int(run[0]), placement).split("/")[::-1]
    if any(len(rank) != 8 for rank in ranks):
        return "each rank must have 8 squares"
    if placement.count("K") != 1 or placement.count("k") != 1:
        return "each side must have one king"
    if "p" in (ranks[0] + ranks[7]).lower():
        return "a pawn is on the first or last rank"

    for right in castling.strip("-"):
        file, rank = _CASTLING_ROOKS[right]
        if ranks[rank][_KING_FILE] + ranks[rank][file] != ("KR" if right.isupper() else "kr"):
            return f"the king or the rook of the castling right {right} has moved"
    if en_passant != "-":
        column = "".join(rank[ord(en_passant[0]) - ord("a")] for rank in ranks)
        seen = en_passant[1], column[4:7] if is_white else column[1:4]
        if seen != (("6", "p..") if is_white else ("3", "..P")):
            return f"no pawn has just passed {en_passant}"

    pieces = {
        (x, y): piece
        for y, row in enumerate(ranks)
        for x, piece in enumerate(row)
        if piece != _EMPTY
    }
    king = next(square for square, piece in pieces.items() if piece == ("k" if is_white else "K"))
    attackers = (square for square, piece in pieces.items() if piece.isupper() == is_white)
    if any(_attacks(pieces, square, king) for square in attackers):
        return "the side that is not to move is in check"
    return None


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
