"""Ablates EfficientZero's components on a small pixel game, learned from 4,000 environment steps.

    python scripts/try_parts.py
    python scripts/try_parts.py seeds=0 steps=500

The game is Rain from `small_games.py`: the agent catches four drops, of which random play catches
a third. The configuration is a small version of `experiment=atari_100k`, with a short horizon
because the image does not show how many drops remain. Each run removes one component and takes
about a minute. Scores are means of 200 games after the last learner step. The last line is JSON.
"""

import importlib
import json
import os
from pathlib import Path
from statistics import mean

RECIPE = """
    env=gym env.id=small_games:Rain-v0 env.num_stacked_frames=2 env.action_repeat=1
    env.reward_scale=1
    network=efficientzero network.num_channels=16 network.num_blocks=1 network.stem=lean
    network.downsample=8
    network.head_hidden_size=32 network.value_prefix_size=32 network.value_prefix_steps=3
    network.projection_size=64
    network.support_transform=false network.value_support_max=2 network.value_support_size=33
    network.reward_support_max=1 network.reward_support_size=3
    search=gumbel search.num_simulations=6 search.min_value_range=0.1 search.root_value=policy
    search.value_scale=0.2
    selfplay.num_games=4 selfplay.weights_interval=25
    reanalyze=sampled reanalyze.batch_size=512
    replay=prioritized replay.priority_exponent=0.6 replay.importance_exponent=0.4
    replay.final_importance_exponent=1
    replay.max_env_steps=4000 replay.capacity=8000 replay.min_size=400 replay.samples_per_insert=16
    targets.discount=0.85 targets.td_steps=3 targets.search_value_start=300
    targets.search_value_age=300
    learner.batch_size=64 learner.learning_rate=3e-3 learner.warmup_steps=100
    learner.target_network_interval=25 learner.num_unroll_steps=3
    learner.reward_loss_weight=1 learner.value_loss_weight=1 learner.weight_decay=1e-4
    learner.consistency_loss_weight=2 learner.max_shift=2 learner.intensity_noise=0.05
    runtime.overlap=false evaluation.interval=0 evaluation.games=200 logger.progress=none
    logger.tensorboard=false
""".split()  # noqa: SIM905 (reads like a command line)
PARTS = {
    "all": (),
    "without consistency": ("learner.consistency_loss_weight=0", "network.projection_size=0"),
    "without reanalyze": (
        "reanalyze=off",
        "targets.search_value_age=null",
        "targets.search_value_start=0",
    ),
    "without image augmentation": ("learner.max_shift=0", "learner.intensity_noise=0"),
    "without value prefix": ("network.value_prefix_size=0",),
    "without mixed value target": (
        "targets.search_value_age=null",
        "targets.search_value_start=0",
    ),
    "without priorities": (
        "replay=uniform",
        "replay.priority_exponent=1",
        "replay.importance_exponent=1",
        "replay.final_importance_exponent=null",
    ),
    "with CURL in place of consistency": (
        "learner.consistency_loss_weight=0",
        "learner.contrastive_loss_weight=1",
    ),
}


def main() -> None:
    """Prints the score without each component."""
    trials = importlib.import_module("trials")
    options = trials.options_of(__doc__, steps="950", seeds="1,2,3")
    # A run's child processes must be able to import the game too.
    os.environ["PYTHONPATH"] = os.pathsep.join(
        [str(Path(__file__).parent), os.environ.get("PYTHONPATH", "")]
    )
    seeds = options["seeds"].split(",")
    rows: dict[str, list[float]] = {}
    for name, settings in PARTS.items():
        run = *RECIPE, *settings, f"learner.num_steps={options['steps']}"
        scores = [trials.last("evaluation/score_mean", *run, f"seed={seed}") for seed in seeds]
        rows[name] = scores
        each = ", ".join(f"{score:.2f}" for score in scores)
        print(f"{name:36} mean {mean(scores):.2f} ({each})", flush=True)
    print(json.dumps({"steps": int(options["steps"]), "seeds": seeds, "scores": rows}))


if __name__ == "__main__":
    main()
