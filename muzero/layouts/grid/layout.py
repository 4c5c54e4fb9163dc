"""The layout of a single-player task on a grid, as binary planes and binary features.

Each channel of the grid, and each number next to it, is divided into intervals with one bit each.
The most common interval has no bit, so that an object that appears is one bit that turns on.

Shapes: `T` frames, `V` numbers in a frame, `N = H W` cells, `P` planes, `G` features, `A` actions.
A state is `[N P + G]`: the planes of each cell in turn, and then the features.
"""

from __future__ import annotations

import colorsys
from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import EnvSpec
from muzero.envs.interface import saved_interface
from muzero.envs.layout import MAX_SIDE, FrameLayout, array_sides, frame_values
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.description import MOST_SURPRISES
from muzero.envs.task.random_play import NUM_MOVES
from muzero.layouts.base import Layout, Match, Model
from muzero.layouts.grid.cells import FloatArray, grid_channels
from muzero.layouts.grid.faults import MergedTiles, MergedValues
from muzero.layouts.grid.folding import foldings, is_vector
from muzero.layouts.grid.tiles import (
    MAX_IMAGE_SIDE,
    TOLERANCE,
    Numbers,
    as_bytes,
    as_codebook,
    as_patches,
    nearest_tiles,
    num_image_steps,
    tile_sides,
)
from muzero.layouts.plain import from_plain
from muzero.layouts.registry import register_layout

if TYPE_CHECKING:
    from muzero.config.networks import NetworkConfig
    from muzero.config.schema import Config
    from muzero.envs.task.description import TaskDescription
    from muzero.envs.task.detection import Sample
    from muzero.layouts.base import Array, Command, FaultFinder, Image
    from muzero.network.base import MuZeroNetwork, NetworkSpec
    from muzero.network.support import Support

SMALL_GRID = 16
FEW_PLANES = 8
WIDE_CHANNELS = 32
"""Moving many kinds of objects takes more channels, which are affordable with few cells."""
EMPTY_COLOR = (30, 30, 36)
ERROR_COLOR = (255, 40, 40)
PICTURE_PIXELS = 96
"""The longer side of a picture."""


@register_layout
@dataclass(frozen=True, eq=False, kw_only=True)
class Grid(Layout):
    """How to read a frame as bits, and which cell each action is played on."""

    name = "grid"
    model = Model("GridNetwork", "resnet", "grid", reads_parts=True)
    has_binary_states = True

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
        self, frames: npt.NDArray[np.number], parts: FrameLayout | None
    ) -> npt.NDArray[np.bool_]:
        """Converts `T` frames to states."""
        return self.bits(frame_values(parts, frames).reshape(len(frames), -1))

    def bits(self, values: npt.NDArray[np.number]) -> npt.NDArray[np.bool_]:
        """Converts the numbers `[T, V]` of frames to states."""
        numbers = values[:, self.entries].astype(np.float32)
        return (numbers > self.intervals[0]) & (numbers <= self.intervals[1])

    def split(self, states: Array) -> tuple[Array, Array]:
        """Splits states into planes `[T, H, W, P]` and features `[T, G]`."""
        planes, features = np.split(states, [self.size - self.num_features], 1)
        return planes.reshape(len(states), self.height, self.width, self.num_planes), features

    @classmethod
    def why_unfit(cls, config: Config, spec: EnvSpec) -> str | None:
        """Returns a reason unless a frame has the shape of cells or of tiles."""
        if reason := super().why_unfit(config, spec):
            return reason
        has_axes = cls.num_sample_steps(spec, np.zeros((0, 0))) > 0 and not is_vector(spec)
        if has_axes or foldings(config.env, spec):
            return None
        if not (sides := array_sides(spec.frame_shape, spec.layout)):
            return f"its observation has no grid with 2 to {MAX_SIDE} cells along each side"
        if spec.layout is not None:
            why_no_tiles = "tiles are not read from a part of a Dict or Tuple"
        elif max(sides) > MAX_IMAGE_SIDE:
            why_no_tiles = f"tiles need at most {MAX_IMAGE_SIDE} pixels"
        else:
            why_no_tiles = "no square tiles divide it into such a grid"
        return (
            f"its {sides[0]}x{sides[1]} array has more than a grid's {MAX_SIDE} cells along a "
            f"side, and {why_no_tiles}"
        )

    @classmethod
    def num_sample_steps(cls, spec: EnvSpec, values: Array) -> int:
        """Keeps fewer steps of images, and none once they have too many tiles."""
        if tile_sides(spec.frame_shape, spec.layout):
            return num_image_steps(spec, values)
        if is_vector(spec):
            return NUM_MOVES
        return NUM_MOVES * (grid_channels(spec.frame_shape, spec.layout) is not None)

    @classmethod
    def detect(cls, sample: Sample) -> Match | str:
        """Finds the planes or the tiles, and measures how often they surprise."""
        from muzero.layouts.grid.detection import detect

        return detect(sample, Grid, TiledGrid)

    @classmethod
    def from_plain(cls, plain: dict[str, Any]) -> Grid:
        """Reverses `to_plain`, also for tiles."""
        return (TiledGrid if "tiles" in plain else Grid)(**from_plain(plain))

    @classmethod
    def fit(cls, command: Command, task: TaskDescription) -> Command:
        """Widens the network of a small grid with many kinds of objects."""
        grid = task.found
        if not isinstance(grid, Grid) or command.config.network.size or command.config.init_from:
            return command
        if grid.height * grid.width > SMALL_GRID or grid.num_planes <= FEW_PLANES:
            return command
        reason = "the grid is small, and has many kinds of objects"
        return command.choose({"network.num_channels": WIDE_CHANNELS}, reason)

    def inherited(self, source: Config, config: Config) -> Grid | None:
        """Keeps the source's planes if the spaces are the same."""
        is_same = saved_interface(source.env)["spec"] == saved_interface(config.env)["spec"]
        return self if is_same else None

    @classmethod
    def has_network(cls, network: NetworkConfig) -> bool:
        """Returns whether the settings are those of `network=grid`."""
        return (network.kind, network.encoder) == ("resnet", "grid")

    @classmethod
    def network_problems(cls, config: Any, spec: NetworkSpec) -> Iterator[str]:
        """Yields a message if a requirement of predicted changes is not met."""
        from muzero.network.changes.base import unmet

        task = "one player, discrete actions and a grid (see docs/one_player.md)"
        own = {
            task: isinstance(spec.state_layout, cls),
            "network.downsample=1": config.downsample == 1,
        }
        return unmet(config, spec, own)

    def build(self, config: Any, spec: NetworkSpec, **supports: Support) -> MuZeroNetwork:
        """Builds the network from its settings."""
        from muzero.layouts.grid.network import build

        return build(config, spec, **supports)

    def fault_finder(self, spec: EnvSpec, *, has_learned_model: bool) -> FaultFinder:
        """Checks for different values that get the same bits."""
        return MergedValues(self)

    def draw(self, state: Array) -> Image:
        """Draws each cell in the mean color of its planes."""
        (planes,), _ = self.split(state[None] > 0.5)
        # Steps of the golden ratio keep the hues apart. None is near the red of an error.
        hues = 0.1 + 0.75 * (0.618 * np.arange(self.num_planes) % 1.0)
        colors = 255.0 * np.array([colorsys.hsv_to_rgb(hue, 0.65, 0.95) for hue in hues])
        counts = planes.sum(2, keepdims=True)
        cells = np.where(counts > 0, planes @ colors / np.maximum(counts, 1), EMPTY_COLOR)
        side = max(PICTURE_PIXELS // max(self.height, self.width), 4)
        return cells.astype(np.uint8).repeat(side, 0).repeat(side, 1)

    def mark_errors(self, picture: Image, state: Array, truth: Array) -> Image:
        """Gives each wrong cell a red border."""
        (differs,), _ = self.split(((state > 0.5) != (truth > 0.5))[None])
        inside = np.zeros((len(picture) // self.height - 2,) * 2, np.bool_)
        is_marked = np.kron(differs.any(2), np.pad(inside, 1, constant_values=True))
        return np.where(is_marked[..., None], np.array(ERROR_COLOR, np.uint8), picture)


@dataclass(frozen=True, eq=False, kw_only=True)
class TiledGrid(Grid):
    """A `Grid` whose `entries` index the `N` codes of an image, followed by its `N` flags."""

    tiles: Numbers
    """`[K, C, s, s]`."""

    @property
    def tolerance(self) -> float:
        """The squared distance up to which a cell shows a known tile."""
        return TOLERANCE * float(np.square(self.codebook).sum(1).max())

    @property
    def codebook(self) -> FloatArray:
        """The tiles `[K, D]`."""
        return as_codebook(self.tiles)

    @property
    def summary(self) -> str:
        """Describes the grid for the log."""
        count, _, side, _ = self.tiles.shape
        size, actions = f"{self.height}x{self.width}", "; actions are played on cells"
        tiles = f"a {size} grid of {count} different tiles with {side}x{side} pixels"
        return tiles + actions * self.acts_on_cells

    def bits(self, values: Numbers) -> npt.NDArray[np.bool_]:
        """Converts the pixels `[T, V]` of frames to states."""
        codes, distances = nearest_tiles(values, self.tiles, self.height)
        return Grid.bits(self, np.concatenate([codes, distances > self.tolerance], 1))

    def why_not_chosen(self, config: Config, task: TaskDescription) -> str | None:
        """Returns a reason if tiles do not move predictably."""
        if task.surprise_rate <= MOST_SURPRISES:
            return None
        return (
            f"hidden state or chance decides {task.surprise_rate:.0%} of random moves between "
            "its tiles; algorithm=muzero selects it anyway"
        )

    def fault_finder(self, spec: EnvSpec, *, has_learned_model: bool) -> MergedTiles:
        """Checks for different tiles that get the same bits."""
        return MergedTiles(self)

    def cell_bytes(self, values: Numbers) -> list[list[bytes]]:
        """Returns the pixels of each cell of the frames `[T, V]`."""
        _, num_channels, side, _ = self.tiles.shape
        values = values.astype(self.tiles.dtype, copy=False)
        return as_bytes(as_patches(values, num_channels, self.height, side))
