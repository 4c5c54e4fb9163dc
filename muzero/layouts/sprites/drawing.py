"""Draws a table of sprites on its screen, to show where perception fails.

Shapes: `H, W` screen size, `S` numbers of a frame, `T` steps.
"""

import numpy as np
import numpy.typing as npt

from muzero.layouts.sprites import table
from muzero.layouts.sprites.table import SCREEN_UNITS, FloatArray, split_frames

Image = npt.NDArray[np.uint8]

AVATAR = (255, 0, 255)
MOVING = (0, 255, 255)
RESTING = (140, 140, 140)
PATH = (255, 255, 0)
LEGEND = (
    "Boxes: the avatar (magenta), moving sprites (cyan) and those at rest (gray). Yellow dots: "
    "where a model of their motion expects them in the next steps."
)


def draw_sprites(screen: Image, frame: FloatArray) -> Image:
    """Returns a screen `[H, W, 3]` with a box around each row of its frame `[S]`."""
    zoom = max(int(SCREEN_UNITS) // max(screen.shape[:2]), 1)
    image = screen.repeat(zoom, 0).repeat(zoom, 1)
    (rows,) = split_frames(frame[None]).rows
    for index in np.flatnonzero(rows[:, table.PRESENT])[::-1]:
        row = rows[index]
        half = row[[table.WIDTH, table.HEIGHT]] / 2 + 0.5
        left, top = _pixel(image, row[:2] - half)
        right, bottom = _pixel(image, row[:2] + half)
        colour = AVATAR if index == 0 else MOVING if row[table.ACTIVE] else RESTING
        image[[top, bottom], left : right + 1] = colour
        image[top : bottom + 1, [left, right]] = colour
    return image


def draw_paths(image: Image, frames: FloatArray) -> Image:
    """Returns `image` with a dot for each moving sprite in predicted frames `[T, S]`."""
    image = image.copy()
    rows = split_frames(frames).rows
    for row in rows[rows[..., table.PRESENT] * rows[..., table.ACTIVE] > 0.0]:
        x, y = _pixel(image, row[:2])
        image[y : y + 2, x : x + 2] = PATH
    return image


def _pixel(image: Image, point: FloatArray) -> list[int]:
    height, width, _ = image.shape
    scaled = point * max(height, width) / SCREEN_UNITS
    return [int(each) for each in scaled.clip(0, [width - 1, height - 1])]
