"""Resizes a saved replay buffer, for runs that resume with a different `replay.capacity`."""

from typing import Any

import numpy as np
import numpy.typing as npt

_ROW, _LENGTH = 0, 1  # columns of the segment table, as in `StoredSegment`

Arrays = dict[str, npt.NDArray[Any]]


def resized(arrays: Arrays, meta: dict[str, Any], capacity: int) -> tuple[Arrays, dict[str, Any]]:
    """Converts a `Storage.state` to `capacity` positions, keeping the newest segments.

    Args:
        arrays: The saved storage arrays, and any others with one entry per position.
    """
    saved, segments = meta["capacity"], arrays["segments"]
    if saved == capacity:
        return arrays, meta
    newest_first = np.cumsum(segments[::-1, _LENGTH])
    segments = segments[len(segments) - np.searchsorted(newest_first, capacity, side="right") :]
    ends = np.cumsum(segments[:, _LENGTH])
    starts, total = ends - segments[:, _LENGTH], int(ends[-1]) if len(ends) else 0
    # Offset of each position within its segment.
    offset = np.arange(total) - np.repeat(starts, segments[:, _LENGTH])
    rows = (np.repeat(segments[:, _ROW], segments[:, _LENGTH]) + offset) % saved
    moved = {name: array[rows] for name, array in arrays.items() if name != "segments"}
    moved["segments"] = np.column_stack([starts, segments[:, _LENGTH:]])
    return moved, meta | {"capacity": capacity, "next_row": total % capacity}
