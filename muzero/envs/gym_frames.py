"""Converts Gymnasium observations to frames, based on their space rather than their dtype.

Shapes: `*F` shape of one frame.
"""

from collections.abc import Iterator
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import Space, spaces

from muzero.config.environments import GymConfig
from muzero.envs.interface import reading_interface, saved_interface
from muzero.envs.normalization import Normalizer

MASK = "action_mask"
_NO_BOUND = 2.0**31 - 1  # the largest int32, which spaces use to mean "unbounded"
_PLAIN_RANGES = (0.1, 10.0)  # values of order 1 are not rescaled
_MOST_FEATURES = 100_000

_Path = tuple[str | int, ...]
_Numbers = npt.NDArray[np.float64]


class GymFrames:
    """Converts observations of `space` to frames `[*F]`.

    A single `Box` keeps its layout, `[features]` or `[channels, height, width]`. All other spaces
    are flattened as by gymnasium.wrappers.FlattenObservation: `Discrete` and `MultiDiscrete` become
    one-hot, and the rest is concatenated unchanged. Bounded values are shifted by the point of
    their range closest to 0, then divided by the range unless it is of order 1. In two-player
    games, one extra constant channel (or feature) holds the player to move.
    """

    def __init__(self, space: Space[Any], config: GymConfig, *, channels_last: bool = False):
        """Raises ValueError if `space` is not supported.

        Args:
            channels_last: The environment is known to be channels-last for any channel count.
        """
        self.name = config.id
        self.notes: list[str] = []
        """Non-obvious decisions about how observations are interpreted."""
        self._two_players = config.num_players == 2
        self._parts = list(_parts(config.id, space))
        if not sum(spaces.flatdim(part) for _, part in self._parts):
            raise ValueError(
                f"env.id={config.id} has the observation space {space}, which holds no number; "
                "give the agent at least one, such as a constant 0"
            )
        only = self._parts[0][1] if len(self._parts) == 1 else None
        boxes: list[Any] = [spaces.flatten_space(part) for _, part in self._parts]
        low = np.concatenate([box.low.astype(np.float64) for box in boxes])
        high = np.concatenate([box.high.astype(np.float64) for box in boxes])
        self.box_shape = only.shape if isinstance(only, spaces.Box) else None
        """Shape of an observation that is a single Box; otherwise None."""
        self._plain_form = (space.shape, space.dtype) if isinstance(space, spaces.Box) else None
        shape = self.box_shape or (len(low),)
        if self.box_shape is None:
            self.notes.append(
                f"observations of {space} become {len(low)} features, as "
                "gymnasium.wrappers.FlattenObservation makes them"
            )
        saved = saved_interface(config)
        # Runs saved without `env.interface` stored boolean Boxes as floats.
        byte_types = (np.uint8, np.bool_) if saved else (np.uint8,)
        are_bytes = all(_is_discrete(part, byte_types) for _, part in self._parts)
        offset, divisor = _scaling(low, high)
        if config.preprocessing == "dtype" and self.box_shape is not None:
            offset, divisor = np.zeros_like(low), np.full_like(low, 255.0 if are_bytes else 1.0)
        # Keep uint8, at a quarter of the memory, if the network can scale it by one factor.
        stay = are_bytes and not offset.any() and bool((divisor == divisor[0]).all())
        self.frame_dtype: np.dtype[Any] = np.dtype(np.uint8 if stay else np.float32)
        self.observation_scale = float(1.0 / divisor[0]) if stay else 1.0
        """The value of `EnvSpec.observation_scale`."""
        self._player_value = divisor[0] if stay else 1.0
        self._scaling: tuple[_Numbers, _Numbers] | None = None
        if not stay and (offset.any() or (divisor != 1.0).any()):
            self._scaling = offset.reshape(shape), divisor.reshape(shape)
        self._bounds = low.reshape(shape), high.reshape(shape)
        self.channels_last = len(shape) == 3 and self._has_channels_last(
            shape, config, are_bytes=are_bytes, is_known=channels_last
        )
        self.channels_last = bool(saved.get("channels_last", self.channels_last))
        if self.channels_last:
            shape = (shape[2], shape[0], shape[1])
        elif len(shape) == 2:
            shape = (1, *shape)
        self._shape = shape
        self.frame_shape: tuple[int, ...] = (shape[0] + self._two_players, *shape[1:])
        self._normalizer: Normalizer | None = None
        if "normalization" in saved:
            with reading_interface():
                self._normalizer = Normalizer(saved["normalization"], shape)

    @property
    def is_plain(self) -> bool:
        """Whether an observation with the frame's shape can be used as the frame unchanged."""
        return self._scaling is None and self._normalizer is None and not self.channels_last

    @property
    def normalizable(self) -> npt.NDArray[np.bool_]:
        """`[*F]` mask of the elements `env.normalize_observations` affects, without the player."""
        flags = [not _is_discrete(part, (np.uint8, np.bool_)) for _, part in self._parts]
        sizes = [spaces.flatdim(part) for _, part in self._parts]
        return np.repeat(flags, sizes).reshape(self._shape)

    def non_finite(self, frame: npt.NDArray[Any]) -> str:
        """Names the first NaN or infinite entry of `frame` as the environment indexes it."""
        values = frame[: self._shape[0]]
        values = (values.transpose(1, 2, 0) if self.channels_last else values).ravel()
        indices = np.flatnonzero(~np.isfinite(values))
        offset, value = int(indices[0]), values[indices[0]]
        parts = iter(self._parts)
        path, part = next(parts)
        while offset >= spaces.flatdim(part):
            offset -= spaces.flatdim(part)
            path, part = next(parts)
        index = ", ".join(map(str, np.unravel_index(offset, part.shape or ())))
        entry = f"observation{_format_path(path) if path else ''}{index and f'[{index}]'}"
        more = f" (and {len(indices) - 1} more)" if len(indices) > 1 else ""
        return f"{entry} is {'NaN' if np.isnan(value) else f'{value} as a float32'}{more}"

    @property
    def bounds(self) -> tuple[_Numbers, _Numbers]:
        """`[*F]` lowest and highest frame that the space allows, without the player to move."""
        low, high = map(self._scaled, self._bounds)
        return low.reshape(self._shape), high.reshape(self._shape)

    def frame(self, observation: Any, to_play: int = 0) -> npt.NDArray[Any]:
        """Returns the `[*F]` frame of an observation. Raises ValueError if it does not fit."""
        array = observation
        # An array with the declared shape and dtype skips the checks, which take as long as a step
        # of a cheap environment.
        if type(array) is not np.ndarray or (array.shape, array.dtype) != self._plain_form:
            values = [self._values(observation, path, part) for path, part in self._parts]
            array = np.concatenate(values) if self.box_shape is None else values[0]
        array = self._scaled(array).reshape(self._shape)
        if self._normalizer is not None:
            array = self._normalizer(array)
        if not self._two_players:
            return array
        frame = np.empty(self.frame_shape, self.frame_dtype)
        frame[:-1] = array
        frame[-1] = to_play * self._player_value
        return frame

    def _scaled(self, array: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Returns the values as the network sees them, channels first."""
        if self._scaling is not None:
            offset, divisor = self._scaling
            array = (array - offset) / divisor
        return array.transpose(2, 0, 1) if self.channels_last else array

    def _values(self, observation: Any, path: _Path, part: Space[Any]) -> npt.NDArray[Any]:
        """Extracts `part` from an observation: unchanged for a single Box, otherwise flattened."""
        try:
            for key in path:
                observation = observation[key]
        except (KeyError, IndexError, TypeError) as error:
            raise ValueError(
                f"{self.name}: an observation has no {_format_path(path)}, which its space "
                f"declares: {observation!r}"
            ) from error
        if not isinstance(part, spaces.Box):
            if not part.contains(observation):
                raise ValueError(
                    f"{self.name}: an observation is {observation!r}, which is not in {part}"
                )
            return np.asarray(spaces.flatten(part, observation))
        array = np.asarray(observation)
        if array.shape != part.shape:
            raise ValueError(
                f"{self.name}: an observation has the shape {array.shape}, its space says "
                f"{part.shape}"
            )
        if array.dtype != part.dtype and not np.can_cast(array.dtype, part.dtype, "same_kind"):
            raise ValueError(
                f"{self.name}: an observation is of dtype {array.dtype}, its space says "
                f"{part.dtype}"
            )
        return array.ravel() if self.box_shape is None else array

    def _has_channels_last(
        self, shape: tuple[int, ...], config: GymConfig, *, are_bytes: bool, is_known: bool
    ) -> bool:
        if config.channels in ("first", "last"):
            return config.channels == "last"
        if config.preprocessing == "dtype":
            return are_bytes and shape[2] in (1, 3, 4)
        is_shortest = shape[2] < min(shape[:2])
        if config.channels == "auto":
            is_last = is_shortest and shape[2] <= 4
        elif is_known:
            return True
        else:
            is_last = is_shortest or shape[0] == shape[1] != shape[2]
        form, other = "[channels, height, width]", "last"
        if is_last:
            form, other = "[height, width, channels]", "first"
        self.notes.append(
            f"observations {list(shape)} are read as {form}; set env.channels={other} if their "
            f"channels come {other}"
        )
        return is_last


def _parts(name: str, space: Space[Any], path: _Path = ()) -> Iterator[tuple[_Path, Space[Any]]]:
    """Yields the path and space of each leaf of `space`, except the action mask."""
    if isinstance(space, spaces.Dict | spaces.Tuple):
        inner = space.spaces.items() if isinstance(space, spaces.Dict) else enumerate(space.spaces)
        for key, part in inner:
            if key != MASK:
                yield from _parts(name, part, (*path, key))
        return
    known = spaces.Box | spaces.Discrete | spaces.MultiDiscrete | spaces.MultiBinary
    if not isinstance(space, known):
        raise ValueError(
            f"env.id={name} has observations with {_format_path(path)} of {space}; they may be "
            "Box, Discrete, MultiDiscrete, MultiBinary, or Dict and Tuple of these: register the "
            "environment wrapped in gymnasium.wrappers.FilterObservation, which leaves it out, or "
            "TransformObservation"
        )
    if isinstance(space, spaces.Box):
        if len(space.shape) > 3:
            raise ValueError(
                f"env.id={name} has observations of the shape {space.shape}; they must be flat or "
                "[channels, height, width]"
            )
    elif spaces.flatdim(space) > _MOST_FEATURES:
        raise ValueError(
            f"env.id={name} has observations of {space}, whose one-hot encoding has "
            f"{spaces.flatdim(space)} features, more than {_MOST_FEATURES}: describe a state by "
            "several numbers"
        )
    yield path, space


def _format_path(path: _Path) -> str:
    return "".join(f"[{key!r}]" for key in path) or "values"


def _is_discrete(space: Space[Any], dtypes: tuple[type, ...]) -> bool:
    """Whether `space` is one-hot, binary or a Box of one of `dtypes`."""
    return not isinstance(space, spaces.Box) or space.dtype in dtypes


def _scaling(low: _Numbers, high: _Numbers) -> tuple[_Numbers, _Numbers]:
    """Returns the offset and divisor that scale values with these bounds."""
    has_bounds = np.maximum(np.abs(low), np.abs(high)) < _NO_BOUND
    low, high = np.where(has_bounds, low, 0.0), np.where(has_bounds, high, 0.0)
    offset = np.clip(0.0, low, high)
    size = np.maximum(high - offset, offset - low)
    is_plain = (size == 0.0) | ((size >= _PLAIN_RANGES[0]) & (size <= _PLAIN_RANGES[1]))
    return offset, np.where(is_plain, 1.0, size)
