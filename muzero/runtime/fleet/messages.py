"""What the fleet's processes say to each other; leases, which need torch, are in `leases.py`.

Whatever changes something carries who sent it, in which incarnation and as which message, so that a repeated one does no harm.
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


class ShardLost(RuntimeError):
    """A replay shard does not answer; its data is gone or will be back with another incarnation."""


class StoreLost(RuntimeError):
    """The weight store does not answer; it will be back, and filled again by the learner."""


@dataclass(frozen=True, slots=True)
class ShardAddress:
    """A replay shard as others reach it."""

    index: int
    incarnation: int
    handle: Any
    """The actor."""

    @property
    def name(self) -> str:
        """For people: `replay shard 1`."""
        return f"replay shard {self.index}"


@dataclass(frozen=True, slots=True)
class ServerAddress:
    """An inference server as its clients reach it."""

    index: int
    incarnation: int
    handle: Any
    """The actor."""
    node: str
    """The host it is on, by Ray's name."""
    ticket: Any
    """What clients on its host attach with."""


@dataclass(frozen=True, slots=True)
class InsertAck:
    """What a shard did with an insert."""

    inserted: int
    """Positions that its sender may count: those of its first arrival, if this answer is the first that can reach it."""
    is_repeated: bool
    """Whether the same message had arrived before."""


@dataclass(frozen=True, slots=True)
class Samples:
    """Batches from a shard."""

    batches: list[Batch]
    mass: float
    """Sum of the shard's sampling weights: shards are drawn from in proportion to it."""
    versions: list[int] | None = None
    """With `reanalyze.positions=sampled`, the version of the weights that searched each batch."""


@dataclass(frozen=True, slots=True)
class Positions:
    """Positions of a reanalyze lease, keyed for the way back."""

    ticket: int
    """The shard's own number for them."""
    positions: RootPositions
    """What a search needs."""


@dataclass(slots=True, kw_only=True)
class LearnerStatus:
    """What the learner tells when it is asked; sums and means are since it was asked last."""

    step: int
    """Learner steps done."""
    last_step: int
    """The learner step at which training ends, as it looks now."""
    version: int
    """Version of the newest weights."""
    sampled: int
    """Positions sampled since this incarnation began."""
    means: dict[str, tuple[float, float]]
    """Sum and weight by metric."""
    lasts: dict[str, float]
    """Newest value by metric."""
    steps: int
    """Steps since it was asked last."""
    seconds: float
    """Wall time since then."""
    busy_seconds: float
    """Thereof computing."""
    wait_seconds: dict[str, float]
    """Thereof waiting, by cause: `limiter`, `assembly`, `transfer`, `reanalyze`."""
    ready_batches: int
    """Batches ready now."""
    memory_bytes: int
    """Resident memory."""
    target_age: float
    """Median age of the sampled targets, in learner steps."""
