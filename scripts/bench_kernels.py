"""Times each family of CPU kernels in a whole run, against the same run with PyTorch in its place.

    python scripts/bench_kernels.py
    python scripts/bench_kernels.py glimpses --seconds 30

The time is the CPU time of self-play, reanalyze and learning in one process, after a warm-up that
includes compiling. A family has to save a quarter of it.
"""

import argparse
import contextlib
import io
import tempfile
import time
from collections.abc import Mapping
from typing import NamedTuple
from unittest import mock

import muzero
from muzero.accel.training import apply

LOG_INTERVAL = 20


class Family(NamedTuple):
    """A run that uses some kernels, and how to turn them off."""

    command: str
    settings: str = ""
    modules: tuple[str, ...] = ()
    """The classes that keep their PyTorch form in training."""


TORCH = "learner.backend=torch search.backend=torch"
GRID = "env=gym env.id=examples.warehouse:Warehouse-v0"
BOARD = "env=open_spiel env.game=othello selfplay.num_games=32 replay.min_size=500"
GO = BOARD.replace("othello", "'go(board_size=9)' search.dynamics=rules")
LATENT = "experiment=connect_four_latent replay.min_size=1000"
FAMILIES = {
    "action_values": Family("env=gym env.id=Acrobot-v1", TORCH),
    "grids": Family(GRID, TORCH),
    "boards": Family(BOARD, TORCH),  # training and inference share their convolution
    "boards_go": Family(GO, TORCH),
    "resnet_inference": Family(LATENT, "search.backend=torch"),
    "resnet_inference_hex": Family(BOARD.replace("othello", "hex"), "search.backend=torch"),
    "mlp_inference": Family("experiment=tictactoe", "search.backend=torch"),
    "glimpses": Family(
        "env=atari env.game=breakout env.sprites=false algorithm=action_values",
        modules=("ObservationEncoder",),
    ),
}


class Stopwatch(muzero.Callback):
    """Stops a run after some CPU seconds, and computes the time of a learner step."""

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self.marks: list[tuple[int, float]] = []

    def on_log(self, step: int, metrics: Mapping[str, float]) -> bool:
        """Notes the time."""
        if step >= 2 * LOG_INTERVAL:
            self.marks.append((step, time.process_time()))
        return len(self.marks) < 2 or self.marks[-1][1] - self.marks[0][1] < self.seconds

    def seconds_per_step(self, last_step: int) -> float:
        """Returns the mean up to a step, so that two runs are compared over the same work."""
        first_step, start = self.marks[0]
        return (dict(self.marks)[last_step] - start) / (last_step - first_step)


def timed(command: str, seconds: float) -> Stopwatch:
    stopwatch = Stopwatch(seconds)
    fixed = f"runtime.overlap=false evaluation.games=0 runtime.log_interval={LOG_INTERVAL}"
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
        muzero.train(
            *command.split(), *fixed.split(), f"run_dir={folder}/run", callbacks=[stopwatch]
        )
    return stopwatch


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("families", nargs="*", help=f"any of {', '.join(FAMILIES)}")
    parser.add_argument("--seconds", type=float, default=10.0, help="of each run")
    options = parser.parse_args()
    if unknown := set(options.families) - FAMILIES.keys():
        parser.error(f"unknown family {', '.join(unknown)}")
    for name in options.families or FAMILIES:
        family = FAMILIES[name]
        with_kernels = timed(family.command, options.seconds)
        kept = {k: v for k, v in apply._SUBSTITUTES.items() if k.__name__ not in family.modules}
        with mock.patch.dict(apply._SUBSTITUTES, kept, clear=True):
            without = timed(f"{family.command} {family.settings}", options.seconds)
        last_step = min(each.marks[-1][0] for each in (with_kernels, without))
        fast, slow = (1e3 * each.seconds_per_step(last_step) for each in (with_kernels, without))
        times = f"{fast:.1f} ms per learner step instead of {slow:.1f}"
        print(f"{name}: {times}, saves {1 - fast / slow:.0%}", flush=True)


if __name__ == "__main__":
    main()
