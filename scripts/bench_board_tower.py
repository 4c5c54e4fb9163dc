"""Measures the CPU time of training a board game, with direct and with Toom-Cook inference.

Arguments are the settings of a run; the default is Go 9x9 with the rules.
"""

import argparse
import time
from unittest.mock import patch

from bench_fleet import resolved

from muzero.config.schema import Config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import configure_torch

GO = "env=open_spiel env.game='go(board_size=9)' search.dynamics=rules runtime.minutes=60"
SHORT_SEGMENTS = "selfplay.opening_fraction=0", "selfplay.segment_length=4", "targets.td_steps=2"
"""These fill the buffer at once, and every move costs a search."""


def seconds_per_move(config: Config, num_rounds: int) -> float:
    """Returns the time of one searched move, plus that of the learner's samples for it."""
    builder = Builder.of(config)
    learner = builder.learner()
    selfplay = builder.selfplay()
    selfplay.model.load(learner.acting_weights(), 0)
    replay = builder.replay()
    size = config.learner.batch_size
    while replay.size < size:
        for segment in selfplay.play(0):
            replay.add(segment)
    learner.step(replay.sample(size))

    start = time.process_time()
    for _ in range(num_rounds):
        selfplay.play(0)
    searching = (time.process_time() - start) / config.selfplay.num_games
    start = time.process_time()
    for _ in range(num_rounds):
        learner.step(replay.sample(size))
    learning = (time.process_time() - start) / size * config.replay.samples_per_insert
    return (searching + learning) / num_rounds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*", default=GO.split())
    parser.add_argument("--rounds", type=int, default=12)
    arguments = parser.parse_args()
    configure_torch(1)
    # In bfloat16, both would use the direct convolution.
    config = resolved(*arguments.settings, *SHORT_SEGMENTS, "search.bfloat16=false")
    with patch("muzero.inference.board_evaluator.suits_transform", return_value=False):
        print(f"direct: {1e3 * seconds_per_move(config, arguments.rounds):.2f} ms per move")
    print(f"Toom-Cook: {1e3 * seconds_per_move(config, arguments.rounds):.2f} ms per move")


if __name__ == "__main__":
    main()
