"""Measures the samples per CPU second of the learner of action values, on one thread.

    python scripts/bench_action_values.py

The baseline uses the model in every step. Times include replay sampling, and are medians of
interleaved measurements on synthetic games. The last output line is a JSON object.
"""

import argparse
import json
from statistics import median

from bench_learner import Loop, filled_replay, seconds_of

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import configure_torch
from muzero.train.resolve.fit.action_values import IMAGINATION_INTERVAL

VARIANTS = {
    "baseline": (1, 128),
    "default": (IMAGINATION_INTERVAL, 128),
    "batch_256": (IMAGINATION_INTERVAL, 256),
    "batch_512": (IMAGINATION_INTERVAL, 512),
}
"""`learner.imagination_interval` and `learner.batch_size`."""


def make_loop(env_id: str, interval: int, batch_size: int) -> Loop:
    """Returns a learner on a filled replay buffer."""
    settings = (
        *("env=gym", f"env.id={env_id}", "algorithm=action_values", "runtime.device=cpu"),
        *(f"learner.imagination_interval={interval}", f"learner.batch_size={batch_size}"),
    )
    builder = Builder.of(compose(settings))
    loop = Loop(builder.learner(), filled_replay(builder), None)
    loop.step()  # the first step checks the gradients
    return loop


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--env", default="CartPole-v1", help="an id with discrete actions")
    parser.add_argument("--seconds", type=float, default=1.0, help="duration of a measurement")
    parser.add_argument("--rounds", type=int, default=5, help="measurements per variant")
    arguments = parser.parse_args()
    configure_torch(1)
    loops = {name: make_loop(arguments.env, *settings) for name, settings in VARIANTS.items()}
    rates: dict[str, list[float]] = {name: [] for name in loops}
    for _ in range(arguments.rounds):
        for name, loop in loops.items():
            rates[name].append(VARIANTS[name][1] / seconds_of(loop.step, arguments.seconds))
    result = {}
    for name, own in rates.items():
        ratio = median(x / base for x, base in zip(own, rates["baseline"], strict=True))
        result[name] = {"samples_per_second": round(median(own)), "ratio": round(ratio, 2)}
    print(json.dumps(result))


if __name__ == "__main__":
    main()
