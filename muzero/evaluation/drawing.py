"""Renders boards and policies as images, using only NumPy.

A panel shows one board. Pieces are discs, lighter for the second player, and piece types are not
distinguished. A policy panel shades the destination cell of each move. Shapes: `H` and `W` pixels,
`A` actions, `N` cells.
"""

from collections.abc import Sequence

import numpy as np
import numpy.typing as npt

from muzero.envs.display import Board

Image = npt.NDArray[np.uint8]
FloatArray = npt.NDArray[np.floating]

CELL = 24
"""Side length of a cell in pixels."""
STRIP = CELL // 4
"""Height of the bar below a panel that shows the probability of cell-less moves, such as a pass."""
MARGIN = CELL // 2
"""Pixels around and between panels."""

_PAPER, _LINE = (255, 255, 255), (150, 150, 150)
_PIECES = {
    0: (40, 40, 40),
    1: (235, 150, 60),
    None: (150, 150, 150),
}  # player 0, player 1, neutral
_SHADE = (20, 90, 200)  # colour for probability 1
_BEST = (200, 30, 30)  # outline of the most likely cell


def shares(
    policy: FloatArray, targets: Sequence[int | None], num_cells: int
) -> tuple[npt.NDArray[np.float64], float]:
    """Return the probability of each cell `[N]`, and the total of the moves without a cell.

    Args:
        policy: `[A]` action probabilities.
        targets: `[A]` destination cell of each action, or None if it has none.
        num_cells: Number of cells, `N`.
    """
    cells, rest = np.zeros(num_cells), 0.0
    for probability, cell in zip(policy.tolist(), targets, strict=True):
        if cell is None:
            rest += probability
        else:
            cells[cell] += probability
    return cells, rest


def draw_board(board: Board) -> Image:
    """Render a position as an image `[H, W, 3]`. The board must have cells."""
    image = _canvas(board)
    for number in range(board.rows * board.columns):
        square = _square(image, board, number)
        _outline(square, _LINE, 1)
        _draw_piece(square, board, number, radius=0.4)
    return image


def draw_policy(board: Board, cells: FloatArray, rest: float) -> Image:
    """Render a policy as an image `[H, W, 3]`.

    Cells are shaded by the square root of their probability `cells` `[N]`, with the most likely one
    outlined and small pieces on top. `rest`, the probability of moves without a cell, fills the bar
    below the board.
    """
    image = _canvas(board)
    for number, probability in enumerate(cells.tolist()):
        square = _square(image, board, number)
        square[:] = _shade(probability)
        _outline(square, _LINE, 1)
        _draw_piece(square, board, number, radius=0.2)
    if cells.max() > rest:
        _outline(_square(image, board, int(cells.argmax())), _BEST, 3)
    filled = round(min(max(rest, 0.0), 1.0) * image.shape[1])
    image[-STRIP:, :filled] = _SHADE
    return image


def arrange(rows: Sequence[Sequence[Image]]) -> Image:
    """Arrange equally sized panels in a grid with margins, `[H, W, 3]`."""
    height, width, _ = rows[0][0].shape
    table = np.full(
        (
            MARGIN + len(rows) * (height + MARGIN),
            MARGIN + len(rows[0]) * (width + MARGIN),
            3,
        ),
        _PAPER,
        np.uint8,
    )
    for i, row in enumerate(rows):
        for j, panel in enumerate(row):
            top, left = MARGIN + i * (height + MARGIN), MARGIN + j * (width + MARGIN)
            table[top : top + height, left : left + width] = panel
    return table


def _canvas(board: Board) -> Image:
    if not board.cells:
        raise ValueError("a board that is only text cannot be drawn as cells")
    slant = (board.rows - 1) * CELL // 2 if board.style == "hex" else 0
    shape = (board.rows * CELL + STRIP, board.columns * CELL + slant, 3)
    return np.full(shape, _PAPER, np.uint8)


def _square(image: Image, board: Board, number: int) -> Image:
    """Return a view of a cell's pixels. On a Hex board, each row is shifted to the right."""
    row, column = divmod(number, board.columns)
    left = column * CELL + (row * CELL // 2 if board.style == "hex" else 0)
    return image[row * CELL : (row + 1) * CELL, left : left + CELL]


def _outline(square: Image, colour: tuple[int, int, int], width: int) -> None:
    square[:width] = square[-width:] = colour
    square[:, :width] = square[:, -width:] = colour


def _draw_piece(square: Image, board: Board, number: int, radius: float) -> None:
    cell = board.cells[number]
    if cell is None:
        return
    y, x = np.mgrid[:CELL, :CELL] - (CELL - 1) / 2
    distance = np.hypot(y, x)
    square[distance <= radius * CELL] = _PIECES[None]  # outline
    square[distance <= radius * CELL - 1] = _PIECES[cell.player]


def _shade(probability: float) -> npt.NDArray[np.uint8]:
    weight = np.sqrt(min(max(probability, 0.0), 1.0))  # keeps small probabilities visible
    paper, shade = np.asarray(_PAPER, np.float64), np.asarray(_SHADE, np.float64)
    return np.rint(paper + weight * (shade - paper)).astype(np.uint8)
