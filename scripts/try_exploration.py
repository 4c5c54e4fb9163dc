"""Measures the effect of random exploration and V-trace in two small environments.

    python scripts/try_exploration.py
    python scripts/try_exploration.py games=small_games:Key-v0 steps=1500 seeds=0,1,2

`selfplay.epsilon=0.4` is Ape-X's schedule: 40 % random moves in the first environment of a batch,
and almost none in the last. Rewards after a random move say little about the position before it,
and `targets.correction` gives them less weight. Without reanalyze, Retrace equals V-trace.

Scores are means of 100 episodes without random moves, one per seed.
The last output line is a JSON object.
"""

import importlib
import json
import tempfile
from pathlib import Path
from statistics import mean

VARIANTS = {
    "no random moves": (),
    "epsilon=0.4": ("selfplay.epsilon=0.4",),
    "epsilon=0.4, V-trace": ("selfplay.epsilon=0.4", "targets.correction=vtrace"),
}


def main() -> None:
    """Prints a table for each environment."""
    trials = importlib.import_module("trials")
    options = trials.options_of(
        __doc__, games="small_games:Key-v0,small_games:Corridor-v0", steps="1000", seeds="0,1,2"
    )
    seeds, rows = options["seeds"].split(","), []
    for game in options["games"].split(","):
        print(f"\n{game}")
        for variant, settings in VARIANTS.items():
            scores = []
            for seed in seeds:
                with tempfile.TemporaryDirectory() as folder:
                    run_dir = f"run_dir={Path(folder) / 'run'}"
                    length = f"learner.num_steps={options['steps']}"
                    run = "env=gym", f"env.id={game}", *settings, length, f"seed={seed}", run_dir
                    trials.run_command(
                        "muzero-train", "algorithm=latent", "targets.bootstrap=search", *run
                    )
                    played = trials.run_command(
                        "muzero-evaluate", run_dir.replace("run_dir", "run"), "games=100"
                    )
                    scores.append(round(played["mean"], 3))
            rows.append({"game": game, "way": variant, "scores": scores})
            print(f"{variant:24} {mean(scores):8.3f}   {scores}", flush=True)
    print(json.dumps({"steps": int(options["steps"]), "seeds": seeds, "rows": rows}))


if __name__ == "__main__":
    main()
