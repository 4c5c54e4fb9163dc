"""The description of a single-player task on a grid, as binary planes and binary features.

Each channel of the grid, and each number next to it, is divided into intervals with one bit each.
The most common interval has no bit, so that an object that appears is one bit that turns on.

Shapes: `T` frames, `V` numbers in a frame, `N = H W` cells, `P` planes, `G` features, `A` actions.
A state is `[N P + G]`: the planes of each cell in turn, and then the features.
"""

from dataclasses import dataclass
from math import prod

import numpy as np
import numpy.typing as npt

from muzero.envs.layout import FrameLayout, frame_values
from muzero.envs.symmetry import IndexArray

FloatArray = npt.NDArray[np.floating]

MAX_SIDE, MAX_PLANES, MAX_FEATURES = 32, 64, 512
MAX_CODE = 24
"""Channels with larger or irregular codes get one plane for each code that random play showed."""
SPARE_CODES = 3
"""Least number of planes for codes above those that random play showed."""
NUM_QUANTILES = 8
"""Intervals of a number next to the grid, if it takes more than twice as many values."""
MAX_OPTIONS = 16
"""Most actions per cell."""
LOCAL_EFFECT = 0.2
"""Actions are played on cells if they change theirs more often than others, by this fraction."""


@dataclass(frozen=True, slots=True, eq=False, kw_only=True)
class Grid:
    """How to read a frame as bits, and which cell each action is played on."""

    height: int
    width: int
    num_planes: int
    entries: IndexArray
    """`[N P + G]` the number in the frame that each bit reads."""
    intervals: FloatArray
    """`[2, N P + G]` a bit is 1 if its number is above the first bound, but not the second."""
    cells: IndexArray
    """`[A]` the cell of each action, or `N` if it has none."""
    options: IndexArray
    """`[A]` what an action does. Actions that differ only in their cell share an option."""

    @property
    def size(self) -> int:
        """The number of bits in a state."""
        return len(self.entries)

    @property
    def num_features(self) -> int:
        """The number of bits that belong to no cell."""
        return self.size - self.height * self.width * self.num_planes

    @property
    def acts_on_cells(self) -> bool:
        """Whether any action is played on a cell."""
        return bool((self.cells < self.height * self.width).any())

    @property
    def summary(self) -> str:
        """Describes the grid for the log."""
        features = f" and {self.num_features} features" if self.num_features else ""
        actions = ", whose actions are played on cells" if self.acts_on_cells else ""
        return f"a {self.height}x{self.width} grid of {self.num_planes} planes{features}{actions}"

    def states(
        self, frames: npt.NDArray[np.number], layout: FrameLayout | None
    ) -> npt.NDArray[np.bool_]:
        """Converts `T` frames to states."""
        return self.bits(frame_values(layout, frames).reshape(len(frames), -1))

    def bits(self, values: npt.NDArray[np.number]) -> npt.NDArray[np.bool_]:
        """Converts the numbers `[T, V]` of frames to states."""
        numbers = values[:, self.entries].astype(np.float32)
        return (numbers > self.intervals[0]) & (numbers <= self.intervals[1])


def grid_channels(frame_shape: tuple[int, ...], layout: FrameLayout | None) -> IndexArray | None:
    """Returns the indices `[C, H, W]` of a frame's grid among its numbers; None if it has none.

    Parts with the height and width of the largest one are further channels.
    """
    shapes = [frame_shape] if layout is None else [part.shape for part in layout.parts]
    sides = [shape[-2:] for shape in shapes if len(shape) > 1 and min(shape[-2:]) > 1]
    if not sides or max(size := max(sides, key=prod)) > MAX_SIDE:
        return None
    ends = np.cumsum([prod(shape) for shape in shapes])
    parts = zip(shapes, ends, strict=True)
    indices = [np.arange(end - prod(shape), end) for shape, end in parts if shape[-2:] == size]
    return np.concatenate(indices).reshape(-1, *size)


def find_grid(
    channels: IndexArray,
    before: npt.NDArray[np.number],
    action: IndexArray,
    after: npt.NDArray[np.number],
    num_actions: int,
) -> Grid:
    """Describes a task from the numbers of its frames `[T, V]` before and after `T` actions.

    Raises:
        ValueError: The frames need too many bits. The message is a clause that says why.
    """
    values = np.concatenate([before, after]).astype(np.float32)
    _, height, width = channels.shape
    channels = channels.reshape(len(channels), -1)
    everywhere = np.unique(values[:, channels])
    planes = [
        (index, bounds)
        for index in channels
        for bounds in code_intervals(
            values[:, index], _codes(np.unique(values[:, index]), everywhere)
        )
    ]
    if len(planes) > MAX_PLANES:
        raise ValueError(f"its cells take values that need over {MAX_PLANES} binary planes")
    features = [
        (index, bounds)
        for index in np.setdiff1d(np.arange(values.shape[1]), channels)
        for bounds in code_intervals(values[:, index], _levels(values[:, index]))
    ]
    if len(features) > MAX_FEATURES:
        raise ValueError(f"the numbers next to its grid need over {MAX_FEATURES} binary features")
    entries = np.stack([index for index, _ in planes], 1).ravel()
    bounds = [each for _, each in planes] * (height * width) + [each for _, each in features]
    changed = (before != after)[:, channels].any(1).reshape(-1, height, width)
    cells, options = action_layout(changed, action, num_actions)
    return Grid(
        height=height,
        width=width,
        num_planes=len(planes),
        entries=np.append(entries, [index for index, _ in features]).astype(np.int64),
        intervals=np.array(bounds, np.float32).T.copy(),
        cells=cells,
        options=options,
    )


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


def code_intervals(numbers: FloatArray, levels: FloatArray) -> list[tuple[float, float]]:
    """Returns the numbers that are nearest to each level, except to the most common one."""
    middles = (levels[1:] + levels[:-1]) / 2.0
    common = np.bincount(np.searchsorted(middles, numbers.ravel())).argmax()
    bounds = [-np.inf, *middles.tolist(), np.inf]
    return [(bounds[i], bounds[i + 1]) for i in range(len(levels)) if i != common]


def action_layout(
    changed: npt.NDArray[np.bool_], action: IndexArray, num_actions: int
) -> tuple[IndexArray, IndexArray]:
    """Returns the cells and options `[A]` that best explain the `changed` cells `[T, H, W]`."""
    size, index = changed[0].size, np.arange(num_actions)
    best, most, count = (np.full(num_actions, size), index), LOCAL_EFFECT, num_actions // size
    if not 1 <= count <= MAX_OPTIONS:
        return best
    flat, order = changed.reshape(len(changed), size), np.arange(size).reshape(changed.shape[1:])
    is_placed, is_effective = index < count * size, flat.any(1)
    for cell_of in (order.ravel(), order.T.ravel()):
        for option, place in (np.divmod(index, size), np.divmod(index, count)[::-1]):
            cells = np.where(is_placed, cell_of[place % size], size)
            used = is_placed[action] & is_effective
            effect = flat[used, cells[action[used]]].mean() - flat[used].mean() if used.any() else 0
            if effect > most:
                best, most = (
                    (cells, np.where(is_placed, option, index - count * (size - 1))),
                    effect,
                )
    return best
