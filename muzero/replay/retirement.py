"""Finds stored positions that should no longer be sampled: overused or too old.

Shapes: `C` buffer capacity, `B` batch size, `n` rows found. A row is a buffer index.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled
from muzero.config.replay import ReplayConfig

IndexArray = npt.NDArray[np.int64]
Columns = dict[str, npt.NDArray[Any]]

_ANY_VERSION = np.iinfo(np.int64).min


@compiled()
def _older_rows(version, sampleable, oldest_kept, rows):  # type: ignore[no-untyped-def]
    """Write the sampleable rows with a version below `oldest_kept` to `rows` `[C]`.

    Returns their number, and the lowest version among the remaining sampleable rows.
    """
    found, lowest = 0, np.int64(1) << 62
    for row in range(version.shape[0]):
        if not sampleable[row]:
            continue
        if version[row] < oldest_kept:
            rows[found] = row
            found += 1
        elif version[row] < lowest:
            lowest = np.int64(version[row])
    return found, lowest


class Retirement:
    """Applies the limits `replay.max_times_sampled` and `replay.max_behaviour_age`.

    They correspond to sample reuse and staleness in OpenAI Five.
    """

    def __init__(self, config: ReplayConfig) -> None:
        self._max_times, self._max_age = config.max_times_sampled, config.max_behaviour_age
        self._lowest_version = _ANY_VERSION  # lower bound on the versions of sampleable rows

    def used_up(self, columns: Columns, slot: IndexArray) -> IndexArray:
        """Return the unique rows `[n]` among `slot` `[B]` that reached `max_times_sampled`."""
        if self._max_times is None:
            return slot[:0]
        often: IndexArray = np.unique(slot[columns["times_sampled"][slot] >= self._max_times])
        return often

    def outdated(self, columns: Columns, newest_version: int) -> IndexArray:
        """Return the sampleable rows more than `max_behaviour_age` below `newest_version`.

        The rows are in ascending order. The buffer is scanned only if there can be any.
        """
        if self._max_age is None or newest_version - self._max_age <= self._lowest_version:
            return np.zeros(0, np.int64)
        version = columns["behaviour_version"]
        rows = np.empty(len(version), np.int64)
        oldest_kept = newest_version - self._max_age
        found, self._lowest_version = _older_rows(version, columns["sampleable"], oldest_kept, rows)
        return rows[:found]

    def note_new(self, version: npt.NDArray[np.integer]) -> None:
        """Record the behaviour versions of newly added positions."""
        self._lowest_version = min(self._lowest_version, int(version.min()))

    def forget(self) -> None:
        """Reset the cached version bound after the buffer's contents were replaced."""
        self._lowest_version = _ANY_VERSION
