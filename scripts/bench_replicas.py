"""Measures the throughput and communication of learner replicas for each `learner.sync`.

    python scripts/bench_replicas.py
    python scripts/bench_replicas.py --case connect_four --replicas 1 2 4 learner.batch_size=1024

The cases are those of bench_learner.py, with synthetic games and no self-play. A step is one batch,
whichever replica trains on it. `samples_per_second` uses wall time, so replicas help only if each
has its own core or GPU; `cores` is the number available. `bytes_per_step` counts the batches and
the gradients or weights that the additional replicas send and receive.
The last output line is a JSON object.
"""

import argparse
import dataclasses
import importlib
import json
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from typing import Any

from muzero.config.compose import compose
from muzero.host.machine import usable_cores
from muzero.learner import Learner
from muzero.replay.batch import Batch
from muzero.runtime.assembly.devices import configure_torch
from muzero.runtime.replicas import make_replicas

SYNCS = ("allreduce", "gossip", "async")


def measure(
    case: str, sync: str, count: int, seconds: float, overrides: list[str]
) -> dict[str, Any]:
    """Measures the throughput of `count` replicas. Must run in a fresh process."""
    configure_torch(1)
    bench = importlib.import_module("bench_learner")
    chosen = [f"learner.replicas={count}", f"learner.sync={sync}", "learner.num_steps=1000000000"]
    size = [f"replay.capacity={bench.NUM_POSITIONS}", "replay.min_size=1", "runtime.device=cpu"]
    config = compose([*bench.CASES[case], *size, *chosen, *overrides])
    builder = bench.make_builder(config)
    replay, learner = bench.filled_replay(builder), builder.learner()
    replicas = make_replicas(learner, config)
    learn = learner.step if replicas is None else replicas.learn
    try:
        batch = replay.sample(config.learner.batch_size)
        for _ in range(2 * count):  # warm-up: each replica compiles and computes all metrics
            learn(batch)
            if replicas is not None:
                replicas.settle()
        first, start = learner.num_steps_done, time.perf_counter()
        while time.perf_counter() - start < seconds:
            learn(replay.sample(config.learner.batch_size))
        if replicas is not None:
            replicas.settle()
        steps = (learner.num_steps_done - first) / (time.perf_counter() - start)
    finally:
        if replicas is not None:
            replicas.close()
    return {
        "steps_per_second": round(steps, 2),
        "samples_per_second": round(steps * config.learner.batch_size),
        "bytes_per_step": bytes_per_step(learner, batch, sync, count),
    }


def bytes_per_step(learner: Learner, batch: Batch, sync: str, count: int) -> int:
    """Returns the mean number of bytes exchanged between replicas per batch."""
    if count == 1:
        return 0
    shared = sum(tensor.nbytes for tensor in learner.shared)
    arrays = (getattr(batch, field.name) for field in dataclasses.fields(batch))
    samples = sum(array.nbytes for array in arrays if array is not None)
    others = (count - 1) / count
    # Ring all-reduce: each replica sends and receives all but its own part, twice.
    exchanged = {"allreduce": 2 * count * shared, "gossip": 2 * shared, "async": 2 * shared}[sync]
    return round(others * (samples + exchanged))


def main() -> None:
    cases = importlib.import_module("bench_learner").CASES
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("overrides", nargs="*", help="muzero-train overrides for all cases")
    parser.add_argument("--case", choices=cases, nargs="+", default=["tictactoe", "connect_four"])
    parser.add_argument("--sync", choices=SYNCS, nargs="+", default=list(SYNCS))
    parser.add_argument("--replicas", type=int, nargs="+", default=[1, 2])
    parser.add_argument("--seconds", type=float, default=5.0, help="duration of a measurement")
    arguments = parser.parse_args()
    result: dict[str, Any] = {"cores": usable_cores()}
    for case in arguments.case:
        for count in arguments.replicas:
            for sync in arguments.sync if count > 1 else ["allreduce"]:
                name = f"{case}/{count}" + (f"/{sync}" if count > 1 else "")
                task = case, sync, count, arguments.seconds, arguments.overrides
                with ProcessPoolExecutor(1, get_context("spawn")) as process:
                    result[name] = process.submit(measure, *task).result()
                print(f"{name}: {result[name]}", flush=True)
    print(json.dumps(result))


if __name__ == "__main__":
    main()
