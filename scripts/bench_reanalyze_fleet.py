"""Scaling of `reanalyze=sampled` with the number of workers, with simulated compute time.

    python scripts/bench_reanalyze_fleet.py
    python scripts/bench_reanalyze_fleet.py --workers 1 4 --search-seconds 0.5

This runs a real fleet on tic-tac-toe: Ray, the supervisor, the replay shard, the batch queue, the
weight store, self-play and the learner's loader. Two things are simulated by sleeping, so that a
small machine can host many workers:

- The search of a batch sleeps for `--search-seconds` and returns uniform policies.
- A learner step sleeps and computes no gradients.

It therefore measures the pipeline's overhead and stalls, not the speed of any hardware. Each number
of workers is measured twice. First the learner takes no time, which gives the fresh batches per
second that the workers can deliver. Then the learner demands `--load` times that rate, which
gives the fraction of time that it waits. The last line of the output is one JSON object.
"""

import argparse
import json
import math
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest.mock import patch

import numpy as np
import ray

from muzero.config.compose import compose
from muzero.config.runtime import RayRuntimeConfig
from muzero.host.machine import usable_cores
from muzero.learner import LearnerReport
from muzero.replay import Batch
from muzero.runtime.fleet import placement
from muzero.runtime.fleet.actor_manager import LEARNER, WORKER
from muzero.runtime.fleet.learner_actors import CONTROL, LearnerActor
from muzero.runtime.fleet.search_actors import WorkerActor
from muzero.runtime.fleet.supervisor import FleetRuntime
from reanalyze import Refreshed
from reanalyze.leases import Roots

SETTINGS = (
    "experiment=tictactoe",
    "runtime=ray",
    "reanalyze=sampled",
    "reanalyze.batch_size=1024",  # one search call per batch
    "search.num_simulations=4",
    "selfplay.num_games=64",
    "replay.min_size=20000",  # large enough that every batch has stale positions
    "replay.samples_per_insert=64",
    "learner.batch_size=64",
    "learner.num_steps=1000000",
    "learner.target_network_interval=20",
    "runtime.checkpoint_interval=1000000",
    "runtime.controller_seconds=2",
    "runtime.deadline_seconds=900",  # many workers start slowly on few cores
    "evaluation.games=0",
    "logger.progress=none",
    "logger.tensorboard=false",
)
_control: Any = ray.method(concurrency_group=CONTROL)


class SimulatedLearner(LearnerActor):
    """A learner whose steps only sleep."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._step_seconds = self._slept = 0.0
        self._latest = time.monotonic(), 0, 0.0
        self._learner.step = self._sleep  # type: ignore[method-assign]

    def _sleep(self, batch: Batch, inputs: Any = None) -> LearnerReport:
        start = time.monotonic()
        time.sleep(self._step_seconds)
        self._learner.num_steps_done += 1
        self._slept += time.monotonic() - start
        self._latest = time.monotonic(), self._learner.num_steps_done, self._slept
        return LearnerReport({}, np.zeros(len(batch.slot), np.float32), False)

    @_control
    def pace(self, step_seconds: float) -> tuple[float, int, float]:
        """Sets the step duration; returns the time, count and total duration at the last step."""
        self._step_seconds = step_seconds
        return self._latest


def simulated_worker(search_seconds: float) -> type[WorkerActor]:
    """Returns a worker class whose reanalyze search only sleeps."""

    class SimulatedWorker(WorkerActor):
        def __init__(self, *arguments: Any) -> None:
            super().__init__(*arguments)
            refresher = self._refresher
            assert refresher is not None

            def sleep(roots: Roots) -> Refreshed:
                time.sleep(search_seconds)
                policy = (roots.legal / roots.legal.sum(1, keepdims=True)).astype(np.float32)
                return Refreshed(policy, np.zeros(len(policy), np.float32), refresher.model.version)

            refresher.refresh = sleep  # type: ignore[assignment]

    return SimulatedWorker


def measure(
    runtime: FleetRuntime, options: argparse.Namespace, ended: threading.Event
) -> list[dict[str, float]]:
    """Shrinks the running fleet through the numbers of workers and measures each."""

    def sleep(seconds: float) -> None:
        if ended.wait(seconds):
            raise RuntimeError("training has ended")

    def until(condition: Callable[[], bool]) -> None:
        while not condition():
            sleep(0.2)

    def run_at(step_seconds: float, settle_seconds: float) -> tuple[float, float]:
        learner = runtime.actors.get(LEARNER)
        assert learner is not None
        marks = []
        for seconds in (0.0, settle_seconds, options.seconds):
            sleep(seconds)
            marks.append(np.array(ray.get(learner.handle.pace.remote(step_seconds))))
        elapsed, steps, slept = marks[2] - marks[1]
        return float(steps / elapsed), max(0.0, float(1.0 - slept / elapsed))

    # Batches need no search until the target network has been updated once.
    until(lambda: runtime.learner_step > 2 * runtime.config.learner.target_network_interval)
    results = []
    assert isinstance(runtime.config.runtime, RayRuntimeConfig)
    for count in sorted(options.workers, reverse=True):
        runtime.config.runtime.num_workers = str(count)
        until(lambda count=count: len(runtime.actors.serving(WORKER)) == count)  # type: ignore[misc]
        ideal = count / options.search_seconds
        rate, _ = run_at(0.0, 3 * options.search_seconds)
        _, waiting = run_at(1.0 / (options.load * rate), 8 * options.search_seconds)
        results.append(
            {
                "workers": count,
                "batches_per_second": round(rate, 2),
                "fraction_of_ideal": round(rate / ideal, 3),
                "learner_wait_fraction": round(waiting, 4),
            }
        )
        print(results[-1], flush=True)
    return results[::-1]


def main() -> None:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("--workers", type=int, nargs="+", default=[1, 2, 4, 8, 16])
    parser.add_argument("--search-seconds", type=float, default=1.0, help="per batch")
    parser.add_argument("--seconds", type=float, default=30.0, help="per measurement")
    parser.add_argument("--load", type=float, default=0.9, help="the learner's demand")
    options = parser.parse_args()
    numbers = (*options.workers, options.search_seconds, options.seconds, options.load)
    if not all(0 < number < math.inf for number in numbers):
        parser.error("all arguments must be positive")
    with (
        tempfile.TemporaryDirectory() as directory,
        patch.object(placement, "WorkerActor", simulated_worker(options.search_seconds)),
        patch.object(placement, "LearnerActor", SimulatedLearner),
        ThreadPoolExecutor(1) as thread,
    ):
        workers = f"runtime.num_workers={max(options.workers)}"
        runtime = FleetRuntime(compose([*SETTINGS, workers], run_dir=directory), Path(directory))
        ended = threading.Event()
        results = thread.submit(measure, runtime, options, ended)
        results.add_done_callback(lambda _: runtime.stop_after(0))
        try:
            runtime.train()
        finally:
            ended.set()
    summary = {"simulated": ["search", "learner step"], "cores": usable_cores()}
    print(json.dumps(summary | vars(options) | {"results": results.result()}))


if __name__ == "__main__":
    main()
