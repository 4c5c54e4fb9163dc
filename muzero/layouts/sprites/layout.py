"""The layout of a screen of flat colours, whose moving objects a tracker lists."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

import numpy as np

from muzero.envs.base import EnvSpec
from muzero.envs.layout import MAX_SIDE, array_sides
from muzero.layouts.base import Defaults, Effort, Match, Model, TrackedLayout
from muzero.layouts.registry import register_layout
from muzero.layouts.sprites import table
from muzero.layouts.sprites.drawing import LEGEND, draw_paths, draw_sprites
from muzero.layouts.sprites.table import FRAME_SIZE, SCREEN_SIDE, FloatArray, as_screens

if TYPE_CHECKING:
    from muzero.config.environments import EnvConfig
    from muzero.config.schema import Config
    from muzero.envs.task.description import TaskDescription
    from muzero.envs.task.detection import Sample
    from muzero.layouts.base import Array, Command, Image, Tracker
    from muzero.network.base import MuZeroNetwork, NetworkSpec
    from muzero.network.support import Support

_EXPORTED_FRAME = (
    "A table of sprites, which all models take in place of the screen. Compute it with "
    "muzero.layouts.sprites.tracker.SpriteTracker.from_export(this description), which does not "
    "import PyTorch. Call reset() before an episode, and see(screens, previous_action) at each "
    "step, with uint8 screens [count, height, width, 3] (for Atari the last two) and the index "
    "of the previous action or None. The entry `sprites` has the layout."
)


@register_layout
@dataclass(frozen=True, eq=False, kw_only=True)
class Sprites(TrackedLayout):
    """What random play has shown about the screens of a task."""

    name = "sprites"
    model = Model("SpriteNetwork", "sprites")
    defaults = Defaults(
        blocks=("inexact", "sprites"),
        candidates=(6, 4),
        refreshing_effort=Effort(0.5, 4.0, 2_100, final_phase=0.08),
        holds_actions=False,
        atari_revisit_cost=0.5,  # frames with velocities and the previous action repeat less often
    )
    batched_roots = 64
    legend = LEGEND
    export_warning = (
        "These models take a table of sprites, which SpriteTracker computes from screens (see "
        "docs/formats.md). For models that take images, train with env.sprites=false"
    )

    avatar_colour: int = -1
    """As 0xRRGGBB. It is -1 if the actions move no sprite."""
    avatar_box: FloatArray
    """`[2, 4]` the median and the spread of its x, y, width and height."""
    background: FloatArray
    """`[SCREEN_SIDE ** 2]` the mean view of the screen."""
    patch_channels: int = 0
    """Learned features of each patch of that view. They lowered scores, so only stored runs and
    their warm starts have any."""

    @classmethod
    def unknown(cls) -> Sprites:
        """Returns the description of a task that has not been probed."""
        background = np.zeros(SCREEN_SIDE**2, np.float32)
        return cls(avatar_box=np.ones((2, 4), np.float32), background=background)

    @property
    def size(self) -> int:
        """The numbers in a state."""
        return FRAME_SIZE

    @property
    def summary(self) -> str:
        """Describes the layout for the log."""
        if self.avatar_colour < 0:
            return "sprites, none of which follows the actions"
        _, _, width, height = self.avatar_box[0]
        size = f"{width:.0f}x{height:.0f}"
        return f"sprites; the actions move one of colour #{self.avatar_colour:06x} and size {size}"

    @classmethod
    def why_unfit(cls, config: Config, spec: EnvSpec) -> str | None:
        """Returns a reason unless the observation is a screen that the settings allow to track."""
        if config.env.tracker or config.env.kind == "atari":
            return None
        if reason := super().why_unfit(config, spec) or _why_no_screen(config.env, spec):
            return reason
        is_learned = config.search.dynamics == "learned"
        return None if is_learned else "sprites need search.dynamics=learned"

    @classmethod
    def detect(cls, sample: Sample) -> Match | str:
        """Tests for flat colours, and finds the avatar."""
        from muzero.layouts.sprites.detection import detect  # imports Numba, which is slow

        return detect(sample, cls)

    @classmethod
    def fit(cls, command: Command, task: TaskDescription) -> Command:
        """Reports a missing avatar."""
        if not isinstance(task.found, Sprites) or task.found.avatar_colour >= 0:
            return command
        return command.fall_back(
            "no avatar, because no sprite followed the random actions, so the agent may learn "
            "little; env.sprites=false trains on pixels instead"
        )

    def inherited(self, source: Config, config: Config) -> Sprites | None:
        """Keeps the source's avatar in the same game."""
        return self if source.env.name == config.env.name else None

    @classmethod
    def network_problems(cls, config: Any, spec: NetworkSpec) -> Iterator[str]:
        """Yields a message if a requirement of predicted changes is not met."""
        from muzero.network.changes.base import unmet

        return unmet(
            config,
            spec,
            {"env.sprites=true (see docs/atari.md)": isinstance(spec.state_layout, cls)},
        )

    def build(self, config: Any, spec: NetworkSpec, **supports: Support) -> MuZeroNetwork:
        """Builds the network from its settings."""
        from muzero.layouts.sprites.network import build

        return build(config, spec, **supports)

    @classmethod
    def tracked_spec(cls, config: EnvConfig, spec: EnvSpec) -> EnvSpec:
        """Returns the spec with tables as frames. Raises ValueError without a screen."""
        if reason := _why_no_screen(config, spec):
            raise ValueError(f"{spec.name}: env.sprites is true, but {reason}; set it to false")
        return replace(
            spec,
            frame_shape=(FRAME_SIZE,),
            frame_dtype=np.dtype(np.float32),
            observation_scale=1.0,
            state_layout=cls.unknown(),
        )

    def tracker(self) -> Tracker:
        """Returns the tracker of one episode."""
        from muzero.layouts.sprites.tracker import SpriteTracker  # imports Numba

        return SpriteTracker(self)

    def annotate(self, observed: Array, frame: Array) -> Image:
        """Draws a box around each sprite on the newest screen."""
        return draw_sprites(as_screens(observed)[-1], frame)

    def draw_prediction(self, picture: Image, states: Array) -> Image:
        """Adds the predicted paths of the moving sprites."""
        return draw_paths(picture, states)

    def describe_export(self, description: dict[str, Any]) -> None:
        """Adds what `SpriteTracker.from_export` reads, and the columns of the table."""
        description["frame"]["description"] = _EXPORTED_FRAME
        description["sprites"] = {
            "parts": dict(zip(table.Parts._fields, table.PART_SIZES, strict=True)),
            "columns": list(table.COLUMNS),
            "avatar_colour": self.avatar_colour,
            "avatar_box": self.avatar_box.tolist(),
        }


def _why_no_screen(config: EnvConfig, spec: EnvSpec) -> str | None:
    """Returns why the frames of an adapter cannot be read as sprites, as far as its spec shows."""
    if spec.num_players > 1 or config.seats or spec.actions.is_row:
        return "sprites need one player and discrete actions"
    if config.kind == "atari":
        return None
    if max(array_sides(spec.frame_shape, spec.layout), default=0) <= MAX_SIDE:
        return f"its observation is not one uint8 image with more than {MAX_SIDE} pixels on a side"
    if spec.layout is not None:
        return "sprites need an image as the whole observation, not in a Dict or Tuple"
    if spec.frame_shape[0] not in (1, 3):
        return f"sprites need 1 or 3 channels, not {spec.frame_shape[0]}"
    return None if spec.frame_dtype == np.uint8 else "sprites need pixels of the dtype uint8"
