"""The frame that a screen becomes.

A frame is a float32 vector: `NUM_ROWS` sprites, the scroll, the previous action and two views.
Lengths are in units of which the longer side of a screen has `SCREEN_UNITS`.

Kernels include these constants. Naming `mcts.jit` here makes their cache depend on this file.
"""

from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

FloatArray = npt.NDArray[np.float32]
Screens = npt.NDArray[np.uint8]
"""`[K, H, W, 3]`, oldest first."""

SCREEN_UNITS = 210.0
"""With it, a unit is one pixel of an Atari screen."""
NUM_ROWS = 20
"""The first row is the avatar, or else the centre of the screen. The nearest sprites follow."""
COLUMNS = (
    *("x", "y", "velocity_x", "velocity_y", "width", "height", "lean", "fill"),
    *("is_active", "is_visible", "is_present", "colour", "source"),
)
X, Y, VX, VY, WIDTH, HEIGHT, LEAN, FILL, ACTIVE, VISIBLE, PRESENT, COLOUR, SOURCE = range(13)
"""`LEAN` is how far the centroid lies to the right of the centre, which shows where a sprite faces.
`FILL` is the fraction of its box that it covers. An active sprite has recently moved or appeared.
`SOURCE` is its row in the previous frame, or -1.
"""
NUM_COLUMNS = len(COLUMNS)
NUM_COLOURS = 509
"""Colours are hashed to this many codes, so a new level needs no new description."""
NEAR_SIDE = 9
NEAR_CELL = 5.0
"""The view around the avatar has that many cells of this size along each side."""
SCREEN_SIDE = 12
"""Cells along each side of the view of the whole screen."""
PART_SIZES = (NUM_ROWS * NUM_COLUMNS, 2, 1, NEAR_SIDE**2, SCREEN_SIDE**2)
FRAME_SIZE = sum(PART_SIZES)
_ENDS = np.cumsum(PART_SIZES).tolist()


class Parts[ArrayT: Any](NamedTuple):
    """The parts of `B` frames."""

    rows: ArrayT
    """`[B, NUM_ROWS, NUM_COLUMNS]`."""
    scroll: ArrayT
    """`[B, 2]` the velocity of the scenery."""
    previous_action: ArrayT
    """`[B, 1]` one more than its number, and 0 at the start of an episode."""
    near: ArrayT
    """`[B, NEAR_SIDE ** 2]` mean brightness, from 0 to 1."""
    screen: ArrayT
    """`[B, SCREEN_SIDE ** 2]` likewise."""


def as_screens(frame: npt.NDArray[Any]) -> Screens:
    """Converts an adapter's frame: Atari's screens, or an image `[1 or 3, H, W]`."""
    if frame.ndim == 3:
        frame = np.stack(list(np.broadcast_to(frame, (3, *frame.shape[1:]))), -1)[None]
    return np.ascontiguousarray(frame)


def split_frames[ArrayT: Any](frames: ArrayT) -> Parts[ArrayT]:
    """Returns views of the parts of an array or a tensor `[B, FRAME_SIZE]`."""
    rows, *others = (frames[:, end - n : end] for n, end in zip(PART_SIZES, _ENDS, strict=True))
    return Parts(rows.reshape(-1, NUM_ROWS, NUM_COLUMNS), *others)
