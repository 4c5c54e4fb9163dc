"""What each channel or feature of an OpenSpiel game's frame means, for `agent.json`."""

from typing import Any

from muzero.config.environments import OpenSpielConfig
from muzero.envs.base import EnvSpec
from muzero.envs.open_spiel.games import go, othello
from muzero.envs.open_spiel.loading import load_game

Group = tuple[str, int, str]
"""Name, number of channels or features, and meaning."""

_STONES = {
    "own": "Pieces of the player to move.",
    "opponent": "The opponent's pieces.",
    "empty": "Empty squares.",
}
_GO = _STONES | {
    "one_liberty": "Stones of either color in chains with one liberty.",
    "two_liberties": "Stones in chains with two liberties.",
    "three_liberties": "Stones in chains with three liberties.",
    "illegal": "Empty points that ko or the suicide rule forbids.",
    "captures": "Legal moves that capture.",
    "self_atari": "Legal moves that capture nothing and leave their chain one liberty.",
    "last_move": "The newest stone, unless the last move was a pass.",
    "last_pass": "All points if the last move was a pass.",
    "own_area": "Tromp-Taylor area of the player to move.",
    "opponent_area": "The opponent's Tromp-Taylor area.",
    "leads": "All points if the player to move is ahead on area, with komi.",
}
_OTHELLO = _STONES | {
    "own_moves": "Legal moves of the player to move.",
    "opponent_moves": "Moves that the opponent could play.",
    "flippable": "Discs that any of these moves, of either player, would flip.",
    "stable": "Discs that, along each of the four axes, are in a full line, or next to the edge or "
    "to a stable disc of their color. Start with none and repeat until nothing changes.",
    "frontier": "Discs with an empty square among their eight neighbors.",
    "odd_region": "Empty squares in a region of odd size; diagonal neighbors are connected.",
    "edge": "The border of the board.",
    "more_moves": "All squares if the player to move has more moves than the opponent.",
    "more_discs": "All squares if the player to move has more discs than the opponent.",
}
_POINTS = (
    "24 points of four features: whether there are exactly one, two or three checkers, and half "
    "the number beyond three. The points are in OpenSpiel's order, but with "
    "env.encoding=mover_view they are reversed if player 1 is to move."
)
_BACKGAMMON: list[Group] = [
    ("own_points", 96, f"For the player to move, {_POINTS}"),
    ("opponent_points", 96, "The same for the opponent."),
    ("bar", 2, "Checkers on the bar divided by 2: the mover's, then the opponent's."),
    ("borne_off", 2, "Checkers borne off divided by 15, in the same order."),
    ("dice", 12, "Two one-hot dice, in the order of OpenSpiel's tensor."),
    ("second_half", 1, "Whether the first half of a double has been played."),
]
_CHESS: list[Group] = [
    (
        "own_pieces",
        6,
        "The mover's king, queens, rooks, bishops, knights and pawns, as in OpenSpiel's tensor. "
        "The last axis (ranks) is reversed if Black is to move.",
    ),
    ("opponent_pieces", 6, "The same for the opponent."),
    ("repeated", 1, "All squares if the position has occurred before."),
    ("idle", 3, "All squares after 25, 50 and 75 plies without a capture or pawn move."),
]


def describe_planes(config: OpenSpielConfig, spec: EnvSpec) -> list[dict[str, Any]]:
    """Returns the groups along a frame's first axis, with their positions `start:stop`."""
    shows_player = spec.num_players == 2 and config.encoding != "mover_view"
    groups = _groups(config, spec.frame_shape[0] - shows_player)
    if shows_player:
        groups = [*groups, ("to_play", 1, "Filled with OpenSpiel's number of the player to move.")]
    planes, start = [], 0
    for name, size, text in groups:
        planes.append({"name": name, "start": start, "stop": start + size, "description": text})
        start += size
    assert start == spec.frame_shape[0], f"the planes of {config.game} are not all described"
    return planes


def _groups(config: OpenSpielConfig, size: int) -> list[Group]:
    if config.encoding == "tensor":
        return [("tensor", size, "OpenSpiel's state.observation_tensor(player to move), reshaped.")]
    groups: dict[str, list[Group]] = {
        "go": [(name, 1, _GO[name]) for name in go.PLANES],
        "othello": [(name, 1, _OTHELLO[name]) for name in othello.PLANES],
        "backgammon": _BACKGAMMON,
        "antichess": _CHESS,
        "chess": [*_CHESS, ("castling", 4, "Left and right castling rights, the mover's first.")],
        "2048": [
            ("tiles", size - 2, "Plane 0 marks empty cells, and plane e tiles of 2^e."),
            ("newest_tile", 2, "The tile that appeared last: the first plane if 2, else the next."),
        ],
    }
    return groups[load_game(config).get_type().short_name]
