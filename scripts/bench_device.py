"""Counts what a learner step costs the host, on a simulated GPU at a recipe's full size.

    python scripts/bench_device.py experiment=atari_100k
    python scripts/bench_device.py experiment=atari_100k learner.frames_on_device=false

It runs the learner's side of the local runtime on synthetic episodes. The device computes nothing,
and self-play and reanalyze, which have their own processes, are replaced by instant results. The
last output line is a JSON object with means per learner step:

- `host_ms`: CPU time of the learner's thread, without the time spent in device operators.
- `upload_mb`: megabytes copied to the device.
- `syncs`: times that the host waits for the device.
- `launches`: operators, copies and graph replays that the host launches.

The means include publishing weights and updating the target network. Nothing here measures a GPU.
"""

import argparse
import importlib
import json
import sys
import tempfile
import time
from concurrent.futures import Future
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest import mock

import numpy as np

EPISODE_LENGTH = 200
WARM_UP_STEPS = 8


class InstantReanalyze:
    """Replaces `ReanalyzeProcess`. Like it, it fetches each new target network."""

    def __init__(self, config: Any, target_weights: Any) -> None:
        self._target_weights, self._version = target_weights, -1

    def submit(self, request: Any, version: int) -> Future[Any]:
        """Returns uniform policies and values of 0."""
        from reanalyze import Refreshed

        if version != self._version:
            self._version = version
            self._target_weights()
        policy = request.legal / request.legal.sum(1, keepdims=True)
        result = Refreshed(policy.astype(np.float32), np.zeros(len(policy), np.float32), version)
        future: Future[Any] = Future()
        future.set_result(result if len(request) else None)
        return future

    def close(self) -> None:
        """Does nothing."""


def measure(overrides: list[str], positions: int, num_steps: int, counts: Any) -> dict[str, Any]:
    """Returns the means over `num_steps` steps, with `positions` in the buffer."""
    from muzero.config.compose import compose
    from muzero.runtime import local
    from muzero.runtime.assembly.components import Builder
    from muzero.train.resolve.order import complete

    quiet = ["evaluation.games=0", "logger.tensorboard=false", "logger.progress=none"]
    config = complete(compose([*overrides, *quiet, "runtime.overlap=true"]))
    make_segment = importlib.import_module("bench_replay").make_segment
    episode = make_segment(Builder.of(config).spec, EPISODE_LENGTH, np.random.default_rng(0), 0)
    with (
        tempfile.TemporaryDirectory() as run_dir,
        mock.patch("muzero.runtime.collection.Child"),
        mock.patch.object(local, "ReanalyzeProcess", InstantReanalyze),
    ):
        runtime = local.LocalRuntime(config, Path(run_dir))
        learner, replay = runtime.learner, runtime.replay
        for _ in range(positions // EPISODE_LENGTH):
            replay.add(episode)
        # The first steps capture the graphs and load the kernels, including those of reanalyze.
        # After them all stored targets become stale, as at every update of the target network.
        interval = config.learner.target_network_interval
        learner.keep_up(interval)
        for _ in range(WARM_UP_STEPS):
            runtime._learn()
        learner.keep_up((learner.num_steps_done // interval + 1) * interval)
        positions_per_step = config.learner.batch_size / config.replay.samples_per_insert
        counts.clear()
        start, num_added = time.thread_time_ns(), 0
        for step in range(1, num_steps + 1):
            while num_added < step * positions_per_step:
                version = np.full_like(episode.version, learner.num_steps_done)
                replay.add(replace(episode, version=version))
                num_added += EPISODE_LENGTH
            runtime._learn()
            if step % config.selfplay.weights_interval == 0:
                runtime._publish(learner.acting_weights())
        host_ns = time.thread_time_ns() - start - counts["own_ns"]
        runtime.close()
    totals = {
        "host_ms": host_ns / 1e6,
        "upload_mb": counts["upload_bytes"] / 1e6,
        "syncs": counts["syncs"],
        "launches": counts["launches"] + counts["replays"],
        "pageable_mb": counts["pageable_bytes"] / 1e6,
        "graph_kernels": counts["graph_kernels"],
    }
    means = {name: round(total / num_steps, 2) for name, total in totals.items()}
    return {**means, "positions": positions, "steps": num_steps, "device": "simulated"}


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("overrides", nargs="*", default=["experiment=atari_100k"])
    parser.add_argument("--positions", type=int, default=25_000, help="stored at the start")
    parser.add_argument("--steps", type=int, default=200, help="learner steps to average over")
    arguments = parser.parse_args()
    if arguments.positions < EPISODE_LENGTH or arguments.steps < 1:
        parser.error(f"--positions must be at least {EPISODE_LENGTH}, and --steps at least 1")
    sys.path.insert(0, str(Path(__file__).parents[1]))
    simulated = importlib.import_module("tests.device.simulated")
    simulated.install(computes=False)  # before muzero is imported
    result = measure(arguments.overrides, arguments.positions, arguments.steps, simulated.counts)
    print(json.dumps(result))


if __name__ == "__main__":
    main()
