"""The batch queue of a local run: one process searches while the learner trains."""

from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import asdict
from typing import Any

import numpy.typing as npt

from muzero.config.replay import ReanalyzeConfig
from muzero.replay.batch import Batch
from muzero.replay.buffer import Draw, ReplayBuffer
from reanalyze.batches import PlannedBatch, SearchRequest, plan_batch
from reanalyze.leases import ReanalyzeWorker, Refreshed

Arrays = dict[str, npt.NDArray[Any]]
Submit = Callable[[SearchRequest, int], Future[Refreshed | None]]
"""Starts the search of a request with the target network of a version."""


class Prefetcher:
    """Keeps `reanalyze.prefetch` batches in the search while the learner trains on an earlier one.

    A result enters the buffer when its batch is due, not when it arrives. Training therefore does
    not depend on the speed of the search, and is reproducible.

    Args:
        worker: Counts the work done.
    """

    def __init__(
        self, replay: ReplayBuffer, worker: ReanalyzeWorker, config: ReanalyzeConfig, submit: Submit
    ) -> None:
        self._replay, self._worker, self._submit = replay, worker, submit
        self._fraction = config.fresh_fraction
        # A batch is used `depth` steps after it was sampled, which is the most that it can lag.
        self._depth = min(config.prefetch, config.max_lag)
        self._queue: deque[tuple[PlannedBatch, Future[Refreshed | None]]] = deque()
        self._num_planned = 0

    def __len__(self) -> int:
        return len(self._queue)

    def fill(self, batch_size: int, version: int) -> None:
        """Samples batches until the next one and those ahead of it are all in the search."""
        while len(self._queue) <= self._depth:
            # Results are written in order, so this batch can rely on those of earlier ones.
            skip = [planned.rows for planned, _ in self._queue if planned.version == version]
            planned, request = plan_batch(
                self._replay,
                batch_size,
                version=version,
                fraction=self._fraction,
                seed=self._num_planned,
                skip=skip,
            )
            self._num_planned += 1
            self._queue.append((planned, self._submit(request, version)))

    def wait(self) -> None:
        """Blocks until the search of the next batch has finished."""
        self._queue[0][1].result()

    def pop(self, learner_step: int) -> Batch | None:
        """Returns the next batch, or None if all of its samples have left the buffer."""
        planned, search = self._queue.popleft()
        if (result := search.result()) is not None:
            self._worker.write_back(
                self._replay, planned.rows, planned.generation, result, learner_step=learner_step
            )
        batch = self._replay.assemble(planned.draw)
        self._worker.note_batch(learner_step - planned.version, is_discarded=batch is None)
        return batch

    def state(self) -> tuple[Arrays, dict[str, Any]]:
        """Waits for the searches in progress and returns the queue as arrays and JSON."""
        arrays: Arrays = {}
        batches = []
        for number, (planned, search) in enumerate(self._queue):
            own = {**asdict(planned.draw), "rows": planned.rows}
            own["row_generation"] = planned.generation
            result = search.result()
            if result is not None:
                own |= {"policy": result.policy, "root_value": result.root_value}
                if result.qvalues is not None:
                    own["qvalues"] = result.qvalues
            arrays |= {f"{number}/{name}": array for name, array in own.items()}
            is_sampled = result is not None and result.is_sampled
            batches.append({"version": planned.version, "is_sampled": is_sampled})
        return arrays, {"batches": batches, "num_planned": self._num_planned}

    def restore(self, arrays: Arrays, meta: dict[str, Any]) -> None:
        """Restores the result of `state`. The buffer must be in its state of that moment."""
        self._num_planned = meta["num_planned"]
        self._queue.clear()
        for number, batch in enumerate(meta["batches"]):
            prefix, version = f"{number}/", batch["version"]
            own = {n.removeprefix(prefix): a for n, a in arrays.items() if n.startswith(prefix)}
            draw = Draw(own["slot"], own["generation"], own["random_action"], own["weight"])
            result = None
            if "policy" in own:
                targets = own["policy"], own["root_value"]
                result = Refreshed(*targets, version, batch["is_sampled"], own.get("qvalues"))
            search: Future[Refreshed | None] = Future()
            search.set_result(result)
            planned = PlannedBatch(draw, own["rows"], own["row_generation"], version)
            self._queue.append((planned, search))
