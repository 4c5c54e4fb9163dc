"""The named parts of a structured observation, and their positions within a flat frame.

Replay, frame stacking and the inference protocol see only flat frames. The network's encoder turns
them back into parts.

Shapes: `B` frames, `R` elements in one frame.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import prod
from typing import Any

import numpy as np
import numpy.typing as npt

MAX_SIDE = 32
"""Of a grid of cells. A larger array is an image."""
_ALIGNMENT = 4
"""Packed parts start at multiples of this many bytes, so that float32 views are aligned."""


@dataclass(frozen=True, slots=True)
class ObservationPart:
    """One leaf of a Dict or Tuple observation, as it is stored."""

    name: str
    """Its keys and indices, joined by dots."""
    shape: tuple[int, ...]
    """Shape in one frame; `(channels, height, width)` for an image."""
    dtype: str
    """`uint8` or `float32`."""
    scale: float = 1.0
    """Factor applied after the conversion to floating point; 1/255 for uint8 images."""

    @property
    def size(self) -> int:
        """Number of values."""
        return prod(self.shape)


@dataclass(frozen=True, slots=True)
class FrameLayout:
    """The parts of a frame, in the order in which they are stored."""

    parts: tuple[ObservationPart, ...]
    is_packed: bool = False
    """Whether a frame holds the raw bytes of its parts, which lets their dtypes differ.

    Otherwise it holds their values, and all parts have the frame's dtype.
    """

    @property
    def size(self) -> int:
        """`R`, the number of elements in a frame."""
        return sum(self._padded(self._length(part)) for part in self.parts)

    def slices(self) -> Iterator[tuple[ObservationPart, slice]]:
        """Yields each part with its position in a frame."""
        start = 0
        for part in self.parts:
            yield part, slice(start, start + self._length(part))
            start += self._padded(self._length(part))

    def pack(self, arrays: Sequence[npt.NDArray[Any]]) -> npt.NDArray[np.uint8]:
        """Returns the packed frame `[R]` of one array per part."""
        frame = np.zeros(self.size, np.uint8)
        for (part, position), array in zip(self.slices(), arrays, strict=True):
            frame[position].view(part.dtype).reshape(part.shape)[...] = array
        return frame

    def unpack(self, frames: npt.NDArray[Any]) -> dict[str, npt.NDArray[Any]]:
        """Returns the unscaled parts of frames `[..., R]`, as `[..., *part.shape]` by name."""
        parts = {}
        for part, position in self.slices():
            values = frames[..., position]
            if self.is_packed:
                values = values.view(part.dtype)
            parts[part.name] = values.reshape(*frames.shape[:-1], *part.shape)
        return parts

    def _length(self, part: ObservationPart) -> int:
        return part.size * (np.dtype(part.dtype).itemsize if self.is_packed else 1)

    def _padded(self, length: int) -> int:
        return length + (-length % _ALIGNMENT if self.is_packed else 0)


def array_sides(frame_shape: tuple[int, ...], layout: FrameLayout | None) -> tuple[int, ...]:
    """Returns the rows and columns of a frame's largest part that has both; () if none has."""
    shapes = [frame_shape] if layout is None else [part.shape for part in layout.parts]
    sides = [shape[-2:] for shape in shapes if len(shape) > 1 and min(shape[-2:]) > 1]
    return max(sides, key=prod, default=())


def frame_values(layout: FrameLayout | None, frames: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Returns the numbers in frames `[B, *F]`: packed parts flattened, other frames unchanged."""
    if layout is None or not layout.is_packed:
        return frames
    parts = layout.unpack(frames).values()
    return np.concatenate([part.reshape(len(frames), -1) for part in parts], axis=1)
