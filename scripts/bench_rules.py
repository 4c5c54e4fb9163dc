"""Measures self-play's positions per CPU second in runs that search with the rules.

    python scripts/bench_rules.py experiment=2048_rules "env=open_spiel env.game=twixt"

Each argument holds the overrides of one run. If the run values every legal move in one network
call, the tree search with the same network and settings is measured as its baseline. The network
is untrained, so games of 2048 are short. The median of five rounds is reported.
"""

import argparse
import statistics
import time
from unittest.mock import patch

from muzero.config.compose import Composer
from muzero.inference.lookahead import Lookahead
from muzero.runtime.assembly import components
from muzero.runtime.assembly.devices import configure_torch
from muzero.selfplay import SelfPlay
from muzero.train.resolve.order import adapt, complete

NUM_ROUNDS = 5
RUNS = [
    "experiment=2048_rules",
    "experiment=othello_rules",
    "env=open_spiel env.game=backgammon",
    "env=open_spiel env.game=twixt",
]


def selfplay_of(builder: components.Builder) -> SelfPlay:
    selfplay = builder.selfplay()
    assert isinstance(selfplay, SelfPlay)
    return selfplay


def speed(selfplay: SelfPlay, step: int, seconds: float) -> str:
    for _ in range(10):  # compiles the kernels and plays any random openings
        selfplay.play(step)
    totals, rates = selfplay.totals, []
    for _ in range(NUM_ROUNDS):
        start, before = time.process_time(), totals.env_steps
        while (elapsed := time.process_time() - start) < seconds:
            selfplay.play(step)
        rates.append((totals.env_steps - before) / elapsed)
    breadth = totals.simulations / totals.env_steps
    return f"{statistics.median(rates):,.0f} positions/s with {breadth:.1f} simulations each"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="*", default=RUNS)
    parser.add_argument("--seconds", type=float, default=1.0, help="duration of a round")
    arguments = parser.parse_args()
    configure_torch(1)
    for run in arguments.runs:
        config = complete(
            adapt(Composer([*run.split(), "search.dynamics=rules", "runtime.device=cpu"]))
        )
        builder, step = components.Builder.of(config), config.learner.num_steps
        selfplay = selfplay_of(builder)
        print(f"{run}: {speed(selfplay, step, arguments.seconds)}")
        if isinstance(selfplay.search, Lookahead):
            with patch.object(components, "selfplay_lookahead", return_value=None):
                print(f"  with a tree: {speed(selfplay_of(builder), step, arguments.seconds)}")


if __name__ == "__main__":
    main()
