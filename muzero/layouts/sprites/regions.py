"""Finds the connected regions of one colour in a screen, and computes coarse views of it.

SciPy labels one colour per call, which takes longer than emulating the step. This labels runs of
pixels instead, of which a flat screen has few.

Shapes: `H, W` screen size, `n` regions.
"""

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled
from muzero.layouts.sprites.table import SCREEN_UNITS, FloatArray

Pixels = npt.NDArray[np.int32]
"""`[H, W]` colours as 0xRRGGBB."""
Regions = npt.NDArray[np.void]

REGION = np.dtype(
    [
        *((name, np.float32) for name in ("x", "y", "vx", "vy", "width", "height", "lean", "area")),
        ("colour", np.int32),
        ("activity", np.int32),  # steps for which it still counts as moving
        ("missed", np.int32),  # steps since it was visible
        ("alone", np.int32),  # steps in which it moved without touching another moving region
        ("row", np.int32),  # in the latest frame, or -1
    ]
)
LARGEST_SPRITE = 64.0
"""A region with a longer side is background, which only the views show."""
MOST_REGIONS = 512
"""Bounds the time of tracking. A screen with more keeps its largest regions."""

_RUN = np.dtype(
    [(name, np.int32) for name in ("colour", "left", "right", "top", "bottom", "parent", "area")]
    + [("moment", np.float32)]
)


@compiled()
def pack_colours(screen: npt.NDArray[np.uint8]) -> Pixels:
    """Converts a contiguous screen `[H, W, 3]`."""
    values = screen.ravel()
    pixels = np.empty(len(values) // 3, np.int32)
    for index in range(len(pixels)):
        at = np.uint64(3 * index)  # unsigned, so that the loop is vectorized
        red = np.int32(values[at])
        green = np.int32(values[at + np.uint64(1)])
        pixels[index] = red << 16 | green << 8 | np.int32(values[at + np.uint64(2)])
    return pixels.reshape(screen.shape[0], screen.shape[1])


@compiled()
def find_regions(pixels: Pixels) -> Regions:
    """Returns the small regions `[n]`. One may have gaps of a pixel, as a striped sprite does."""
    runs = _joined_runs(pixels)
    for index in range(len(runs) - 1, -1, -1):  # a parent precedes its children
        run = runs[index]
        if run.parent != index:
            parent = runs[run.parent]
            parent.left = min(parent.left, run.left)
            parent.right = max(parent.right, run.right)
            parent.bottom = max(parent.bottom, run.bottom)
            parent.area += run.area
            parent.moment += run.moment

    # A gap between sprites is not an object.
    background = runs[runs["area"].argmax()].colour
    unit = SCREEN_UNITS / max(pixels.shape)
    regions = np.zeros(len(runs), REGION)
    count = 0
    for index, run in enumerate(runs):
        width = unit * (run.right - run.left)
        height = unit * (run.bottom - run.top)
        if (
            run.parent == index
            and run.colour != background
            and max(width, height) <= LARGEST_SPRITE
        ):
            region = regions[count]
            region.colour = run.colour
            region.x = unit * run.left + width / 2
            region.y = unit * run.top + height / 2
            region.width = width
            region.height = height
            region.lean = unit * run.moment / run.area - region.x
            region.area = unit * unit * run.area
            region.row = -1
            count += 1
    if count > MOST_REGIONS:
        return regions[np.argsort(-regions["area"], kind="mergesort")[:MOST_REGIONS]]
    return regions[:count]


@compiled()
def _joined_runs(pixels: Pixels) -> Regions:
    """Splits each line into runs of one colour, and joins neighbors in a union-find forest."""
    height, width = pixels.shape
    runs = np.empty(pixels.size, _RUN)
    first = np.zeros(height + 1, np.int64)
    for y in range(height):
        line = pixels[y]
        count = first[y]
        left = 0
        while left < width:
            colour = line[left]
            right = left + 1
            while right < width and line[np.uint64(right)] == colour:
                right += 1
            run = runs[count]
            run.colour = colour
            run.left = left
            run.right = right
            run.top = y
            run.bottom = y + 1
            run.parent = count
            run.area = right - left
            run.moment = run.area * (left + right) / 2
            count += 1
            left = right
        first[y + 1] = count

        for above in range(max(y - 2, 0), y + 1):
            start = first[above]
            for index in range(first[y], count):
                run = runs[index]
                while runs[start].right < run.left - 1:
                    start += 1
                for other in range(start, min(first[above + 1], index)):
                    if runs[other].left > run.right + 1:
                        break
                    if runs[other].colour == run.colour:
                        _join(runs, index, other)
    return runs[: first[height]]


@compiled(inline="always")
def _join(runs: Regions, one: int, other: int) -> None:
    """Unites two trees under the lower root, with Rem's algorithm."""
    while runs[one].parent != runs[other].parent:
        if runs[one].parent < runs[other].parent:
            one, other = other, one
        following = runs[one].parent
        runs[one].parent = runs[other].parent
        one = following


@compiled()
def coarse_view(
    pixels: Pixels, left: float, top: float, width: float, height: float, side: int
) -> FloatArray:
    """Returns the mean brightness `[side * side]` in a box of pixels; 0 outside the screen."""
    view = np.zeros((side, side), np.float32)
    sums = np.zeros(pixels.shape[1], np.int32)
    for row in range(side):
        first, last = _cell(top, height / side, row)
        sums[:] = 0
        for y in range(max(first, 0), min(last, len(pixels))):
            line = pixels[y]
            for x in range(len(line)):
                sums[x] += 2 * (line[x] >> 16) + 5 * (line[x] >> 8 & 255) + (line[x] & 255)
        for column in range(side):
            start, end = _cell(left, width / side, column)
            total = sums[max(start, 0) : max(end, 0)].sum()
            view[row, column] = total / (8 * 255 * (last - first) * (end - start))
    return view.ravel()


@compiled(inline="always")
def _cell(origin: float, size: float, index: int) -> tuple[int, int]:
    """Returns the range of a cell's pixels along one axis, which is never empty."""
    start = int(np.floor(origin + index * size))
    return start, max(int(np.floor(origin + (index + 1) * size)), start + 1)
