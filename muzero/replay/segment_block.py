"""Packs many segments into one block of arrays, for transfer between processes and for logs.

Shapes: `n` segments, `L` positions in all of them.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.replay.episode import COLUMNS, SCALARS, Segment


@dataclass(frozen=True, slots=True)
class SegmentBlock:
    """`n` segments with their positions concatenated."""

    arrays: dict[str, npt.NDArray[Any]]
    """`Segment` columns `[L, ...]`, plus `length`, `first`, `count` and `starts_episode` `[n]`."""

    @classmethod
    def of(cls, segments: Sequence[Segment]) -> "SegmentBlock":
        """Copy one or more segments into a block."""
        arrays = {
            name: np.concatenate([getattr(segment, name) for segment in segments])
            for name in COLUMNS
        }
        arrays["length"] = np.array([len(segment) for segment in segments], np.int64)
        for name in ("first", "count"):
            arrays[name] = np.array([getattr(segment, name) for segment in segments], np.int64)
        starts = [segment.starts_episode for segment in segments]
        arrays["starts_episode"] = np.array(starts, np.bool_)
        return cls(arrays)

    @property
    def num_sampled(self) -> int:
        """Number of positions that can be sampled."""
        return int(self.arrays["count"].sum())

    @property
    def nbytes(self) -> int:
        """Total size of the arrays in bytes."""
        return sum(array.nbytes for array in self.arrays.values())

    def segments(self) -> list[Segment]:
        """Return the segments as views into the block.

        Raises:
            ValueError: If the block is damaged.
        """
        missing = {*COLUMNS, *SCALARS, "length"} - set(self.arrays)
        if missing:
            raise ValueError(f"a block of segments lacks {', '.join(sorted(missing))}")
        length = np.atleast_1d(self.arrays["length"]).ravel()
        ends = np.cumsum(length)
        total = int(ends[-1]) if len(ends) else 0
        counts = dict.fromkeys(COLUMNS, total) | dict.fromkeys(SCALARS, len(length))
        fits = all(self.arrays[name].shape[:1] == (count,) for name, count in counts.items())
        if not fits or (length < 1).any():
            raise ValueError("a block of segments is damaged: its columns differ in length")
        found = []
        for index, end in enumerate(ends.tolist()):
            rows = slice(end - int(length[index]), end)
            columns = {name: self.arrays[name][rows] for name in COLUMNS}
            found.append(
                Segment(
                    **columns,
                    first=int(self.arrays["first"][index]),
                    count=int(self.arrays["count"][index]),
                    starts_episode=bool(self.arrays["starts_episode"][index]),
                )
            )
        return found
