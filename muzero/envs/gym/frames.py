"""Converts Gymnasium observations to frames, based on their space rather than their dtype.

Shapes: `*F` shape of one frame.
"""

from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import Space, spaces

from muzero.config.environments import FEW_CHANNELS, FLOAT_BOOLEANS, SCALES_BY_DTYPE, GymConfig
from muzero.envs.interface import reading_interface, saved_interface
from muzero.envs.layout import FrameLayout, ObservationPart
from muzero.envs.normalization import Moments, Normalizer, Tolerance, rescaling, statistics

MASK = "action_mask"
_NO_BOUND = 2.0**31 - 1  # the largest int32, which spaces use to mean "unbounded"
_PLAIN_RANGES = (0.1, 10.0)  # values of order 1 are not rescaled
_MOST_FEATURES = 100_000

_Path = tuple[str | int, ...]
_Numbers = npt.NDArray[np.float64]
Leaf = tuple[_Path, Space[Any]]
"""A space that is not a Dict or Tuple, with the keys that lead to it."""
ACTION_PATH: _Path = (MASK, "previous_action")
"""Marks the leaf for `env.previous_action`. No observation has it, since masks are not leaves."""


class _Choices:
    """Flattens a `MultiDiscrete` space. Gymnasium takes as long for that as a game for its step."""

    def __init__(self, space: spaces.MultiDiscrete) -> None:
        self._space = space
        self._sizes = space.nvec.astype(np.int64).ravel()
        self._offsets = self._sizes.cumsum() - self._sizes
        self._length = spaces.flatdim(space)

    def one_hot(self, value: Any) -> npt.NDArray[Any] | None:
        """Returns None unless `value` is an array of the space, with its dtype."""
        space = self._space
        form = space.shape, space.dtype
        if type(value) is not np.ndarray or (value.shape, value.dtype) != form:
            return None
        indices = np.subtract(value, space.start, dtype=np.int64).ravel()
        if np.count_nonzero((indices < 0) | (indices >= self._sizes)):
            return None
        row = np.zeros(self._length, space.dtype)
        row[self._offsets + indices] = 1
        return row


class GymFrames:
    """Converts observations of `space` to frames `[*F]`.

    A single `Box` keeps its layout, `[features]` or `[channels, height, width]`. All other spaces
    are flattened as by gymnasium.wrappers.FlattenObservation: `Discrete` and `MultiDiscrete` become
    one-hot, and the rest is concatenated unchanged. Bounded values are shifted by the point of
    their range closest to 0, then divided by the range unless it is of order 1. In two-player
    games, one extra constant channel (or feature) holds the player to move.
    """

    def __init__(
        self,
        space: Space[Any] | None,
        config: GymConfig,
        *,
        channels_last: bool = False,
        leaves: Sequence[Leaf] | None = None,
        saved: dict[str, Any] | None = None,
    ):
        """Raises ValueError if `space` is not supported.

        Args:
            channels_last: The environment is known to be channels-last for any channel count.
            leaves: The parts to convert; by default all of `space`.
            saved: The saved channel layout and statistics of these parts; by default those in
                `env.interface`.
        """
        self.name = config.id
        self.notes: list[str] = []
        """Non-obvious decisions about how observations are interpreted."""
        self._two_players = config.num_players == 2
        if leaves is None:
            assert space is not None
            leaves = list(leaves_of(config.id, space))
        self.leaves = leaves
        if not sum(spaces.flatdim(part) for _, part in self.leaves):
            raise ValueError(
                f"env.id={config.id} has the observation space {space}, which holds no number; "
                "give the agent at least one, such as a constant 0"
            )
        only = self.leaves[0][1] if len(self.leaves) == 1 else None
        boxes: list[Any] = [spaces.flatten_space(part) for _, part in self.leaves]
        low = np.concatenate([box.low.astype(np.float64) for box in boxes])
        high = np.concatenate([box.high.astype(np.float64) for box in boxes])
        self.box_shape = only.shape if isinstance(only, spaces.Box) else None
        """Shape of an observation that is a single Box; otherwise None."""
        self._plain_form = None
        if isinstance(space, spaces.Box) and only is not None:
            self._plain_form = (space.shape, space.dtype)
        shape = self.box_shape or (len(low),)
        if self.box_shape is None:
            action = " and the previous action" if config.previous_action else ""
            self.notes.append(
                f"observations of {space}{action} become {len(low)} features, as "
                "gymnasium.wrappers.FlattenObservation makes them"
            )
        byte_types = (np.uint8,) if FLOAT_BOOLEANS in config.compatibility else (np.uint8, np.bool_)
        saved = saved_interface(config) if saved is None else saved
        are_bytes = all(_is_discrete(part, byte_types) for _, part in self.leaves)
        offset, divisor = _scaling(low, high)
        if SCALES_BY_DTYPE in config.compatibility and self.box_shape is not None:
            offset, divisor = np.zeros_like(low), np.full_like(low, 255.0 if are_bytes else 1.0)
        # Keep uint8, at a quarter of the memory, if the network can scale it by one factor.
        stay = are_bytes and not offset.any() and bool((divisor == divisor[0]).all())
        stay = stay and "normalization" not in saved
        self.frame_dtype: np.dtype[Any] = np.dtype(np.uint8 if stay else np.float32)
        self.observation_scale = float(1.0 / divisor[0]) if stay else 1.0
        """The value of `EnvSpec.observation_scale`."""
        self.player_value = divisor[0] if stay else 1.0
        """What the channel of the player to move holds for player 1."""
        self.scaling: tuple[_Numbers, _Numbers] | None = None
        """Offset and divisor, in the shape of the observation; None if values are not scaled."""
        if not stay and (offset.any() or (divisor != 1.0).any()):
            self.scaling = _compact(offset, shape), _compact(divisor, shape)
        self._bounds = _compact(low, shape), _compact(high, shape)
        self.channels_last = len(shape) == 3 and self._has_channels_last(
            shape, config, are_bytes=are_bytes, is_known=channels_last
        )
        self.channels_last = bool(saved.get("channels_last", self.channels_last))
        if self.channels_last:
            shape = (shape[2], shape[0], shape[1])
        elif len(shape) == 2:
            shape = (1, *shape)
        self.shape = shape
        """Shape of a frame without the player to move."""
        self.frame_shape: tuple[int, ...] = (shape[0] + self._two_players, *shape[1:])
        self.normalizer: Normalizer | None = None
        if "normalization" in saved:
            with reading_interface():
                self.normalizer = Normalizer(saved["normalization"], shape)
        self._choices = {
            path: _Choices(part) for path, part in leaves if type(part) is spaces.MultiDiscrete
        }
        self._integers = range(0)
        if isinstance(space, spaces.Discrete) and only is not None:
            self._integers = range(int(space.start), int(space.start + space.n))
        given_shape = shape if self.box_shape is None else self.box_shape
        self._is_unchanged = self.is_plain and self.frame_shape == given_shape
        self.layout: FrameLayout | None = None
        """The value of `EnvSpec.layout`."""
        if len(leaves) > 1 and (config.structured_observations or config.previous_action):
            self.layout = self._named_parts()

    def _named_parts(self) -> FrameLayout:
        shapes = [
            part.shape if isinstance(part, spaces.Box) and part.shape else (spaces.flatdim(part),)
            for _, part in self.leaves
        ] + [(1,)] * self._two_players
        names = part_names(self.leaves, with_player=self._two_players)
        dtype, scale = self.frame_dtype.name, self.observation_scale
        return FrameLayout(
            tuple(
                ObservationPart(name, tuple(map(int, shape)), dtype, scale)
                for name, shape in zip(names, shapes, strict=True)
            )
        )

    @property
    def converters(self) -> list["GymFrames"]:
        """The converters whose results make up a frame, as in `PackedFrames`: only this one."""
        return [self]

    @property
    def is_plain(self) -> bool:
        """Whether an observation with the frame's shape can be used as the frame unchanged."""
        return self.scaling is None and self.normalizer is None and not self.channels_last

    @property
    def normalizable(self) -> npt.NDArray[np.bool_]:
        """`[*F]` mask of the elements `env.normalize_observations` affects, without the player."""
        return self._elements_except((np.uint8, np.bool_))

    @property
    def rescalable(self) -> npt.NDArray[np.bool_]:
        """Like `normalizable`, for `rescaling`, which also applies to bytes."""
        return self._elements_except((np.bool_,))

    def _elements_except(self, dtypes: tuple[type, ...]) -> npt.NDArray[np.bool_]:
        flags = [
            path != ACTION_PATH and not _is_discrete(part, dtypes) for path, part in self.leaves
        ]
        sizes = [spaces.flatdim(part) for _, part in self.leaves]
        return np.repeat(flags, sizes).reshape(self.shape)

    def normalization(self, moments: Moments) -> dict[str, Any]:
        """Returns the statistics to save in `env.interface`, given the moments of the frames."""
        return statistics(moments, self.normalizable)

    def rescaling(self, moments: Moments, tolerance: Tolerance) -> dict[str, Any] | None:
        """Like `normalization`, by the ranges of the frames; None if they need no rescaling."""
        low, high = (
            each[: self.shape[0]] * self.observation_scale for each in (moments.low, moments.high)
        )
        if (known := self.normalizer) is not None:
            low, high = (each * known.std + known.mean for each in (low, high))
        return rescaling(low, high, self.rescalable, tolerance)

    def is_finite(self, frames: npt.NDArray[Any]) -> bool:
        """Returns whether frames hold no NaN or infinity."""
        return frames.dtype.kind != "f" or np.count_nonzero(np.isfinite(frames)) == frames.size

    def non_finite(self, frame: npt.NDArray[Any]) -> str:
        """Names the first NaN or infinite entry of `frame` as the environment indexes it."""
        values = frame[: self.shape[0]]
        values = (values.transpose(1, 2, 0) if self.channels_last else values).ravel()
        indices = np.flatnonzero(~np.isfinite(values))
        offset, value = int(indices[0]), values[indices[0]]
        parts = iter(self.leaves)
        path, part = next(parts)
        while offset >= spaces.flatdim(part):
            offset -= spaces.flatdim(part)
            path, part = next(parts)
        if path == ACTION_PATH:
            return f"the previous action holds {value}"
        index = ", ".join(map(str, np.unravel_index(offset, part.shape or ())))
        entry = f"observation{_format_path(path) if path else ''}{index and f'[{index}]'}"
        more = f" (and {len(indices) - 1} more)" if len(indices) > 1 else ""
        return f"{entry} is {'NaN' if np.isnan(value) else f'{value} as a float32'}{more}"

    @property
    def bounds(self) -> tuple[_Numbers, _Numbers]:
        """`[*F]` lowest and highest frame that the space allows, without the player to move."""
        low, high = map(self._scaled, self._bounds)
        return low.reshape(self.shape), high.reshape(self.shape)

    def frame(
        self, observation: Any, to_play: int = 0, previous_action: npt.NDArray[Any] | None = None
    ) -> npt.NDArray[Any]:
        """Returns the `[*F]` frame of an observation. Raises ValueError if it does not fit.

        Args:
            previous_action: The result of `encode_action`; None at the start of an episode.
        """
        array = observation
        # An array with the declared shape and dtype skips the checks, which take as long as a step
        # of a cheap environment.
        if type(array) is np.ndarray and (array.shape, array.dtype) == self._plain_form:
            if self._is_unchanged:
                return array
        elif type(array) is int and array in self._integers:
            array = np.zeros(len(self._integers), self.frame_dtype)
            array[observation - self._integers.start] = 1
            if self._is_unchanged:
                return array
        else:
            values = [
                _action_values(previous_action, part)
                if path == ACTION_PATH
                else self._values(observation, path, part)
                for path, part in self.leaves
            ]
            array = np.concatenate(values) if self.box_shape is None else values[0]
        array = self._scaled(array).reshape(self.shape)
        if self.normalizer is not None:
            array = self.normalizer(array)
        if not self._two_players:
            return array
        frame = np.empty(self.frame_shape, self.frame_dtype)
        frame[:-1] = array
        frame[-1] = to_play * self.player_value
        return frame

    def _scaled(self, array: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Returns the values as the network sees them, channels first."""
        if self.scaling is not None:
            offset, divisor = self.scaling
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
        if type(part) is spaces.Discrete and type(observation) in (int, np.int64):
            # `contains` and `flatten` take as long as a step of a small game.
            one_hot = np.zeros(part.n, part.dtype)
            if 0 <= (index := observation - int(part.start)) < len(one_hot):
                one_hot[index] = 1
                return one_hot
        if path in self._choices and (row := self._choices[path].one_hot(observation)) is not None:
            return row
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
        if SCALES_BY_DTYPE in config.compatibility:
            return are_bytes and shape[2] in (1, 3, 4)
        is_shortest = shape[2] < min(shape[:2])
        if FEW_CHANNELS in config.compatibility:
            is_last = is_shortest and shape[2] <= 4
        elif is_known:
            return True
        else:
            # Gymnasium's convention decides a tie. Seats save no layout, and flatten it anyway.
            is_tie = shape[0] == shape[2] < shape[1] and not config.seats
            is_last = is_shortest or is_tie or shape[0] == shape[1] != shape[2]
        form, other = "[channels, height, width]", "last"
        if is_last:
            form, other = "[height, width, channels]", "first"
        self.notes.append(
            f"observations {list(shape)} are read as {form}; set env.channels={other} if their "
            f"channels come {other}"
        )
        return is_last


def _action_values(encoded: npt.NDArray[Any] | None, space: Space[Any]) -> npt.NDArray[Any]:
    size = spaces.flatdim(space)
    if encoded is not None and encoded.shape != (size,):
        raise ValueError(f"the previous action has {encoded.size} values; expected {size}")
    return np.zeros(size, np.float32) if encoded is None else encoded


def part_names(leaves: Sequence[Leaf], *, with_player: bool) -> list[str]:
    """Returns a distinct name for each leaf, followed by one for the player to move if needed."""
    wanted = [
        "previous_action" if path == ACTION_PATH else ".".join(map(str, path)) or "observation"
        for path, _ in leaves
    ]
    names: list[str] = []
    for name in wanted + ["to_play"] * with_player:
        while name in names:
            name += "_"
        names.append(name)
    return names


def leaves_of(name: str, space: Space[Any], path: _Path = ()) -> Iterator[Leaf]:
    """Yields the path and space of each leaf of `space`, except the action mask."""
    if isinstance(space, spaces.Dict | spaces.Tuple):
        inner = space.spaces.items() if isinstance(space, spaces.Dict) else enumerate(space.spaces)
        for key, part in inner:
            if key != MASK:
                yield from leaves_of(name, part, (*path, key))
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
            count = space.shape[0]
            stacked = (
                f". If these are {count} stacked frames, as from FrameStackObservation, remove "
                f"that wrapper and set env.num_stacked_frames={count}. A screen of flat colours "
                "needs no stack, which would keep it from being read as sprites"
            )
            raise ValueError(
                f"env.id={name} has observations of the shape {space.shape}; they must be flat or "
                f"[channels, height, width]{stacked if len(space.shape) == 4 else ''}"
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


def _compact(values: _Numbers, shape: tuple[int, ...]) -> _Numbers:
    """Reshapes `values`. Equal ones of a large image, which each environment has, are one view."""
    if values.size > _MOST_FEATURES and (values == values[0]).all():
        return np.broadcast_to(values[0], shape)
    return values.reshape(shape)


def _scaling(low: _Numbers, high: _Numbers) -> tuple[_Numbers, _Numbers]:
    """Returns the offset and divisor that scale values with these bounds."""
    has_bounds = np.maximum(np.abs(low), np.abs(high)) < _NO_BOUND
    low, high = np.where(has_bounds, low, 0.0), np.where(has_bounds, high, 0.0)
    offset = np.clip(0.0, low, high)
    size = np.maximum(high - offset, offset - low)
    is_plain = (size == 0.0) | ((size >= _PLAIN_RANGES[0]) & (size <= _PLAIN_RANGES[1]))
    return offset, np.where(is_plain, 1.0, size)
