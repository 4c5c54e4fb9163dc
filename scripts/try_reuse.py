"""Measures the cost of stale and reused data in tic-tac-toe, with and without reanalyze.

    python scripts/try_reuse.py
    python scripts/try_reuse.py steps=2000 seeds=0,1,2

This follows the two experiments of OpenAI Five (arXiv:1912.06680, section 4.4). All runs take the
same number of learner steps, and the score is the optimal move rate over all positions.
The last output line is a JSON object.
"""

import importlib
import json
from statistics import mean
from typing import NamedTuple

SETTINGS = (
    "experiment=tictactoe",
    "runtime.overlap=false",
    "evaluation.games=20",
    "logger.progress=none",
    "logger.tensorboard=false",
)
SCORE = "evaluation/optimal_move_rate"


class Sweep(NamedTuple):
    """One setting and the values to try."""

    name: str
    setting: str
    values: tuple[int, ...]


REANALYZE = {
    "off": ("reanalyze=off",),
    # In such short runs, no target would reach the default max_target_age.
    "on": ("reanalyze=on", "reanalyze.max_target_age=100"),
}
SWEEPS = (
    Sweep("samples per insert", "replay.samples_per_insert", (4, 16, 64, 256)),
    Sweep("learner steps between new weights", "selfplay.weights_interval", (100, 300, 600)),
)


def main() -> None:
    """Prints a table for each setting."""
    trials = importlib.import_module("trials")
    options = trials.options_of(__doc__, steps="1000", seeds="0,1")
    seeds = options["seeds"].split(",")
    rows = []
    for sweep in SWEEPS:
        print(f"\n{sweep.name:36} {'plain':>8} {'reanalyze':>10}")
        for value in sweep.values:
            row: dict[str, object] = {sweep.setting: value}
            for reanalyze, settings in REANALYZE.items():
                length = f"learner.num_steps={options['steps']}"
                run = *SETTINGS, f"{sweep.setting}={value}", *settings, length
                row[reanalyze] = mean(trials.last(SCORE, *run, f"seed={seed}") for seed in seeds)
            rows.append(row)
            print(f"{value:<36} {row['off']:8.1%} {row['on']:10.1%}", flush=True)
    print(json.dumps({"steps": int(options["steps"]), "seeds": seeds, "rows": rows}))


if __name__ == "__main__":
    main()
