"""Stacked observations as indices into a table of frames.

Consecutive observations share all but one of their frames. An Atari sample with its next and
bootstrap observations consists of 48 frames, of which at most 14 differ.

Shapes: `N` frames in the table, `S` stacked frames, `*F` frame shape, `*O` observation shape.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal

import numpy as np
import numpy.typing as npt

FrameFormat = Literal["stacked", "distinct", "indexed"]
"""How a batch holds its observations.

- `stacked`: as arrays.
- `distinct`: as `FrameStacks` over one copy of the frames in use, to send to another process.
- `indexed`: as `FrameStacks` over the replay buffer itself, valid until the next insertion.
"""


@dataclass(frozen=True, slots=True, eq=False)
class FrameStacks:
    """Observations `[..., *O]` that are stacked on demand. Indexing and `np.asarray` stack them."""

    frames: npt.NDArray[Any]
    """`[N, *F]`."""
    index: npt.NDArray[np.int64]
    """`[..., S]` the frames of each observation, oldest first."""
    observation_shape: tuple[int, ...]

    @property
    def shape(self) -> tuple[int, ...]:
        """Shape of the stacked observations."""
        return (*self.index.shape[:-1], *self.observation_shape)

    @property
    def dtype(self) -> np.dtype[Any]:
        """Type of the frames."""
        return self.frames.dtype

    def __len__(self) -> int:
        return len(self.index)

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> npt.NDArray[Any]:
        return np.asarray(self.frames[self.index].reshape(self.shape), dtype)

    def __getitem__(self, key: Any) -> npt.NDArray[Any]:
        return np.asarray(self.select(key))

    def select(self, key: Any) -> "FrameStacks":
        """Indexes the axes before `*O` without copying frames."""
        return replace(self, index=self.index[key])

    def swapaxes(self, first: int, second: int) -> "FrameStacks":
        """Swaps two of the axes before `*O` without copying frames."""
        return replace(self, index=self.index.swapaxes(first, second))


def distinct_frames(
    stacks: Mapping[str, FrameStacks],
) -> tuple[npt.NDArray[np.int64], dict[str, npt.NDArray[np.int64]]]:
    """Returns the sorted frames that `stacks` use in their common table, and indices into those."""
    used = np.unique(np.concatenate([each.index.ravel() for each in stacks.values()]))
    return used, {name: np.searchsorted(used, each.index) for name, each in stacks.items()}
