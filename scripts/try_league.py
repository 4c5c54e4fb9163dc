"""Compares plain self-play with a league of past snapshots in Connect Four.

    python scripts/try_league.py
    python scripts/try_league.py steps=6000 seeds=0,1,2

All runs train a small network for the same number of steps. Each final agent then plays the saved
checkpoints of all runs. Scores are fractions of the points, with half a point for a draw.
The last output line is a JSON object.
"""

import importlib
import json
import tempfile
from pathlib import Path
from statistics import mean

KEPT = 5
"""Number of evenly spaced checkpoints per run that serve as opponents."""
SETTINGS = (
    "experiment=connect_four",
    "network=resnet_small",
    "network.num_channels=16",
    "search.num_simulations=16",
    "replay.min_size=5000",
    "replay.capacity=100000",
    "learner.batch_size=128",
    "learner.num_unroll_steps=3",
    "learner.learning_rate=8e-3",
    "learner.average_decay=0.99",
    "evaluation.num_simulations=32",
    f"runtime.checkpoints_kept={KEPT}",
    "evaluation.interval=0",
    "evaluation.games=0",
    "logger.progress=none",
    "logger.tensorboard=false",
)
SIDES = {
    "alone": ("league=off",),
    # Such a short run needs more frequent snapshots.
    "league": ("league=past", "league.min_copy_steps=200", "league.max_copy_steps=400"),
}


def main() -> None:
    """Prints each agent's mean and worst score."""
    trials = importlib.import_module("trials")
    options = trials.options_of(__doc__, steps="3000", seeds="0,1", games="100")
    steps, seeds = int(options["steps"]), options["seeds"].split(",")
    length = f"learner.num_steps={steps}", f"runtime.checkpoint_interval={steps // KEPT}"
    rows: dict[str, dict[str, object]] = {}
    with tempfile.TemporaryDirectory() as folder:
        opponents: dict[str, str] = {}
        """Directories of the exported checkpoints, by their name in the results."""
        for player in (f"{side}_{seed}" for seed in seeds for side in SIDES):
            side, _, seed = player.partition("_")
            run = f"run_dir={folder}/{player}"
            trials.run_command(
                "muzero-train", *SETTINGS, *SIDES[side], *length, f"seed={seed}", run
            )
            for kept in sorted(Path(folder, player, "checkpoints").glob("step_*")):
                step = int(kept.name.removeprefix("step_"))
                name = f"{player}@{step}"
                opponents[name] = f"{folder}/{name}"
                trials.run_command(
                    "muzero-export", f"run={folder}/{player}", f"step={step}", f"to={folder}/{name}"
                )
        for player in dict.fromkeys(name.partition("@")[0] for name in opponents):
            newest = [name for name in opponents if name.startswith(f"{player}@")][-1]
            others = {name: where for name, where in opponents.items() if name != newest}
            played = trials.run_command(
                "muzero-evaluate",
                f"run={folder}/{player}",
                f"games={options['games']}",
                f"evaluation.opponents={json.dumps(list(others.values()))}",
            )
            scores = {
                name: report["win_rate"] + report["draw_rate"] / 2
                for name, report in zip(others, played["reports"], strict=True)
            }
            hardest = min(scores, key=scores.__getitem__)
            rows[player] = {"mean": mean(scores.values()), "worst": scores[hardest], "of": hardest}
            print(
                f"{player:10} mean {mean(scores.values()):.2f}, worst {scores[hardest]:.2f} "
                f"(against {hardest})",
                flush=True,
            )
    print(json.dumps({"steps": steps, "players": rows}))


if __name__ == "__main__":
    main()
