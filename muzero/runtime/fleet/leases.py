"""Messages between the supervisor and the search workers."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from muzero.runtime.fleet.messages import ServerAddress, ShardAddress
from muzero.runtime.revision import Revision
from muzero.selfplay import Totals


@dataclass(frozen=True, slots=True, kw_only=True)
class Lease:
    """One chunk of work for a search worker."""

    kind: str
    """`selfplay` or `reanalyze`."""
    amount: int
    """Steps per environment, or chunks of stalest positions. Sampled reanalyze is limited by time.
    """
    reserved: int
    """Positions that the limiter has reserved for it."""
    learner_step: int
    """Determines the sampling temperature of self-play."""
    version: int
    """The learner's current version, from which ages are measured."""
    shard: ShardAddress
    """Where inserts go, or positions come from."""
    store: Any
    """The weight store's actor handle."""
    servers: Sequence[ServerAddress] = ()
    """The running inference servers."""
    revision: Revision | None = None
    """Set if the run has changed the depth or the dynamics of its searches since it started."""


@dataclass(slots=True, kw_only=True)
class LeaseReport:
    """The outcome of a lease."""

    lease: Lease
    inserted: int = 0
    """Positions that the shard has confirmed."""
    lost: int = 0
    """Positions that were dropped because no shard accepted them."""
    totals: Totals = field(default_factory=Totals)
    """Self-play counters of this lease."""
    searched: int = 0
    """Positions that reanalyze searched."""
    metrics: dict[str, float] = field(default_factory=dict)
    """Mean self-play metrics."""
    version: int = -1
    """Version of the acting weights that were used; -1 if none were."""
    seconds: float = 0.0
    """Duration of the lease."""
    split: dict[str, float] = field(default_factory=dict)
    """Seconds by activity: `search`, `insert`, `weights`, and `queue` for waiting on a full queue.
    """
    memory_bytes: int = 0
    """Resident memory of the worker."""
    used_local_inference: bool = False
    """Whether the worker ran the network itself because its inference server was lost."""
    warnings: Sequence[str] = ()
    """Those of `ConversionCheck`, for the log of the run."""
    copy_failure: str | None = None
    """Why a copy of the game has failed. Self-play pauses until the run gives up copies."""
