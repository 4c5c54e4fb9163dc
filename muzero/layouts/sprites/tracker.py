"""Converts the screens of one episode to frames.

Shapes: `H, W` screen size, `K` screens of one step.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.layouts.sprites.regions import REGION, Regions, coarse_view, find_regions, pack_colours
from muzero.layouts.sprites.rows import sprite_rows
from muzero.layouts.sprites.table import (
    NEAR_CELL,
    NEAR_SIDE,
    SCREEN_SIDE,
    SCREEN_UNITS,
    FloatArray,
    Screens,
    as_screens,
)
from muzero.layouts.sprites.tracking import find_scroll, follow_avatar, track, with_flickering

if TYPE_CHECKING:
    from muzero.layouts.sprites.layout import Sprites


def first_avatar(sprites: Sprites | _Exported) -> Regions:
    """Returns the region `[1]` that stands for the avatar until it has been seen."""
    avatar = np.zeros(1, REGION)
    for name, value in zip(("x", "y", "width", "height"), sprites.avatar_box[0], strict=True):
        avatar[name] = value
    return avatar


class _Exported(NamedTuple):
    """The fields of `Sprites` that a tracker reads."""

    avatar_colour: int
    avatar_box: FloatArray


class SpriteTracker:
    """The regions and the avatar of an episode. Pass every step to `see`."""

    def __init__(self, sprites: Sprites | _Exported) -> None:
        self._sprites = sprites
        self.reset()

    @classmethod
    def from_export(cls, description: Mapping[str, Any]) -> SpriteTracker:
        """Returns the tracker of an ONNX export, given the contents of its `agent.json`."""
        saved = description["sprites"]
        box = np.array(saved["avatar_box"], np.float32)
        return cls(_Exported(saved["avatar_colour"], box))

    def reset(self) -> None:
        """Starts an episode."""
        self.regions: Regions = np.zeros(0, REGION)
        self._avatar = first_avatar(self._sprites)

    def track(self, observed: npt.NDArray[Any], previous_action: int | None) -> FloatArray:
        """Calls `see` with an adapter's frame."""
        return self.see(as_screens(observed), previous_action)

    def see(self, screens: Screens, previous_action: int | None) -> FloatArray:
        """Returns the frame of a step, given the action that led to it, counted from 0."""
        if screens.dtype != np.uint8 or screens.shape[3:] != (3,) or screens.size == 0:
            raise ValueError(
                f"screens are {screens.dtype} {list(screens.shape)}; give uint8 "
                "[count, height, width, 3]"
            )
        pixels = pack_colours(screens[-1])
        regions = find_regions(pixels)
        for earlier in screens[:-1]:
            regions = with_flickering(regions, find_regions(pack_colours(earlier)))
        self.regions = track(regions, self.regions)

        sprites = self._sprites
        scroll = find_scroll(self.regions)
        index = follow_avatar(self.regions, sprites.avatar_colour, sprites.avatar_box, self._avatar)
        rows = sprite_rows(self.regions, self._avatar, index, scroll)

        height, width = map(float, pixels.shape)
        pixels_per_unit = max(height, width) / SCREEN_UNITS
        side = NEAR_SIDE * NEAR_CELL * pixels_per_unit
        left, top = (pixels_per_unit * centre - side / 2 for centre in rows[0, :2].tolist())
        near = coarse_view(pixels, left, top, side, side, NEAR_SIDE)
        whole = coarse_view(pixels, 0.0, 0.0, width, height, SCREEN_SIDE)
        action = 0 if previous_action is None else previous_action + 1
        return np.concatenate([rows.ravel(), (*scroll, action), near, whole], dtype=np.float32)

    def state(self) -> str:
        """Returns the text for `restore`."""
        return base64.b64encode(self._avatar.tobytes() + self.regions.tobytes()).decode()

    def restore(self, state: str) -> None:
        """Restores the result of `state`."""
        regions = np.frombuffer(base64.b64decode(state), REGION)
        self._avatar = regions[:1].copy()
        self.regions = regions[1:].copy()
