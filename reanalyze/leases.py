"""Reanalyze bookkeeping: leases positions from the replay buffer and writes back new targets.

Shapes: `n` positions, `T` size of a policy target, `A` actions, `*O` observation shape.
"""

from dataclasses import asdict, dataclass
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.replay.buffer import IndexArray, ReplayBuffer, StoredTargets
from muzero.replay.imagined import Records
from muzero.replay.storage import RootPositions


class Roots(NamedTuple):
    """The inputs of a search."""

    observation: npt.NDArray[Any]
    """`[n, *O]` stacked observations."""
    legal: npt.NDArray[np.bool_]
    """`[n, A]` legal actions."""


@dataclass(frozen=True, slots=True)
class Refreshed:
    """New targets for `n` positions."""

    policy: npt.NDArray[np.floating]
    """`[n, T]` policy target in the format of `Slots.target`."""
    root_value: npt.NDArray[np.floating]
    """`[n]` search value for the player to move."""
    version: int
    """Version of the weights used for the search."""
    is_sampled: bool = False
    """Whether the policy covers only the actions that this search sampled."""
    qvalues: npt.NDArray[np.floating] | None = None
    """`[n, A]` search values of all actions; None if not needed."""
    imagined: Records | None = None
    """The positions that the targets are for, if they go to the buffer's pool."""
    trust: float = 1.0
    """Of the model, which decides the work of the next leases for that pool."""


@dataclass(frozen=True, slots=True)
class Lease:
    """Positions reserved for reanalyze, identified by slot and generation."""

    slot: npt.NDArray[np.int64]
    """`[n]` indices in the replay buffer."""
    positions: RootPositions
    """Inputs for the search."""


@dataclass(slots=True)
class _Totals:
    searched: int = 0
    written: int = 0
    dropped: int = 0
    returns: int = 0


@dataclass(slots=True)
class _Queued:
    """Counters of the batches that were searched ahead of the learner."""

    discarded: int = 0
    used: int = 0
    """Since the last report."""
    age: int = 0
    """Sum over those."""


class ReanalyzeWorker:
    """Takes leases from the replay buffer, writes back the results and records metrics.

    Between `take` and `give_back`, a `Refresher` searches the leased positions. It does not access
    the buffer, so it can run in another process.
    """

    def __init__(self) -> None:
        self.totals = _Totals()
        self._age = self._value_change = self._policy_change = 0.0
        self._batches = self._policy_batches = 0
        self._queued: _Queued | None = None

    def take(
        self, replay: ReplayBuffer, count: int, *, version: int, learner_step: int
    ) -> Lease | None:
        """Lease up to `count` of the stalest positions; None if none is older than `version`.

        A buffer with a pool leases random positions instead, so that new ones need not wait:
        single ones to imagine from, or parts of episodes whose returns are refreshed.
        """
        if replay.imagined is not None and replay.size and not replay.imagined.imagines_next():
            return Lease(*replay.episodes(count))
        slots = replay.stalest(count, version) if replay.imagined is None else replay.starts(count)
        if len(slots) == 0:
            return None
        return self.take_rows(replay, slots, learner_step=learner_step)

    def take_rows(
        self, replay: ReplayBuffer, slots: npt.NDArray[np.int64], *, learner_step: int
    ) -> Lease:
        """Lease the positions `slots` `[n]`, regardless of their age."""
        positions = replay.roots(slots)
        self._age += float(np.mean(learner_step - positions.target_version))
        return Lease(slots, positions)

    def give_back(self, replay: ReplayBuffer, lease: Lease, result: Refreshed) -> None:
        """Write the new targets. Results for evicted positions are dropped and counted."""
        if result.imagined is None:
            self._write(replay, lease.slot, lease.positions.generation, lease.positions, result)
            return
        assert replay.imagined is not None
        replay.imagined.add(result.imagined)
        replay.imagined.trust = result.trust
        self.totals.returns += int(result.imagined["is_real"].sum())
        self.totals.searched += len(result.imagined)
        self.totals.written += len(result.imagined)
        self._age = 0.0

    def write_back(
        self,
        replay: ReplayBuffer,
        slot: IndexArray,
        generation: IndexArray,
        result: Refreshed,
        *,
        learner_step: int,
    ) -> None:
        """Like `give_back`, for positions `slot` `[n]` that were searched without a lease."""
        old = replay.stored_targets(slot)
        self._age += float(np.mean(learner_step - old.target_version))
        self._write(replay, slot, generation, old, result)

    def note_batch(self, age: int, *, is_discarded: bool) -> None:
        """Count a queued batch whose search used weights that are now `age` learner steps old."""
        queued = self._queued = self._queued or _Queued()
        if is_discarded:
            queued.discarded += 1
        else:
            queued.used, queued.age = queued.used + 1, queued.age + age

    def _write(
        self,
        replay: ReplayBuffer,
        slot: IndexArray,
        generation: IndexArray,
        old: RootPositions | StoredTargets,
        result: Refreshed,
    ) -> None:
        self._value_change += float(np.abs(result.root_value - old.root_value).mean())
        # Fast searches leave no policy to compare with, and policies over different sampled actions
        # are not comparable.
        if old.has_policy.any() and not result.is_sampled:
            change = 0.5 * np.abs(result.policy - old.policy).sum(axis=1)[old.has_policy]
            self._policy_change += float(change.mean())
            self._policy_batches += 1
        written, dropped = replay.write_back(
            slot,
            generation,
            result.policy,
            result.root_value,
            result.version,
            result.qvalues,
        )
        self.totals.searched += len(slot)
        self.totals.written += written
        self.totals.dropped += dropped
        self._batches += 1

    def report(self) -> dict[str, float]:
        """Return the `reanalyze/*` metrics: run totals, and means since the last report."""
        report: dict[str, float] = {
            "reanalyze/positions": self.totals.searched,
            "reanalyze/written": self.totals.written,
            "reanalyze/dropped": self.totals.dropped,
        }
        if self.totals.returns:
            report["reanalyze/refreshed_returns"] = self.totals.returns
        if self._batches:
            report["reanalyze/target_age"] = self._age / self._batches
            report["reanalyze/value_change"] = self._value_change / self._batches
        if self._policy_batches:
            report["reanalyze/policy_change"] = self._policy_change / self._policy_batches
        self._age = self._value_change = self._policy_change = 0.0
        self._batches = self._policy_batches = 0
        if (queued := self._queued) is not None:
            report["reanalyze/discarded_batches"] = queued.discarded
            if queued.used:
                report["reanalyze/weights_age"] = queued.age / queued.used
            queued.used = queued.age = 0
        return report

    def state(self) -> dict[str, Any]:
        """Return the JSON-serializable state for `restore`."""
        batches = [self._batches, self._policy_batches]
        sums = [self._age, self._value_change, self._policy_change, *batches]
        queued = {} if self._queued is None else {"queued": asdict(self._queued)}
        return {"totals": asdict(self.totals), "sums": sums, **queued}

    def restore(self, state: dict[str, Any]) -> None:
        """Restore the result of `state`."""
        self.totals = _Totals(**state["totals"])
        self._age, self._value_change, self._policy_change, *batches = state["sums"]
        self._batches, self._policy_batches = batches
        self._queued = _Queued(**state["queued"]) if "queued" in state else None
