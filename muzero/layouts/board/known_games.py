"""The boards of the OpenSpiel games whose tensors do not show which squares are neighbors."""

from typing import Any

import numpy as np

from muzero.envs.symmetry import IndexArray
from muzero.layouts.board.action_layouts import ActionLayout


def known_board(game: Any) -> tuple[list[IndexArray] | None, ActionLayout | None]:
    """Returns the tensor's flat indices as `[channels, H, W]` in a list, and the action layout.

    Each is None if it can be derived. The list is empty for a board that is not a grid.
    """
    name, parameters = game.get_type().short_name, game.get_parameters()
    if name == "banqi":
        return [np.arange(16 * 32).reshape(16, 4, 8)], None
    if name == "chinese_checkers":  # its star of 121 cells would pass for 11x11 squares
        return [], None
    if name == "dots_and_boxes":
        return _dots_and_boxes(parameters["num_rows"], parameters["num_cols"])
    if name == "nine_mens_morris":
        return None, _morris(game)
    if name == "ultimate_tic_tac_toe":
        return _ultimate_tic_tac_toe()
    return None, None


def _dots_and_boxes(rows: int, columns: int) -> tuple[list[IndexArray], ActionLayout]:
    """A square is a dot, with the edges to its right and below it, and the box between them."""
    tensor = np.arange(9 * (rows + 1) * (columns + 1)).reshape(3, rows + 1, columns + 1, 3)
    dots = np.arange((rows + 1) * (columns + 1)).reshape(rows + 1, columns + 1)
    squares = np.concatenate([dots[:, :-1].ravel(), dots[:-1].ravel()])
    is_vertical = (np.arange(len(squares)) >= dots[:, :-1].size).astype(np.int64)
    layout = ActionLayout(np.stack([squares[:, None]] * 2), is_vertical, "an edge of a dot")
    return [tensor.transpose(0, 3, 1, 2).reshape(9, *dots.shape)], layout


def _morris(game: Any) -> ActionLayout:
    """Actions are 24 points, then pairs of them. A mill forms at the second point of a pair."""
    tensor = np.reshape(game.new_initial_state().observation_tensor(), (5, 7 * 7))
    points = np.flatnonzero(tensor[2])  # the plane of empty points
    origins = np.concatenate([points, np.repeat(points, len(points))])
    targets = np.tile(points, 1 + len(points))
    steps = (origins // 7 - targets // 7) * 2 * 7 + origins % 7 - targets % 7
    steps[: len(points)] = steps.max() + 1
    return ActionLayout(np.stack([targets[:, None]] * 2), steps, "a point, and any move to it")


def _ultimate_tic_tac_toe() -> tuple[list[IndexArray], ActionLayout]:
    """The tensor has three planes of nine local boards, the player, and the board to play on."""
    local = np.arange(81).reshape(3, 3, 3, 3).transpose(0, 2, 1, 3).reshape(9, 9)
    must_choose = np.full_like(local, 253)
    channels = np.stack([local, 81 + local, 162 + local, 244 + local // 9, must_choose])
    cells = np.argsort(local.ravel()).reshape(9, 9).T
    # Action k marks cell k of the current board, or else chooses board k, here at its center.
    squares = np.column_stack([cells, cells[4]])
    return [channels], ActionLayout(
        np.stack([squares] * 2),
        np.zeros(9, np.int64),
        "a cell of the current board, or a board",
        conditions=np.array([3] * 9 + [4]),
    )
