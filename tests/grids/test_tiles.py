"""Reading images as grids of tiles."""

import numpy as np
import pytest
import torch

from muzero.layouts.grid.layers import TileCodes
from muzero.layouts.grid.layout import TiledGrid
from muzero.layouts.grid.tiles import find_tiled_grid, tile_sides
from muzero.layouts.plain import from_plain, to_plain
from tests.grids.games import draw

RNG = np.random.default_rng(0)
CODES = RNG.choice(4, size=(41, 5, 6), p=[0.1, 0.7, 0.1, 0.1])
SPRITES = {
    "textured": RNG.integers(256, size=(5, 8, 8, 3), dtype=np.uint8),
    "plain, gray": np.arange(0, 250, 50, dtype=np.uint8).repeat(64).reshape(5, 8, 8, 1),
    "real": RNG.random((5, 7, 7, 3), np.float32),
}


def images(codes, sprites):
    return np.stack([draw(each, sprites).transpose(2, 0, 1) for each in codes])


def find(frames):
    values = frames.reshape(len(frames), -1)
    return find_tiled_grid(
        TiledGrid, frames.shape[1:], values[:-1], np.zeros(40, int), values[1:], 4
    )


def planes(grid, frames):
    return grid.states(frames, None).reshape(len(frames), 5, 6, -1)


@pytest.mark.parametrize("sprites", SPRITES.values(), ids=SPRITES)
def test_each_tile_except_the_most_common_gets_a_plane(sprites):
    frames = images(CODES, sprites)
    grid = TiledGrid(**from_plain(to_plain(find(frames))))
    assert (grid.height, grid.width, grid.num_planes, grid.num_features) == (5, 6, 4, 0)
    found = {plane.tobytes() for plane in np.moveaxis(planes(grid, frames), 3, 0)}
    assert found == {(code == CODES).tobytes() for code in (0, 2, 3, 4)}  # no tile is new


@pytest.mark.parametrize("sprites", SPRITES.values(), ids=SPRITES)
def test_new_tile_is_flagged_and_counts_as_the_nearest(sprites):
    grid, sprites = find(images(CODES, sprites)), sprites.copy()
    sprites[4] = sprites[2]
    sprites[4, :2] = sprites[3, :2]
    known, frames = images(CODES, sprites), images(np.where(CODES == 2, 4, CODES), sprites)
    found = planes(grid, frames)
    np.testing.assert_array_equal(found[..., :-1], planes(grid, known)[..., :-1])
    np.testing.assert_array_equal(found[..., -1], CODES == 2)
    with torch.autocast("cpu", torch.bfloat16):  # which must not change the codes
        numbers = TileCodes(grid)(torch.from_numpy(frames)).numpy()[:, grid.entries]
    bits = (numbers > grid.intervals[0]) & (numbers <= grid.intervals[1])
    np.testing.assert_array_equal(bits, found.reshape(len(frames), -1))


def test_image_that_never_changes_is_rejected():
    with pytest.raises(ValueError, match="do not change its image"):
        find(images(CODES[:1].repeat(41, 0), SPRITES["textured"]))


@pytest.mark.parametrize(
    ("shape", "sides"),
    [
        ((3, 56, 56), [28, 14, 8, 7, 4, 2]),
        ((3, 210, 160), [10]),
        ((3, 32, 32), []),  # its pixels are the cells
        ((1, 260, 260), []),
        ((64,), []),
    ],
)
def test_tiles_divide_the_image_into_2_to_32_cells_along_each_side(shape, sides):
    assert tile_sides(shape, None) == sides
