"""Measures the samples per CPU second of the learner of action values, on one thread.

    python scripts/bench_action_values.py
    python scripts/bench_action_values.py --pixels

The baseline runs on PyTorch and uses the model in every step. Times include replay sampling, and
are medians of interleaved measurements on synthetic games. The last output line is a JSON object.
"""

import argparse
import json
from statistics import median

from bench_learner import Loop, filled_replay, make_builder, seconds_of

from muzero.algorithms.action_values.fit import IMAGINATION_INTERVAL
from muzero.config.compose import Composer
from muzero.runtime.assembly.devices import configure_torch
from muzero.train.resolve.order import adapt

VARIANTS = {
    "baseline": ("learner.backend=torch", "learner.imagination_interval=1"),
    "torch": ("learner.backend=torch", f"learner.imagination_interval={IMAGINATION_INTERVAL}"),
    "trusted": ("learner.imagination_interval=1",),
    "default": (f"learner.imagination_interval={IMAGINATION_INTERVAL}",),
}
PIXELS = ("env=atari", "env.game=pong", "replay.capacity=10000")


def make_loop(*settings: str) -> Loop:
    """Returns a learner on a filled replay buffer."""
    command = ["algorithm=action_values", "runtime.device=cpu", *settings]
    builder = make_builder(adapt(Composer(command)))
    loop = Loop(builder.learner(), filled_replay(builder), None)
    loop.step()  # the first step checks the gradients, or loads the kernels
    return loop


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--env", default="CartPole-v1", help="an id with discrete actions")
    parser.add_argument("--pixels", action="store_true", help="Atari's network instead")
    parser.add_argument("--seconds", type=float, default=1.0, help="duration of a measurement")
    parser.add_argument("--rounds", type=int, default=5, help="measurements per variant")
    arguments = parser.parse_args()
    configure_torch(1)
    task = PIXELS if arguments.pixels else ("env=gym", f"env.id={arguments.env}")
    names = ("baseline", "trusted") if arguments.pixels else VARIANTS
    loops = {name: make_loop(*task, *VARIANTS[name]) for name in names}
    rates: dict[str, list[float]] = {name: [] for name in loops}
    for _ in range(arguments.rounds):
        for name, loop in loops.items():
            size = loop.learner.config.batch_size
            rates[name].append(size / seconds_of(loop.step, arguments.seconds))
    result = {}
    for name, own in rates.items():
        ratio = median(x / base for x, base in zip(own, rates["baseline"], strict=True))
        result[name] = {"samples_per_second": round(median(own)), "ratio": round(ratio, 2)}
    print(json.dumps(result))


if __name__ == "__main__":
    main()
