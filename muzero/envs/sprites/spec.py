"""The spec of an environment with `env.sprites`."""

from dataclasses import replace

import numpy as np

from muzero.config.environments import EnvConfig
from muzero.envs.base import EnvSpec
from muzero.envs.sprites.table import FRAME_SIZE, Sprites
from muzero.envs.task.grid import MAX_SIDE

SCREEN = "screen"
"""The entry of `info` in which an Atari game with resized frames gives the full screen."""


def why_no_screen(config: EnvConfig, spec: EnvSpec) -> str | None:
    """Returns why the frames of an adapter cannot be read as sprites, as far as its spec shows."""
    if spec.num_players > 1 or config.seats or spec.actions.is_row:
        return "sprites need one player and discrete actions"
    if config.kind == "atari":
        return None
    channels, *sides = spec.frame_shape
    is_image = len(sides) == 2 and channels in (1, 3) and max(sides) > MAX_SIDE
    if not is_image or spec.frame_dtype != np.uint8 or spec.layout is not None:
        return f"its observation is not one uint8 image with more than {MAX_SIDE} pixels on a side"
    return None


def with_sprites(config: EnvConfig, spec: EnvSpec) -> EnvSpec:
    """Returns the spec of an adapter as the trainer sees it. Raises ValueError without a screen."""
    if not config.has_sprites:
        return spec
    if reason := why_no_screen(config, spec):
        raise ValueError(f"{spec.name}: env.sprites is true, but {reason}; set it to false")
    return replace(
        spec,
        frame_shape=(FRAME_SIZE,),
        frame_dtype=np.dtype(np.float32),
        observation_scale=1.0,
        sprites=Sprites.unknown(),
    )
