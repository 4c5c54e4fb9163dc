"""Frames become bits that lose nothing, whatever their codes and units."""

import numpy as np
import pytest

from muzero.envs.layout import FrameLayout, ObservationPart
from muzero.layouts.grid.cells import grid_channels
from muzero.layouts.grid.detection import find_grid
from muzero.layouts.grid.layout import Grid


def described(frames, layout=None, actions=None, after=None, num_actions=2):
    values = frames.reshape(len(frames), -1)
    after = values if after is None else after.reshape(values.shape)
    actions = np.zeros(len(values), int) if actions is None else actions
    channels = grid_channels(frames.shape[1:], layout)
    return find_grid(Grid, channels, values, actions, after, num_actions)


@pytest.mark.parametrize("unit", [1.0, 1e-6, 255.0])
def test_binary_planes_keep_one_bit_each_even_if_one_was_empty(unit):
    frames = np.random.default_rng(0).random((50, 3, 4, 5)) < 0.2
    seen = frames * np.array([1, 1, 0])[:, None, None]
    grid = described(unit * seen)
    assert (grid.height, grid.width, grid.num_planes, grid.num_features) == (4, 5, 3, 0)
    expected = frames.transpose(0, 2, 3, 1).reshape(50, -1)
    np.testing.assert_array_equal(grid.states(unit * frames, None), expected)


@pytest.mark.parametrize(
    ("seen", "later"), [([0, 1, 2, 5], [3, 4, 6, 8]), ([0, 2, 4, 8, 16, 32, 64], [128, 256, 512])]
)
def test_codes_that_random_play_never_showed_get_planes_of_their_own(seen, later):
    grid = described(np.random.default_rng(0).choice([0, 0, 0, *seen], (50, 1, 3, 3)))
    codes = np.array(seen + later)
    states = grid.states(np.broadcast_to(codes[:, None, None, None], (len(codes), 1, 3, 3)), None)
    assert len(np.unique(states, axis=0)) == len(codes)
    assert states.sum(1).tolist() == [0] + [9] * (len(codes) - 1)


def test_numbers_next_to_the_grid_become_features():
    parts = ObservationPart("flag", (2,), "float32"), ObservationPart("map", (3, 3), "float32")
    layout, frames = FrameLayout(parts), np.zeros((40, 11), np.float32)
    frames[::3, 0], frames[::2, 5] = 7.0, 1.0
    grid = described(frames, layout)
    assert (grid.num_planes, grid.num_features) == (1, 2)
    frames[1, 1] = 1.0  # a flag that was constant in random play
    assert grid.states(frames[:3], layout)[:, -2:].tolist() == [[1, 0], [0, 1], [0, 0]]


@pytest.mark.parametrize("order", ["rows", "columns", "options first", "options last", "none"])
def test_actions_are_matched_with_the_cells_that_they_change(order):
    index = np.arange(24 if "options" in order else 12)
    cells = {"columns": index % 3 * 4 + index // 3, "options last": index // 2}.get(
        order, index % 12
    )
    rng = np.random.default_rng(0)
    actions, after = rng.integers(len(index), size=200), np.zeros((200, 12))
    after[np.arange(200), rng.integers(12, size=200) if order == "none" else cells[actions]] = 1
    grid = described(np.zeros((200, 1, 3, 4)), None, actions, after, len(index))
    np.testing.assert_array_equal(grid.cells, 12 if order == "none" else cells)
    assert len(set(zip(grid.cells, grid.options, strict=True))) == len(index)


def test_real_valued_cells_are_rejected():
    with pytest.raises(ValueError, match="over 64 binary planes"):
        described(np.random.default_rng(0).random((50, 1, 4, 4)))
