"""A replay shard: one part of the replay buffer, in its own process."""

import logging
import time
from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.replay.resizing import Arrays
from muzero.replay.segment_block import SegmentBlock
from muzero.runtime.assembly.replays import make_replay
from muzero.runtime.assembly.seeds import Role, role_seed
from muzero.runtime.fleet.insert_log import InsertLog, Stamp, cuts, read_log
from muzero.runtime.fleet.messages import InsertAck, Positions, Samples
from reanalyze.batch_queue import Assignment, BatchQueue
from reanalyze.leases import Lease, ReanalyzeWorker, Refreshed

logger = logging.getLogger(__name__)

# Positions that a dead worker had leased become available again after this time.
_LEASE_SECONDS = 300.0


class ReplayShard:
    """Stores positions, builds batches and hands out reanalyze work.

    Messages are handled one at a time. A worker resends an insert that got no response, so
    duplicates are detected and counted once.

    Args:
        num_shards: Number of shards that share `replay.capacity`.
        incarnation: Number of earlier starts of this shard.
        log_folder: Directory of the insert log; None disables the log.
        with_next_observation: Whether the learner's objective requires next observations.
    """

    def __init__(
        self,
        config: Config,
        spec: EnvSpec,
        index: int,
        num_shards: int,
        incarnation: int,
        log_folder: Path | None = None,
        with_next_observation: bool = False,
    ) -> None:
        capacity = config.replay.capacity // num_shards
        window = config.replay.min_window and -(-config.replay.min_window // num_shards)
        config = replace(
            config,
            replay=replace(
                config.replay, capacity=capacity, min_window=window, min_size=1, error_buffer=None
            ),
            targets=config.targets.shared_by(num_shards),
        )
        seed = role_seed(config, Role.SHARD, index, incarnation)
        self._replay = make_replay(
            config,
            spec,
            with_next_observation=with_next_observation,
            insert_quantum=capacity,
            seed=seed,
        )
        self._replay.storage.frame_format = "distinct"
        self._config, self.index, self.incarnation = config, index, incarnation
        self._reanalyze = ReanalyzeWorker()
        self._queue = BatchQueue(self._replay, self._reanalyze, config)
        self._learner_version = 0  # as of the learner's latest request
        self._taken: OrderedDict[int, tuple[float, Lease]] = OrderedDict()
        self._next_ticket = 0
        self._newest: dict[int, tuple[int, int]] = {}  # (incarnation, sequence) by worker
        # latest stamp and its number of positions, by worker
        self._last_insert: dict[int, tuple[tuple[int, int], int]] = {}
        self._repeated = self._log_errors = 0
        self._log: InsertLog | None = None
        if log_folder is not None:
            self._log = InsertLog(log_folder, max(cuts(log_folder), default=-1) + 1)

    def insert(self, stamp: Stamp, block: SegmentBlock) -> InsertAck:
        """Inserts copies of the segments, unless this message has arrived before."""
        newest = stamp.incarnation, stamp.sequence
        if newest <= self._newest.get(stamp.worker, (-1, -1)):
            self._repeated += 1
            # The sender got no response, so these positions are not counted yet. The supervisor has
            # already counted those of an earlier incarnation of the shard.
            last, inserted = self._last_insert.get(stamp.worker, ((-1, -1), 0))
            return InsertAck(inserted if last == newest else 0, True)
        inserted = self._add(block)
        self._last_insert[stamp.worker] = newest, inserted
        self._newest[stamp.worker] = newest
        if self._log is not None:
            try:
                self._log.append(stamp, block)
            # training continues, but losing this shard would now lose data
            except OSError as error:
                self._log_errors += 1
                if self._log_errors == 1:
                    logger.error("replay shard %d cannot log its inserts: %s", self.index, error)
        return InsertAck(inserted, False)

    def add_recorded(self, block: SegmentBlock) -> None:
        """Inserts recorded data. They are not logged, since their files can be read again."""
        for segment in block.segments():
            self._replay.add(segment, is_recorded=True)

    def sample(self, batch_size: int, count: int, newest_version: int) -> Samples:
        """Returns up to `count` batches, after expiring data too old for `newest_version`.

        With `reanalyze.positions=sampled`, they come from the queue of searched batches.
        """
        self._replay.expire(newest_version)
        self._learner_version = newest_version
        if self._config.reanalyze.searches_samples:
            ready = list(islice(iter(lambda: self._queue.pop(newest_version), None), count))
            return Samples([b for b, _ in ready], self._replay.mass, [v for _, v in ready])
        batches = []
        for _ in range(count):
            if self._replay.size == 0:
                break
            batches.append(self._replay.sample(batch_size))
        return Samples(batches, self._replay.mass)

    def update_priorities(
        self, updates: Sequence[tuple[npt.NDArray[np.int64], npt.NDArray[np.int64], Any]]
    ) -> None:
        """Sets priorities from the (slot, generation, value error) of several batches."""
        for slot, generation, error in updates:
            self._replay.update_priorities(slot, generation, error)

    def take(self, count: int, version: int, learner_step: int) -> Positions | None:
        """Leases the `count` stalest positions; None if no target is older than `version`."""
        now = time.monotonic()
        while self._taken and now - next(iter(self._taken.values()))[0] > _LEASE_SECONDS:
            _, (_, lost) = self._taken.popitem(last=False)
            self._replay.release(lost.slot, lost.positions.generation)
        lease = self._reanalyze.take(
            self._replay, count, version=version, learner_step=learner_step
        )
        if lease is None:
            return None
        self._next_ticket += 1
        self._taken[self._next_ticket] = now, lease
        return Positions(self._next_ticket, lease.positions)

    def give_back(self, ticket: int, refreshed: Refreshed) -> bool:
        """Writes new targets; returns False if the ticket has expired or was already used."""
        taken = self._taken.pop(ticket, None)
        if taken is None:
            return False
        self._reanalyze.give_back(self._replay, taken[1], refreshed)
        return True

    def begin_batch(self, worker: int, version: int) -> Assignment | None:
        """Samples a batch for a worker to search; see `BatchQueue.begin`."""
        return self._queue.begin(worker, version)

    def finish_batch(self, worker: int, ticket: int, result: Refreshed | None) -> bool:
        """Queues a searched batch for the learner; see `BatchQueue.finish`."""
        step = max(self._learner_version, 0 if result is None else result.version)
        return self._queue.finish(worker, ticket, result, learner_step=step)

    def statistics(self, newest_version: int) -> dict[str, float]:
        """Returns the shard's totals, and reanalyze's means since the last call."""
        statistics = self._replay.statistics() | self._reanalyze.report()
        if self._config.reanalyze.searches_samples:
            statistics["reanalyze/queued_batches"] = len(self._queue)
        maximum = self._config.reanalyze.max_target_age
        fresh = self._replay.fresh_fraction(newest_version, maximum)
        return statistics | {
            "replay/fresh_fraction": fresh,
            "replay/repeated_inserts": float(self._repeated),
            "replay/log_errors": float(self._log_errors),
        }

    def state(self) -> tuple[Arrays, dict[str, Any]]:
        """Returns arrays and JSON for a checkpoint, and starts a new log file."""
        arrays, state = self._replay.state()
        cut = None if self._log is None else self._log.rotate()
        meta = {
            "replay": state,
            "reanalyze": self._reanalyze.state(),
            "newest": {str(worker): list(pair) for worker, pair in self._newest.items()},
            "cut": cut,
        }
        kept = arrays if self._config.replay.save_with_checkpoint else {}
        return {name: array.copy() for name, array in kept.items()}, meta

    def restore(self, arrays: Arrays | None, meta: dict[str, Any]) -> None:
        """Restores the result of `state`."""
        self._replay.restore(arrays or None, meta["replay"])
        self._reanalyze.restore(meta["reanalyze"])
        self._newest = {int(worker): (pair[0], pair[1]) for worker, pair in meta["newest"].items()}

    def recover(self, cut: int | None) -> int:
        """Replays the insert log from file number `cut` on, or deletes it if `cut` is None.

        Returns:
            The positions inserted into this shard since the start of the run, in all incarnations.
        """
        if self._log is not None and cut is None:
            self._log.forget_before(self._log.cut)
        elif self._log is not None and cut is not None:
            for stamp, block in read_log(self._log.folder, cut, before=self._log.cut):
                newest = stamp.incarnation, stamp.sequence
                if newest > self._newest.get(stamp.worker, (-1, -1)):
                    self._add(block)
                    self._newest[stamp.worker] = newest
        return int(self._replay.statistics()["replay/inserted"])

    def forget_before(self, cut: int) -> None:
        """Deletes the log files before number `cut`, whose inserts are now in a checkpoint."""
        if self._log is not None:
            self._log.forget_before(cut)

    def close(self) -> None:
        """Close the log."""
        if self._log is not None:
            self._log.close()

    def _add(self, block: SegmentBlock) -> int:
        for segment in block.segments():
            self._replay.add(segment)
        return block.num_sampled
