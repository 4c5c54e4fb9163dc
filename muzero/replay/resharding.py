"""Redistributes saved replay buffers, for runs that resume with another number of shards."""

import heapq
from collections.abc import Iterable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.replay.resizing import LENGTH, Arrays, segment_rows

IndexArray = npt.NDArray[np.int64]

_NOT_COLUMNS = ("segments", "imagined")


class Resharding:
    """Deals the segments of saved buffers to `count` new ones, in the order of their age.

    Positions keep their targets, priorities and sample counts. The results are arguments of
    `ReplayBuffer.restore`, which fits them to its capacity.

    Args:
        states: The JSON of each saved buffer.
        tables: The array `segments` of each; empty if the positions were not saved.
    """

    def __init__(
        self, states: Sequence[dict[str, Any]], tables: Sequence[IndexArray], count: int
    ) -> None:
        self._states, self._count = states, count
        tables = tables or [np.zeros((0, LENGTH + 1), np.int64)]
        # Shards fill at the same rate, so the positions after a segment measure its age.
        age = np.concatenate([np.cumsum(table[::-1, LENGTH])[::-1] for table in tables])
        source = np.repeat(np.arange(len(tables)), [len(table) for table in tables])
        oldest_first = np.argsort(-age, kind="stable")
        self._segments = np.concatenate(tables)[oldest_first]
        self._source = source[oldest_first]
        self._target = _deal(self._segments[:, LENGTH], count)

    def state(self, index: int) -> dict[str, Any]:
        """Returns the JSON of a new buffer. Its counters are an equal part of the totals."""
        states, lengths = self._states, self._segments[self._target == index, LENGTH]
        like = states[index % len(states)]
        totals = {name: sum(each["counts"][name] for each in states) for name in like["counts"]}
        generator = np.random.PCG64([like["generator"]["state"]["state"], index])
        highest_error = max(each["priorities"]["highest_error"] for each in states)
        full = {"capacity": max(1, int(lengths.sum())), "next_row": 0}
        return like | {
            "storage": like["storage"] | full | {"next_generation": len(lengths)},
            "counts": {name: part_of(total, index, self._count) for name, total in totals.items()},
            "priorities": like["priorities"] | {"highest_error": highest_error},
            "generator": generator.state,
        }

    def arrays(self, index: int, saved: Iterable[Arrays]) -> Arrays:
        """Returns the arrays of a new buffer, reading those of one saved buffer at a time."""
        is_own = self._target == index
        segments, source = self._segments[is_own], self._source[is_own]
        lengths = segments[:, LENGTH]
        source_of_row = np.repeat(source, lengths)
        made: Arrays = {}
        for number, arrays in enumerate(saved):
            rows = segment_rows(
                segments[source == number], self._states[number]["storage"]["capacity"]
            )
            for name in arrays.keys() - _NOT_COLUMNS:
                column = arrays[name]
                if name not in made:
                    made[name] = np.empty((len(source_of_row), *column.shape[1:]), column.dtype)
                made[name][source_of_row == number] = column[rows]
            # Every buffer has a whole pool of recent imagined positions, so one of them suffices.
            if "imagined" in arrays and number == index % len(self._states):
                made["imagined"] = arrays["imagined"]
        made["generation"] = np.repeat(np.arange(len(lengths)), lengths)
        made["segments"] = np.column_stack([np.cumsum(lengths) - lengths, segments[:, LENGTH:]])
        return made


def part_of(total: int, index: int, count: int) -> int:
    """Returns one of `count` nearly equal parts that add up to `total`."""
    return total // count + (index < total % count)


def _deal(lengths: IndexArray, count: int) -> IndexArray:
    """Returns a buffer for each segment: from the newest on, the one with the fewest positions."""
    filled = [(0, index) for index in range(count)]
    target = np.empty(len(lengths), np.int64)
    for segment in reversed(range(len(lengths))):
        size, index = filled[0]
        heapq.heapreplace(filled, (size + int(lengths[segment]), index))
        target[segment] = index
    return target
