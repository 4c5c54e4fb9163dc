"""Chooses how Gymnasium observations are stored, and packs those that mix images with other parts.

Shapes: `B` frames, `R` bytes in a packed frame, `N` values in all parts together.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import Space, spaces

from muzero.config.environments import GymConfig
from muzero.envs.gym.frames import ACTION_PATH, GymFrames, Leaf, leaves_of, part_names
from muzero.envs.interface import reading_interface, saved_interface
from muzero.envs.layout import FrameLayout, ObservationPart
from muzero.envs.normalization import Moments, Tolerance

_Numbers = npt.NDArray[np.float64]


def make_frames(
    observation_space: Space[Any],
    action_space: Space[Any],
    config: GymConfig,
    *,
    channels_last: bool = False,
) -> "GymFrames | PackedFrames":
    """Returns the converter from observations to frames. Raises ValueError if there is none.

    Without an image, plain concatenation loses nothing and keeps the faster built-in MLP usable.

    Args:
        channels_last: Images are known to be channels-last for any channel count.
    """
    leaves = list(leaves_of(config.id, observation_space))
    if config.previous_action:
        leaves.append((ACTION_PATH, _encoded_space(action_space)))
    is_structured = config.structured_observations or config.previous_action
    if is_structured and len(leaves) > 1 and any(_is_image(space) for _, space in leaves):
        return PackedFrames(leaves, config, channels_last=channels_last)
    return GymFrames(observation_space, config, channels_last=channels_last, leaves=leaves)


def encode_action(space: Space[Any], action: Any) -> npt.NDArray[Any]:
    """Returns an environment's action as a vector, with discrete choices one-hot.

    Raises:
        ValueError: A discrete choice is not in `space`.
    """
    if isinstance(space, spaces.Discrete | spaces.MultiDiscrete) and action not in space:
        raise ValueError(f"the previous action is {action!r}, which is not in {space}")
    return np.asarray(spaces.flatten(space, action))


def _encoded_space(action_space: Space[Any]) -> spaces.Box:
    """The space of `encode_action`, which includes the zeros that start an episode."""
    flat: Any = spaces.flatten_space(action_space)
    low, high = np.minimum(flat.low, 0), np.maximum(flat.high, 0)
    return spaces.Box(low.astype(np.float32), high.astype(np.float32))


def _is_image(space: Space[Any]) -> bool:
    """Whether `space` has three axes, or two axes of bytes; two axes of floats are often a set."""
    if not isinstance(space, spaces.Box):
        return False
    return len(space.shape) == 3 or (len(space.shape) == 2 and space.dtype in (np.uint8, np.bool_))


class PackedFrames:
    """Like `GymFrames`, but converts each part separately and packs their bytes into one frame."""

    frame_dtype: np.dtype[Any] = np.dtype(np.uint8)
    observation_scale = 1.0
    box_shape = None
    is_plain = False
    player_value = 1.0

    def __init__(self, leaves: Sequence[Leaf], config: GymConfig, *, channels_last: bool) -> None:
        self._two_players = config.num_players == 2
        leaves = [leaf for leaf in leaves if spaces.flatdim(leaf[1])]
        names = part_names(leaves, with_player=self._two_players)
        saved, single = saved_interface(config), replace(config, num_players=1)
        self._converters: dict[str, GymFrames] = {}
        self.notes: list[str] = []
        parts = []
        for name, leaf in zip(names, leaves, strict=False):
            with reading_interface():
                entries = {
                    key: saved[key][name]
                    for key in ("channels_last", "normalization")
                    if name in saved.get(key, ())
                }
            converter = self._converters[name] = GymFrames(
                None, single, channels_last=channels_last, leaves=[leaf], saved=entries
            )
            shape = converter.frame_shape
            if _is_image(leaf[1]):
                self.notes += [f"{name}: {note}" for note in converter.notes]
            else:
                shape = converter.box_shape or shape
            dtype, scale = converter.frame_dtype.name, converter.observation_scale
            parts.append(ObservationPart(name, tuple(map(int, shape)), dtype, scale))
        if self._two_players:
            parts.append(ObservationPart(names[-1], (1,), "uint8"))
        self.layout = FrameLayout(tuple(parts), is_packed=True)
        self.frame_shape: tuple[int, ...] = (self.layout.size,)
        self.channels_last = {name: each.channels_last for name, each in self._converters.items()}
        listed = ", ".join(f"{part.name} {part.dtype}{list(part.shape)}" for part in parts)
        self.notes.append(f"observations are stored in {self.layout.size:,} bytes, as {listed}")

    @property
    def converters(self) -> list[GymFrames]:
        """The converter of each part, without the player to move."""
        return list(self._converters.values())

    def frame(
        self, observation: Any, to_play: int = 0, previous_action: npt.NDArray[Any] | None = None
    ) -> npt.NDArray[Any]:
        """Returns the `[R]` frame of an observation. Raises ValueError if it does not fit."""
        arrays = [each.frame(observation, 0, previous_action) for each in self._converters.values()]
        return self.layout.pack([*arrays, np.array(to_play)] if self._two_players else arrays)

    def is_finite(self, frames: npt.NDArray[Any]) -> bool:
        """Returns whether frames `[..., R]` hold no NaN or infinity."""
        parts = self.layout.unpack(frames).values()
        return all(part.dtype == np.uint8 or np.isfinite(part).all() for part in parts)

    def non_finite(self, frame: npt.NDArray[Any]) -> str:
        """Names the first NaN or infinite entry of `frame` as the environment indexes it."""
        return next(
            self._converters[name].non_finite(part.reshape(self._converters[name].frame_shape))
            for name, part in self.layout.unpack(frame).items()
            if not np.isfinite(part).all()
        )

    @property
    def bounds(self) -> tuple[_Numbers, _Numbers]:
        """`[N]` lowest and highest values that the space allows, without the player to move."""
        low, high = zip(*(each.bounds for each in self._converters.values()), strict=True)
        return np.concatenate(low, axis=None), np.concatenate(high, axis=None)

    @property
    def normalizable(self) -> npt.NDArray[np.bool_]:
        """`[N]` mask of the values that `env.normalize_observations` affects."""
        return np.concatenate([each.normalizable for each in self._converters.values()], axis=None)

    @property
    def rescalable(self) -> npt.NDArray[np.bool_]:
        """Like `normalizable`, for `rescaling`."""
        return np.concatenate([each.rescalable for each in self._converters.values()], axis=None)

    def normalization(self, moments: Moments) -> dict[str, Any]:
        """Returns the statistics to save for each part, given the moments of all `[N]` values."""
        return {
            name: converter.normalization(section)
            for name, converter, section in self._sections(moments)
            if converter.normalizable.any()
        }

    def rescaling(self, moments: Moments, tolerance: Tolerance) -> dict[str, Any] | None:
        """Like `normalization`, for the parts that need rescaling; None if there are none."""
        return {
            name: saved
            for name, converter, section in self._sections(moments)
            if (saved := converter.rescaling(section, tolerance))
        } or None

    def _sections(self, moments: Moments) -> Iterator[tuple[str, GymFrames, Moments]]:
        start = 0
        for name, converter in self._converters.items():
            section = moments.section(start, converter.shape)
            yield name, converter, section
            start += section.mean.size
