"""Known symmetries of OpenSpiel games. A test verifies each by playing transformed games.

Each game is listed with the symmetries of its rules. Only those that also preserve the initial
position are used: four of the square's eight for othello, and two for amazons.
"""

from collections.abc import Callable
from typing import Any

import numpy as np
import pyspiel

from muzero.envs.symmetry import (
    Symmetries,
    dihedral,
    edges_of_boxes,
    half_turn,
    hexagon,
    mirror_columns,
    mirrored_steps,
    triangle,
)

Shape = tuple[int, ...]
Parameters = dict[str, Any]


def board_shape(game: pyspiel.Game) -> Shape:
    """Returns the shape that matches the memory layout of the game's observation tensor.

    OpenSpiel's hex is stored in row-major order but declares `[channels, columns, rows]`.
    """
    shape = tuple(game.observation_tensor_shape())
    if game.get_type().short_name == "hex":
        parameters = game.get_parameters()
        return (shape[0], parameters["num_rows"], parameters["num_cols"])
    return shape


def symmetries(game: pyspiel.Game, shape: Shape) -> Symmetries | None:
    """Returns the known symmetries of `game`, if `shape` is its `[channels, height, width]` board.

    Returns None for other shapes and for games without known symmetries. The symmetries apply to
    frames: the tensor followed by the plane of the player to move, which does not change.
    """
    name, parameters = game.get_type().short_name, game.get_parameters()
    if name not in _RULES or len(shape) != 3 or not _is_board(name, parameters, game, shape):
        return None
    found = _RULES[name](parameters, shape, game.num_distinct_actions())
    state = game.new_initial_state()
    tensor = np.array(state.observation_tensor(state.current_player())).reshape(shape)
    frame = np.concatenate([tensor, np.zeros((1, *shape[1:]))])  # add the player's plane
    legal = state.legal_actions()
    kept = [
        number
        for number in range(len(found))
        if np.array_equal(found.turn(frame, number), frame)
        and sorted(found.actions[number, legal].tolist()) == legal
    ]
    return found.subset(kept) if len(kept) > 1 else None


def _is_board(name: str, parameters: Parameters, game: pyspiel.Game, shape: Shape) -> bool:
    if name == "gomoku":  # its tensor is flat unless `env.frame_shape` is set
        return parameters["dims"] == 2 and shape[1:] == (parameters["size"],) * 2
    if name == "dots_and_boxes":
        # Each dot has three elements with three states each; it does not matter how the last two
        # axes are split.
        num_dots = (parameters["num_rows"] + 1) * (parameters["num_cols"] + 1)
        return shape[0] == 3 and shape[1] * shape[2] == 3 * num_dots
    return shape == board_shape(game)


def _square_cells(parameters: Parameters, shape: Shape, num_actions: int) -> Symmetries:
    """For games where all sides are equivalent and actions are cells, plus an optional pass."""
    return dihedral(shape[1], shape[2], num_actions)


def _hex(parameters: Parameters, shape: Shape, num_actions: int) -> Symmetries:
    """Returns the 180-degree rotation.

    Reflections swap the players' goals, and no other transform preserves a cell's six neighbors.
    """
    turned = half_turn(shape[1], shape[2], num_actions)
    if parameters["plain_obs_tensor"]:
        return turned
    # The planes show which edge a stone is connected to: white to the west (1) or east (2), black
    # to the south (6) or north (7). The last plane is the player to move.
    channels = [list(range(10)), [0, 2, 1, 3, 4, 5, 7, 6, 8, 9]]
    return Symmetries(turned.cells, turned.actions, np.array(channels))


def _breakthrough(parameters: Parameters, shape: Shape, num_actions: int) -> Symmetries:
    """Mirrors the directions down-left, down, down-right and the same up; each may capture."""
    return mirrored_steps(shape[1], shape[2], directions=(2, 1, 0, 5, 4, 3), kinds=2)


_RULES: dict[str, Callable[[Parameters, Shape, int], Symmetries]] = {
    "amazons": _square_cells,
    "breakthrough": _breakthrough,
    "connect_four": lambda _, shape, __: mirror_columns(shape[1], shape[2]),
    "dots_and_boxes": lambda given, *_: edges_of_boxes(given["num_rows"], given["num_cols"]),
    "go": _square_cells,
    "gomoku": _square_cells,
    "havannah": lambda given, _, num_actions: hexagon(given["board_size"], num_actions),
    "hex": _hex,
    "mnk": _square_cells,
    "othello": _square_cells,
    "tic_tac_toe": _square_cells,
    "y": lambda _, shape, num_actions: triangle(shape[1], num_actions),
}
