"""Measures self-play's positions per CPU second in recipes that search with the rules.

The network is untrained, so games of 2048 are short. The median of five rounds is reported.
"""

import argparse
import statistics
import time

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import configure_torch

NUM_ROUNDS = 5


def positions_per_second(recipe: str, seconds: float) -> float:
    config = compose([f"experiment={recipe}", "runtime.device=cpu"])
    selfplay, step = Builder.of(config).selfplay(), config.learner.num_steps
    for _ in range(10):  # compiles the kernels and plays any random openings
        selfplay.play(step)
    rates = []
    for _ in range(NUM_ROUNDS):
        start, before = time.process_time(), selfplay.totals.env_steps
        while (elapsed := time.process_time() - start) < seconds:
            selfplay.play(step)
        rates.append((selfplay.totals.env_steps - before) / elapsed)
    return statistics.median(rates)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("recipes", nargs="*", default=["2048_rules", "othello_rules"])
    parser.add_argument("--seconds", type=float, default=1.0, help="duration of a round")
    arguments = parser.parse_args()
    configure_torch(1)
    for recipe in arguments.recipes:
        print(f"{recipe}: {positions_per_second(recipe, arguments.seconds):,.0f} positions/s")


if __name__ == "__main__":
    main()
