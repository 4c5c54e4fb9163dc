"""The geometry of a board, and conversions between images and lists of its `N = H W` squares."""

from collections.abc import Sequence

from torch import Tensor

DIRECTIONS = ((0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, -1), (1, -1), (-1, 1))
"""Row and column steps. Opposite ones are adjacent, and the diagonal ones come last."""


def ray_from(square: int, direction: tuple[int, int], height: int, width: int) -> list[int]:
    """Returns the squares after `square` in a direction, up to the edge of the board."""
    (row, column), ray = divmod(square, width), []
    while (
        0 <= (row := row + direction[0]) < height and 0 <= (column := column + direction[1]) < width
    ):
        ray.append(row * width + column)
    return ray


def to_squares(image: Tensor) -> Tensor:
    """Reshapes `[B, channels, H, W]` to `[B, N, channels]`."""
    return image.permute(0, 2, 3, 1).flatten(1, 2)


def to_image(squares: Tensor, board: Sequence[int]) -> Tensor:
    """Reshapes `[B, N, channels]` to channels-last `[B, channels, H, W]`, given `(H, W)`."""
    return squares.unflatten(1, tuple(board)).permute(0, 3, 1, 2)
