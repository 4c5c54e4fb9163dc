"""Finds the planes of a grid in random moves.

Shapes: `T` frames, `V` numbers in a frame, `C` channels, `H, W` grid size.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from muzero.config.environments import GymConfig
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.description import MOST_SURPRISES
from muzero.envs.task.detection import NO_STEPS, Sample
from muzero.layouts.base import Match
from muzero.layouts.grid.cells import FloatArray, action_layout, code_intervals, grid_channels
from muzero.layouts.grid.declared import Bounds, covering, declared_bounds
from muzero.layouts.grid.folding import best_folding, foldings
from muzero.layouts.grid.surprises import surprise_rate
from muzero.layouts.grid.tiles import find_tiled_grid, tile_sides

if TYPE_CHECKING:
    from muzero.layouts.grid.layout import Grid, TiledGrid

MAX_PLANES = 64
MAX_FEATURES = 512
MAX_CODE = 24
"""Channels with larger or irregular codes get one plane for each code that random play showed."""
SPARE_CODES = 3
"""Least number of planes for codes above those that random play showed."""
NUM_QUANTILES = 8
"""Intervals of a number next to the grid, if it takes more than twice as many values."""


def detect(sample: Sample, plain: type[Grid], tiled: type[TiledGrid]) -> Match | str:
    """Describes a grid of cells or of tiles, or returns why the task has none."""
    spec = sample.spec
    before, action, after = sample.steps
    if len(action) == 0:
        return NO_STEPS
    channels = grid_channels(spec.frame_shape, spec.layout)
    if ways := foldings(sample.config.env, spec):
        channels = best_folding(ways, before != after)
        if channels is None:
            return "its vector is no grid in which moves change neighboring cells"
    env = sample.config.env
    bounds = declared_bounds(env) if channels is not None and isinstance(env, GymConfig) else None
    try:
        if channels is None:
            grid: Grid = find_tiled_grid(
                tiled, spec.frame_shape, before, action, after, spec.num_actions
            )
        else:
            grid = find_grid(plain, channels, before, action, after, spec.num_actions, bounds)
    except ValueError as error:
        return str(error)

    rate = surprise_rate(grid, grid.bits(before), action, grid.bits(after))
    is_doubtful = not grid.acts_on_cells  # the rows of a table can look like that
    if isinstance(grid, tiled):
        # Any image of very few colours has few tiles of the smallest size, which explain nothing.
        is_smallest = grid.tiles.shape[2] == tile_sides(spec.frame_shape, spec.layout)[-1]
        is_doubtful = is_smallest and rate > MOST_SURPRISES
    return Match(grid, {"surprise_rate": rate}, is_doubtful)


def find_grid(
    kind: type[Grid],
    channels: IndexArray,
    before: npt.NDArray[np.number],
    action: IndexArray,
    after: npt.NDArray[np.number],
    num_actions: int,
    declared: Bounds | None = None,
) -> Grid:
    """Describes a task from the numbers of its frames `[T, V]` before and after `T` actions.

    Raises:
        ValueError: The frames need too many bits. The message is a clause that says why.
    """
    values = np.concatenate([before, after]).astype(np.float32)
    _, height, width = channels.shape
    channels = channels.reshape(len(channels), -1)
    everywhere = np.unique(values[:, channels])
    seen = [np.unique(values[:, index]) for index in channels]
    codes = [_codes(each, everywhere) for each in seen]
    planes = _bits(values, list(channels), codes, declared, MAX_PLANES)
    if len(planes) > MAX_PLANES:
        raise ValueError(f"its cells take values that need over {MAX_PLANES} binary planes")
    others: list[Any] = list(np.setdiff1d(np.arange(values.shape[1]), channels))
    levels = [_levels(values[:, index]) for index in others]
    features = _bits(values, others, levels, declared, MAX_FEATURES)
    if len(features) > MAX_FEATURES:
        raise ValueError(f"the numbers next to its grid need over {MAX_FEATURES} binary features")
    entries = np.stack([index for index, _ in planes], 1).ravel()
    bounds = [each for _, each in planes] * (height * width) + [each for _, each in features]
    changed = (before != after)[:, channels].any(1).reshape(-1, height, width)
    cells, options = action_layout(changed, action, num_actions)
    return kind(
        height=height,
        width=width,
        num_planes=len(planes),
        entries=np.append(entries, [index for index, _ in features]).astype(np.int64),
        intervals=np.array(bounds, np.float32).T.copy(),
        cells=cells,
        options=options,
    )


def _bits(
    values: FloatArray,
    groups: list[IndexArray],
    levels: list[FloatArray],
    declared: Bounds | None,
    most: int,
) -> list[tuple[IndexArray, tuple[float, float]]]:
    """Returns the numbers and the interval of each bit, for groups of numbers with these levels."""
    if declared is not None:
        allowed = [declared.levels(index, np.unique(values[:, index])) for index in groups]
        levels = covering(levels, allowed, most)
    return [
        (index, bounds)
        for index, own in zip(groups, levels, strict=True)
        for bounds in code_intervals(values[:, index], own)
    ]


def _codes(seen: FloatArray, everywhere: FloatArray) -> FloatArray:
    """Adds the codes that better play may show to those `seen` in one channel of the grid."""
    if len(everywhere) == 2:  # binary planes, of which a rare object's may have been empty
        return everywhere
    if len(seen) == 1:
        return _levels(seen)
    unit = float(np.diff(seen).min())
    if len(seen) == 2:  # a binary plane among others, or the first codes of a rare object
        return np.append(seen, seen[1] + unit)
    codes = (seen - seen[0]) / unit
    if codes[-1] <= MAX_CODE and np.abs(codes - np.rint(codes)).max() < 0.01:
        highest = round(float(codes[-1]))
        return seen[0] + unit * np.arange(highest + max(highest // 2, SPARE_CODES) + 1)
    return np.append(seen, seen[-1] + (seen[-1] - seen[0]) * (2.0 ** np.arange(1, 5) - 1.0))


def _levels(numbers: FloatArray) -> FloatArray:
    """Returns at least two values that represent one number of the frames."""
    seen = np.unique(numbers)
    if len(seen) > 2 * NUM_QUANTILES:
        seen = np.unique(np.quantile(seen, np.linspace(0.0, 1.0, NUM_QUANTILES)))
    # A constant may be a flag that random play never set.
    return seen if len(seen) > 1 else seen[0] + np.array([0.0, 1e-3 * max(abs(seen[0]), 1e-3)])
