"""Resizes a saved replay buffer, for runs that resume with a different `replay.capacity`."""

from typing import Any

import numpy as np
import numpy.typing as npt

_ROW, LENGTH = 0, 1  # columns of the segment table, as in `StoredSegment`

Arrays = dict[str, npt.NDArray[Any]]


def segment_rows(segments: npt.NDArray[np.int64], capacity: int) -> npt.NDArray[np.int64]:
    """Returns the rows of all positions of a table of segments, in its order."""
    lengths = segments[:, LENGTH]
    # Offset of each position within its segment.
    offset = np.arange(lengths.sum()) - np.repeat(np.cumsum(lengths) - lengths, lengths)
    rows: npt.NDArray[np.int64] = (np.repeat(segments[:, _ROW], lengths) + offset) % capacity
    return rows


def resized(arrays: Arrays, meta: dict[str, Any], capacity: int) -> tuple[Arrays, dict[str, Any]]:
    """Converts a `Storage.state` to `capacity` positions, keeping the newest segments.

    Args:
        arrays: The saved storage arrays, and any others with one entry per position.
    """
    saved, segments = meta["capacity"], arrays["segments"]
    if saved == capacity:
        return arrays, meta
    newest_first = np.cumsum(segments[::-1, LENGTH])
    segments = segments[len(segments) - np.searchsorted(newest_first, capacity, side="right") :]
    ends = np.cumsum(segments[:, LENGTH])
    starts, total = ends - segments[:, LENGTH], int(ends[-1]) if len(ends) else 0
    rows = segment_rows(segments, saved)
    moved = {name: array[rows] for name, array in arrays.items() if name != "segments"}
    moved["segments"] = np.column_stack([starts, segments[:, LENGTH:]])
    return moved, meta | {"capacity": capacity, "next_row": total % capacity}
