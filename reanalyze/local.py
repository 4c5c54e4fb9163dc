"""Reanalyze in a local run: leases of stale positions, and refreshing of sampled batches."""

from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

from muzero.config.schema import Config
from muzero.metrics import Stopwatch
from muzero.network.base import MuZeroNetwork
from muzero.replay.batch import Batch
from muzero.replay.buffer import ReplayBuffer
from reanalyze.leases import Lease, ReanalyzeWorker
from reanalyze.prefetch import Arrays, Prefetcher, Submit
from reanalyze.refresh import Refresher
from reanalyze.sampled import SampleRefresher
from reanalyze.schedule import Schedule


class TargetNetwork(Protocol):
    """The periodically updated copy of the network that searches sampled batches."""

    @property
    def network(self) -> MuZeroNetwork:
        """The copy."""

    def version(self, num_steps_done: int) -> int:
        """Returns the learner step whose weights the copy holds after `num_steps_done` steps."""


class Learner(Protocol):
    """The part of the learner that reanalyze reads."""

    @property
    def num_steps_done(self) -> int:
        """Number of completed learner steps."""

    @property
    def target(self) -> TargetNetwork | None:
        """The target network, if there is one."""


class LocalReanalyze:
    """Provides reanalyze leases to the collector and batches to the learner.

    Args:
        timer: Records the time spent under `reanalyze`.
        refresher: Searches each sampled batch in this process, just before it is used.
        submit: Searches sampled batches in another process instead, ahead of the learner.
    """

    def __init__(
        self,
        config: Config,
        replay: ReplayBuffer,
        learner: Learner,
        timer: Stopwatch,
        *,
        refresher: Refresher | None = None,
        submit: Submit | None = None,
    ) -> None:
        self._replay, self._learner, self._timer = replay, learner, timer
        self._config, self._schedule = config.replay, Schedule(config.reanalyze)
        self.worker = ReanalyzeWorker()
        self._reanalyze = config.reanalyze
        self._samples: SampleRefresher | None = None
        if refresher is not None:
            self.search_with(refresher)
        self._prefetcher: Prefetcher | None = None
        if submit is not None:
            self._prefetcher = Prefetcher(replay, self.worker, config.reanalyze, submit)

    def search_with(self, refresher: Refresher) -> None:
        """Searches the sampled batches with `refresher` from now on."""
        self._samples = SampleRefresher(refresher, self.worker, self._reanalyze)

    def num_due(self, played: int) -> int:
        """Returns the number of positions due for a refresh after `played` environment steps."""
        limiter = self._replay.limiter
        if limiter.ended:  # continue at the rate that self-play would have had
            sampled = limiter.samples / self._config.samples_per_insert
            played = max(played, self._config.min_size + int(sampled))
        with self._timer.measure("reanalyze"):
            return self._schedule.due(
                self._replay,
                learner_step=self._learner.num_steps_done,
                refreshed=self.worker.totals.searched,
                played=played,
            )

    def lease(self, played: int, version: int) -> Lease | None:
        """Leases the positions that are due, for a search with weights of `version`."""
        due = self.num_due(played)
        if due == 0:
            return None
        with self._timer.measure("reanalyze"):
            step = self._learner.num_steps_done
            return self.worker.take(self._replay, due, version=version, learner_step=step)

    def sample(self, batch_size: int) -> Batch:
        """Samples a batch and refreshes its targets, for `reanalyze.positions=sampled`."""
        if self._prefetcher is not None:
            return self._next_prefetched(self._prefetcher, batch_size)
        return self._replay.sample(batch_size, self._refresh)

    def queue_state(self) -> tuple[Arrays, dict[str, Any]] | None:
        """Returns the batches that are queued ahead of the learner; None if there are none."""
        return self._prefetcher.state() if self._prefetcher else None

    def restore_queue(self, arrays: Arrays, meta: dict[str, Any]) -> None:
        """Restores the result of `queue_state`, if this run has a queue."""
        if self._prefetcher is not None:
            self._prefetcher.restore(arrays, meta)

    def _next_prefetched(self, prefetcher: Prefetcher, batch_size: int) -> Batch:
        step, target = self._learner.num_steps_done, self._learner.target
        assert target is not None
        while True:
            prefetcher.fill(batch_size, target.version(step))
            with self._timer.measure("reanalyze"):
                prefetcher.wait()
            if (batch := prefetcher.pop(step)) is not None:
                return batch

    def _refresh(self, slot: npt.NDArray[np.int64]) -> None:
        """Searches the positions that the targets of `slot[B]` use, with the target network."""
        samples, step = self._samples, self._learner.num_steps_done
        target = self._learner.target
        assert samples is not None and target is not None
        with self._timer.measure("reanalyze"):
            version = target.version(step)
            if samples.version != version:
                samples.load(target.network.state_dict(), version)
            samples.refresh(self._replay, slot, step)
