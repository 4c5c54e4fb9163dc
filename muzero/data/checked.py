"""Keeps the outcome of a new run's check of its data until they are loaded into the replay buffer.

The check precedes the run, whose settings depend on it, so the two share no object. Replaying
game records is slow, and their episodes are therefore kept, compressed, instead of read again.
"""

import pickle
from collections.abc import Hashable, Iterator
from compression import zstd
from dataclasses import dataclass, field

from muzero.data.episode import Episode


@dataclass(slots=True)
class CheckedData:
    """One complete pass over recorded data."""

    files: Hashable
    """Identifies the files and which of their records are used."""
    max_steps: int | None
    conversion: Hashable | None
    """Identifies the settings that the kept episodes depend on; None if none are kept."""
    num_steps: int = 0
    _packed: list[bytes] = field(default_factory=list)

    def add(self, episode: Episode) -> None:
        """Counts the next episode, and keeps it if `conversion` is set."""
        self.num_steps += episode.segment.count
        if self.conversion is not None:
            self._packed.append(zstd.compress(pickle.dumps(episode, 5), level=1))

    def episodes(self) -> Iterator[Episode]:
        """Yields copies of the kept episodes."""
        return (pickle.loads(zstd.decompress(packed)) for packed in self._packed)


_latest: CheckedData | None = None


def keep(checked: CheckedData | None) -> None:
    """Replaces the kept pass. None releases its memory."""
    global _latest
    _latest = checked


def kept(files: Hashable, max_steps: int | None) -> CheckedData | None:
    """Returns the kept pass if it was over these files, and ended where this limit would."""
    if _latest is None or _latest.files != files:
        return None
    reached = {x if x and x <= _latest.num_steps else None for x in (max_steps, _latest.max_steps)}
    return _latest if len(reached) == 1 else None
