"""Keeps the outcome of a new run's check of its data until they are loaded into the replay buffer.

The check precedes the run, whose settings depend on it, so the two share no object. Replaying
game records is slow, and their episodes are therefore kept, compressed, instead of read again.
"""

import pickle
import zlib
from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field

from muzero.data.episode import Episode


@dataclass(slots=True)
class CheckedData:
    """One complete pass over recorded data."""

    files: Hashable
    """Identifies the files and which of their records are used."""
    conversion: Hashable | None
    """Identifies the settings that the kept episodes depend on; None if none are kept."""
    num_steps: int = 0
    _packed: list[bytes] = field(default_factory=list)

    def add(self, episode: Episode) -> None:
        """Counts the next episode, and keeps it if `conversion` is set."""
        self.num_steps += episode.segment.count
        if self.conversion is not None:
            self._packed.append(zlib.compress(pickle.dumps(episode), level=1))

    def episodes(self) -> Iterator[Episode]:
        """Yields copies of the kept episodes."""
        return (pickle.loads(zlib.decompress(packed)) for packed in self._packed)


_latest: CheckedData | None = None


def keep(checked: CheckedData | None) -> None:
    """Replaces the kept pass. None releases its memory."""
    global _latest
    _latest = checked


def kept(files: Hashable) -> CheckedData | None:
    """Returns the kept pass if it was over these files."""
    return _latest if _latest is not None and _latest.files == files else None
