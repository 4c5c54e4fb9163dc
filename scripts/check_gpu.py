"""Trains recipes for a few hundred steps on a real GPU, and prints one JSON line for each.

    python scripts/check_gpu.py
    python scripts/check_gpu.py --experiments pong,2048 --steps 500 learner.cuda_graph=false

- `ms_per_step`: wall time per learner step, with self-play and reanalyze running. The first quarter
  of the steps, in which graphs are captured, is left out.
- `utilization_percent`: the mean that `nvidia-smi` reports over those steps.
- `peak_learner_gb`: the most memory that PyTorch reserved in the learner's process.
- `peak_device_gb`: the most memory in use on the GPU, by all processes.

The two figures from `nvidia-smi` are null if it is not installed.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from statistics import mean
from typing import Any

import torch

import muzero

POLL_SECONDS = 0.2


class Clock(muzero.Callback):
    """Notes the time of every log record."""

    def __init__(self) -> None:
        self.times: dict[int, float] = {}

    def on_log(self, step: int, metrics: Mapping[str, float]) -> None:
        """Notes the time of the first record of `step`."""
        self.times.setdefault(step, time.monotonic())


def poll_gpu(samples: list[tuple[float, float, float]], stop: threading.Event) -> None:
    """Appends (time, utilization in percent, memory in GB) until `stop` is set."""
    if shutil.which("nvidia-smi") is None:
        return
    command = [
        "nvidia-smi",
        f"--id=GPU-{torch.cuda.get_device_properties(0).uuid}",
        "--query-gpu=utilization.gpu,memory.used",
        "--format=csv,noheader,nounits",
    ]
    while not stop.wait(POLL_SECONDS):
        utilization, mebibytes = subprocess.check_output(command, text=True).split(",")
        samples.append((time.monotonic(), float(utilization), float(mebibytes) * 2**20 / 1e9))


def measure(experiment: str, num_steps: int, overrides: list[str]) -> dict[str, Any]:
    """Trains a recipe for `num_steps` learner steps and returns its figures."""
    clock, stop = Clock(), threading.Event()
    samples: list[tuple[float, float, float]] = []
    threading.Thread(target=poll_gpu, args=(samples, stop), daemon=True).start()
    with tempfile.TemporaryDirectory() as directory:
        muzero.train(
            f"experiment={experiment}",
            f"learner.num_steps={num_steps}",
            "learner.warmup_steps=0",
            f"runtime.log_interval={num_steps // 4}",
            "evaluation.games=0",
            f"run_dir={directory}/run",
            *overrides,
            callbacks=[clock],
        )
    stop.set()
    if (done := max(clock.times, default=0)) < num_steps:  # `train` returns after Ctrl-C
        sys.exit(f"{experiment} stopped after {done} of {num_steps} steps; rerun, or lower --steps")
    (first, start), *_, (last, end) = (entry for entry in clock.times.items() if entry[0] > 0)
    utilization = [percent for at, percent, _ in samples if start <= at <= end]
    return {
        "experiment": experiment,
        "device": torch.cuda.get_device_name(),
        "torch": torch.__version__,
        "ms_per_step": round(1e3 * (end - start) / (last - first), 1),
        "utilization_percent": round(mean(utilization)) if utilization else None,
        "peak_learner_gb": round(torch.cuda.max_memory_reserved() / 1e9, 2),
        "peak_device_gb": round(max(gb for *_, gb in samples), 2) if samples else None,
    }


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("overrides", nargs="*")
    parser.add_argument("--experiments", default="atari_100k,connect_four", help="comma-separated")
    parser.add_argument("--steps", type=int, default=200)
    arguments = parser.parse_args()
    if arguments.steps < 4:
        parser.error("--steps must be at least 4")
    if not torch.cuda.is_available():
        sys.exit(
            f"torch {torch.__version__} finds no GPU. Install a build with CUDA (docs/scaling.md); "
            "without a GPU, `make test-medium` runs the device tests on a simulated one."
        )
    for experiment in arguments.experiments.split(","):
        # A process for each recipe keeps their peak memory apart.
        with ProcessPoolExecutor(1, get_context("spawn")) as pool:
            result = pool.submit(measure, experiment, arguments.steps, arguments.overrides).result()
        print(json.dumps(result), flush=True)


if __name__ == "__main__":
    main()
