"""Finds the tiles of a grid whose frames are images, in which each cell shows one of a few tiles.

Each cell gets the code of its nearest tile, as in the tokenizer of Dedieu et al. (2025), and a flag
if it differs from all of them. The grid's bits read those two channels instead of the pixels.

Shapes: `T` frames, `V` numbers in a frame, `N = H W` cells, `K` tiles, `C` channels, `s` side of a
tile, `D = C s s`.
"""

from __future__ import annotations

from math import gcd, prod
from typing import TYPE_CHECKING

import numpy as np
import numpy.typing as npt

from muzero.envs.base import EnvSpec
from muzero.envs.layout import MAX_SIDE, FrameLayout
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.random_play import NUM_MOVES
from muzero.layouts.grid.cells import FloatArray, action_layout, code_intervals

if TYPE_CHECKING:
    from muzero.layouts.grid.layout import TiledGrid

Numbers = npt.NDArray[np.number]

MAX_TILES, MAX_IMAGE_SIDE = 32, 256
IMAGE_BYTES = 10**8
"""Limits the images that random play keeps."""
TOLERANCE = 1e-4
"""Squared distance from which a tile is new, relative to the largest squared norm of the known."""


def tile_sides(frame_shape: tuple[int, ...], layout: FrameLayout | None) -> list[int]:
    """Returns the sides that the square tiles of a frame could have, from the largest."""
    if len(frame_shape) != 3 or (layout is not None and len(layout.parts) > 1):
        return []
    shorter, longer = sorted(frame_shape[1:])
    if not MAX_SIDE < longer <= MAX_IMAGE_SIDE:
        return []
    sides = range(shorter // 2, -(-longer // MAX_SIDE) - 1, -1)
    return [side for side in sides if gcd(shorter, longer) % side == 0]


def num_image_steps(spec: EnvSpec, values: Numbers) -> int:
    """Returns how many steps to keep; 0 if the images `[T, V]` have over `MAX_TILES` tiles."""
    shape = spec.frame_shape
    found = (_different_tiles(shape, x, [*values], MAX_TILES) for x in tile_sides(shape, None))
    if len(values) and all(tiles is None for tiles in found):
        return 0
    return min(NUM_MOVES, IMAGE_BYTES // (2 * prod(shape) * spec.frame_dtype.itemsize))


def find_tiled_grid(
    kind: type[TiledGrid],
    shape: tuple[int, ...],
    before: Numbers,
    action: IndexArray,
    after: Numbers,
    num_actions: int,
) -> TiledGrid:
    """Describes a task from the pixels `[T, V]` of its images before and after `T` actions.

    Of the tile sizes with the fewest different tiles, it takes the largest: parts of a tile, and
    blocks of several, usually differ in more ways.

    Raises:
        ValueError: The images are not made of tiles. The message is a clause that says why.
    """
    tiles, most = None, MAX_TILES
    for side in tile_sides(shape, None):
        if (found := _different_tiles(shape, side, [*before, *after], most)) is not None:
            tiles, most = found, len(found) - 1
    if tiles is None:
        raise ValueError(f"its images are not made of at most {MAX_TILES} different square tiles")
    if np.array_equal(before, after):
        raise ValueError("random moves do not change its image")
    height, width = (size // tiles.shape[2] for size in shape[1:])
    first, second = (nearest_tiles(each, tiles, height)[0] for each in (before, after))
    levels = np.arange(len(tiles), dtype=np.float32)
    bounds = [*code_intervals(levels[first], levels), (0.5, np.inf)]
    is_flag = np.arange(len(bounds)) == len(bounds) - 1
    changed = (first != second).reshape(-1, height, width)
    cells, options = action_layout(changed, action, num_actions)
    return kind(
        height=height,
        width=width,
        num_planes=len(bounds),
        entries=(np.arange(height * width)[:, None] + height * width * is_flag).ravel(),
        intervals=np.array(bounds * (height * width), np.float32).T.copy(),
        cells=cells,
        options=options,
        tiles=tiles,
    )


def as_patches(values: Numbers, num_channels: int, height: int, side: int) -> Numbers:
    """Splits images `[T, V]` with `height` rows of cells into `[T, N, D]`."""
    images = values.reshape(len(values), num_channels, height, side, -1, side)
    return images.transpose(0, 2, 4, 1, 3, 5).reshape(len(values), -1, num_channels * side * side)


def as_bytes(patches: Numbers) -> list[list[bytes]]:
    """Converts patches `[T, N, D]` to values that can be hashed."""
    return list(np.ascontiguousarray(patches).view(f"V{patches[0, 0].nbytes}")[..., 0].tolist())


def _different_tiles(
    shape: tuple[int, ...], side: int, frames: list[Numbers], most: int
) -> Numbers | None:
    """Returns the tiles `[K, C, s, s]` of frames `[V]`; None if there are more than `most`."""
    seen: set[bytes] = set()
    for frame in frames:
        seen.update(*as_bytes(as_patches(frame[None], shape[0], shape[1] // side, side)))
        if len(seen) > most:
            return None
    tiles = np.frombuffer(b"".join(sorted(seen)), frames[0].dtype)
    return tiles.reshape(len(seen), shape[0], side, side).copy()


def as_codebook(tiles: Numbers) -> FloatArray:
    """Flattens tiles to `[K, D]`."""
    return tiles.reshape(len(tiles), -1).astype(np.float32)


def nearest_tiles(values: Numbers, tiles: Numbers, height: int) -> tuple[IndexArray, FloatArray]:
    """Returns each cell's nearest tile `[T, N]`, and the squared distance from it."""
    _, num_channels, side, _ = tiles.shape
    patches = as_patches(values, num_channels, height, side).astype(np.float32)
    codebook = as_codebook(tiles)
    distances = np.square(codebook).sum(1) - 2.0 * (patches @ codebook.T)
    return distances.argmin(2), distances.min(2) + np.einsum("tnd,tnd->tn", patches, patches)
