"""Measures learner steps per second, the fraction of peak FLOP/s, and the time outside the step.

    python scripts/bench_learner.py
    python scripts/bench_learner.py learner.batch_size=512 --case tictactoe --against torch

Runs on one thread. The cases are the recipes for tic-tac-toe, Connect Four and 2048, and Atari
with 64x64 images in batches of 32. The replay buffer holds synthetic games, so no emulator is
needed. Sampling, symmetry augmentation and priority updates are included, as in a real run.

- `share_of_peak`: the network's FLOP/s (forward and backward, as PyTorch counts them) divided by
  those of the fastest large matrix multiplication on this core, in the same dtype.
- `memory_mb`: the increase in peak memory caused by the learner.

`--against torch` also trains the same network in plain PyTorch (rival_torch.py). Measurements are
interleaved, and results are medians of CPU time, which other jobs disturb less than wall time.
The last output line is a JSON object.
"""

import argparse
import importlib
import json
import resource
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from statistics import median
from typing import Any

import numpy as np
import torch
from torch.utils.flop_counter import FlopCounterMode

from muzero.accel.training.panel_products import multiply_with_tiles
from muzero.config.compose import compose
from muzero.config.environments import AtariConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.inference.precision import bfloat16_unit
from muzero.learner import Learner
from muzero.replay import ReplayBuffer
from muzero.replay.augment import SymmetryAugmenter
from muzero.replay.batch import Batch
from muzero.runtime.assembly.components import Builder, network_spec
from muzero.runtime.assembly.devices import configure_torch

CASES = {
    "tictactoe": ("experiment=tictactoe",),
    "connect_four": ("experiment=connect_four_latent",),
    "chance": ("experiment=2048", "network=mlp_large", "learner.num_unroll_steps=5"),
    "pictures": ("env=atari", "env.game=pong", "env.screen_size=64", "learner.batch_size=32"),
}
NUM_POSITIONS = 10_000
SEGMENT_LENGTH = 40
PRODUCT_SIZE = 1024


def make_builder(config: Config) -> Builder:
    """Returns a builder that does not need an Atari emulator."""
    if not isinstance(config.env, AtariConfig):
        return Builder.of(config)
    size = config.env.screen_size
    spec = EnvSpec(
        name="pictures",
        frame_shape=(1 if config.env.grayscale else 3, size, size),
        frame_dtype=np.dtype(np.uint8),
        num_stacked_frames=config.env.num_stacked_frames,
        num_actions=6,
    )
    return Builder(config, spec, network_spec(config, spec), torch.device("cpu"))


class Loop:
    """Runs and times learner steps in the same way as `LocalRuntime`."""

    def __init__(self, learner: Learner, replay: ReplayBuffer, augmenter: SymmetryAugmenter | None):
        self.learner = learner
        self._replay, self._augmenter = replay, augmenter
        self._batch_size = learner.config.batch_size
        self.step_seconds = 0.0

    def sample(self) -> Batch:
        """Samples and augments a batch."""
        batch = self._replay.sample(self._batch_size)
        return batch if self._augmenter is None else self._augmenter(batch)

    def step(self) -> None:
        """Samples a batch, trains on it and updates the priorities."""
        batch = self.sample()
        start = time.process_time()
        report = self.learner.step(batch)
        self.step_seconds += time.process_time() - start
        self._replay.update_priorities(batch.slot, batch.generation, report.priorities)
        self._replay.expire(self.learner.num_steps_done)


def filled_replay(builder: Builder) -> ReplayBuffer:
    """Returns a replay buffer filled with synthetic games."""
    make_segment = importlib.import_module("bench_replay").make_segment
    replay, rng = builder.replay(), np.random.default_rng(0)
    for _ in range(NUM_POSITIONS // SEGMENT_LENGTH):
        replay.add(make_segment(builder.spec, SEGMENT_LENGTH, rng, version=0))
    return replay


def seconds_of(call: Callable[[], object], seconds: float) -> float:
    """Returns the mean CPU time of a call, repeating it for `seconds`."""
    num_calls, start = 0, time.process_time()
    while (elapsed := time.process_time() - start) < seconds or num_calls == 0:
        call()
        num_calls += 1
    return elapsed / num_calls


def matmul_flops(dtype: torch.dtype) -> float:
    """Returns the FLOP/s of the fastest available large matrix multiplication."""
    size = PRODUCT_SIZE
    a, b = (torch.randn(size, size).to(dtype) for _ in range(2))
    products: list[Callable[[], object]] = [lambda: a @ b]
    if dtype == torch.float32:
        x, y, out = a.numpy(), b.numpy(), np.empty((size, size), np.float32)
        products.append(lambda: np.matmul(x, y, out=out))
        products.append(lambda: multiply_with_tiles(x, y, out))
    return max(2.0 * size**3 / seconds_of(product, 0.1) for product in products)


def measure(case: str, overrides: list[str], arguments: argparse.Namespace) -> dict[str, Any]:
    """Measures one case. Must run in a fresh process."""
    configure_torch(1)
    settings = [*CASES[case], f"replay.capacity={NUM_POSITIONS}", "replay.min_size=1"]
    config = compose([*settings, "runtime.device=cpu", *overrides])
    builder = make_builder(config)
    replay = filled_replay(builder)
    before = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    loop = Loop(builder.learner(), replay, builder.augmenter())
    for _ in range(2):  # warm-up: compiles the kernels and computes all metrics
        loop.step()
    memory = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before

    baseline = importlib.import_module("baselines.rival_torch").PlainLearner(
        builder.network(), loop.learner.config
    )
    batch = loop.sample()
    with FlopCounterMode(display=False) as counter:
        baseline.step(batch)
    operations = counter.get_total_flops()
    dtypes = [torch.float32] if bfloat16_unit() is None else [torch.float32, torch.bfloat16]
    steps, inside, theirs = [], [], []
    peaks: dict[torch.dtype, list[float]] = {dtype: [] for dtype in dtypes}
    for _ in range(arguments.rounds):
        for dtype in dtypes:
            peaks[dtype].append(matmul_flops(dtype))
        loop.step_seconds, first = 0.0, loop.learner.num_steps_done
        steps.append(seconds_of(loop.step, arguments.seconds))
        inside.append(loop.step_seconds / (loop.learner.num_steps_done - first))
        if arguments.against == "torch":
            theirs.append(seconds_of(lambda: baseline.step(loop.sample()), arguments.seconds))
    dtype = torch.bfloat16 if loop.learner.config.bfloat16 else torch.float32
    shares = [
        operations / second / peak
        for second, peak in zip(inside, peaks.get(dtype, peaks[torch.float32]), strict=True)
    ]
    result: dict[str, Any] = {
        "parameters": loop.learner.network.num_parameters(),
        "batch_size": config.learner.batch_size,
        "number_type": str(dtype).removeprefix("torch."),
        "steps_per_second": round(1.0 / median(steps), 2),
        "gigaflop_per_step": round(operations / 1e9, 3),
        "peak_gigaflops": {
            str(each).removeprefix("torch."): round(median(rates) / 1e9, 1)
            for each, rates in peaks.items()
        },
        "share_of_peak": round(median(shares), 3),
        "outside_step": round(1.0 - median(i / s for i, s in zip(inside, steps, strict=True)), 3),
        "memory_mb": round(memory / 1024, 1),
    }
    if theirs:
        ratio = median(other / own for other, own in zip(theirs, steps, strict=True))
        result["rivals"] = {
            "torch": {
                "steps_per_second": round(1.0 / median(theirs), 2),
                "ratio": round(ratio, 2),
            }
        }
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("overrides", nargs="*", help="muzero-train overrides for all cases")
    parser.add_argument("--case", choices=CASES, nargs="+", default=list(CASES))
    parser.add_argument("--against", choices=["torch"], help="also measure plain PyTorch")
    parser.add_argument("--seconds", type=float, default=1.0, help="duration of a measurement")
    parser.add_argument("--rounds", type=int, default=3, help="measurements per case")
    arguments = parser.parse_args()
    result = {}
    for case in arguments.case:
        # A fresh process per case keeps the peak memory measurements independent.
        with ProcessPoolExecutor(1, get_context("spawn")) as process:
            result[case] = process.submit(measure, case, arguments.overrides, arguments).result()
        print(case)
        for name, value in result[case].items():
            print(f"{name:>20}: {value}")
    print(json.dumps(result))


if __name__ == "__main__":
    main()
