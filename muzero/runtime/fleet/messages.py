"""Messages between the fleet's processes. Leases need torch, so they are in `leases.py`.

A message that changes state carries a stamp or a ticket, so that a duplicate is harmless.
"""

from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.replay.batch import Batch
from muzero.replay.storage import RootPositions

SELFPLAY, REANALYZE = "selfplay", "reanalyze"
PriorityUpdate = tuple[npt.NDArray[np.int64], npt.NDArray[np.int64], npt.NDArray[np.float32]]
"""Slots, generations and value errors of a batch, `[B]` each."""
SAVED_WORKERS = 2
"""Workers whose unfinished episodes a checkpoint holds. The others start new ones on a resume."""


class ShardLost(RuntimeError):
    """A replay shard does not respond. The supervisor restarts it as a new incarnation."""


class StoreLost(RuntimeError):
    """The weight store does not respond. It is restarted, and the learner fills it again."""


@dataclass(frozen=True, slots=True)
class ShardAddress:
    """Identifies a running replay shard."""

    index: int
    incarnation: int
    handle: Any
    """The actor."""

    @property
    def name(self) -> str:
        """The name for messages, such as `replay shard 1`."""
        return f"replay shard {self.index}"


@dataclass(frozen=True, slots=True)
class ServerAddress:
    """Identifies a running inference server."""

    index: int
    incarnation: int
    handle: Any
    """The actor."""
    node: str
    """Ray's id of its node."""
    ticket: Any
    """Lets clients on the same host attach through shared memory."""


@dataclass(frozen=True, slots=True)
class InsertAck:
    """A shard's response to an insert."""

    inserted: int
    """Positions for the sender to count. For a duplicate, those that were not yet counted."""
    is_repeated: bool
    """Whether the same message had arrived before."""


@dataclass(frozen=True, slots=True)
class Samples:
    """Batches from a shard."""

    batches: list[Batch]
    mass: float
    """Sum of the shard's sampling weights. Shards are sampled in proportion to it."""
    versions: list[int] | None = None
    """With `reanalyze.positions=sampled`, the version of the weights that searched each batch."""


@dataclass(frozen=True, slots=True)
class Positions:
    """Positions that a shard has leased for reanalyze."""

    ticket: int
    """Identifies them when the result is returned."""
    positions: RootPositions
    """Inputs for the search."""


@dataclass(slots=True, kw_only=True)
class LearnerStatus:
    """The learner's progress report. Sums and means cover the time since the previous one."""

    step: int
    """Number of completed learner steps."""
    last_step: int
    """Current estimate of the learner step at which training ends."""
    version: int
    """Version of the newest weights."""
    sampled: int
    """Positions sampled since this incarnation began."""
    means: dict[str, tuple[float, float]]
    """Sum and weight by metric."""
    lasts: dict[str, float]
    """Newest value by metric."""
    steps: int
    """Learner steps since the previous report."""
    seconds: float
    """Wall time since then."""
    busy_seconds: float
    """The part of it spent computing."""
    wait_seconds: dict[str, float]
    """The part spent waiting, by cause: `limiter`, `assembly`, `transfer`, `reanalyze`."""
    ready_batches: int
    """Batches ready now."""
    memory_bytes: int
    """Resident memory."""
    target_age: float
    """Median age of the sampled targets, in learner steps."""
    seconds_left: float | None = None
    """Of `runtime.minutes`."""
