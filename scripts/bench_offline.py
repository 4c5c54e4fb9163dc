"""Compares offline learning with behaviour cloning on mixed-quality LunarLander data.

    python scripts/bench_offline.py
    python scripts/bench_offline.py --noise actions --seeds 1
    python scripts/bench_offline.py --set learner.num_steps=20000 --to runs/longer

The data come from Gymnasium's heuristic controller at several noise levels, and each seed has its
own Minari dataset. With `--noise actions`, some of its actions are random, which behaviour cloning
can filter out by playing the most likely action. With `--noise sensors`, the controller sees
observations with an offset that is fixed for an episode, so its mistakes are systematic. All
policies are evaluated on the same episodes, none of which is in the data. Needs the extras `box2d`
and `minari`, and `minari[create]`.
"""

import argparse
import json
import os
import time
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import gymnasium
import minari
import numpy as np
import torch
from gymnasium.envs.box2d.lunar_lander import heuristic
from torch import nn
from trials import train_to_end

from muzero.host.literal import quote

ENV_ID = "LunarLander-v3"
LEVELS = {"sensors": (0.0, 0.1, 0.2, 0.4), "actions": (0.0, 0.2, 0.4, 0.6, 0.8)}
"""Standard deviations of the offset, or probabilities of a random action. Episodes take turns."""
FIRST_EVALUATION_SEED = 10**9

Policy = Callable[[np.ndarray], Any]


def record(noise: str, num_steps: int, seed: int) -> Any:
    """Returns the dataset of this seed, recording it first if needed."""
    name = f"lunarlander/{noise}-{num_steps}-seed{seed}-v0"
    if name in minari.list_local_datasets():
        return minari.load_dataset(name)
    env, rng = minari.DataCollector(gymnasium.make(ENV_ID)), np.random.default_rng(seed)
    episode, left = 0, num_steps
    while left > 0:
        level = LEVELS[noise][episode % len(LEVELS[noise])]
        offset = np.zeros(8)
        if noise == "sensors":
            offset[:6] = rng.normal(0.0, level, 6)  # the last two entries are leg contacts
        observation, _ = env.reset(seed=int(rng.integers(FIRST_EVALUATION_SEED)))
        is_over, episode = False, episode + 1
        while left > 0 and not is_over:
            action = heuristic(env, observation + offset)
            if noise == "actions" and rng.random() < level:
                action = rng.integers(4)
            observation, _, terminated, truncated, _ = env.step(int(action))
            is_over, left = terminated or truncated, left - 1
    with warnings.catch_warnings(action="ignore"):  # Minari asks for an author and a link
        dataset = env.create_dataset(name)
    env.close()
    return dataset


def clone_behaviour(dataset: Any, seed: int, num_steps: int = 6_000) -> Policy:
    """Trains a classifier on the recorded actions, and returns its greedy policy."""
    episodes = list(dataset)
    observations = torch.from_numpy(np.concatenate([each.observations[:-1] for each in episodes]))
    actions = torch.from_numpy(np.concatenate([each.actions for each in episodes]))
    mean, std = observations.mean(0), observations.std(0)
    torch.manual_seed(seed)
    network = nn.Sequential(
        nn.Linear(8, 128), nn.ReLU(), nn.Linear(128, 128), nn.ReLU(), nn.Linear(128, 4)
    )
    optimizer = torch.optim.Adam(network.parameters(), 3e-3)
    schedule = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, num_steps)
    rng = np.random.default_rng(seed)
    for _ in range(num_steps):
        index = torch.from_numpy(rng.integers(len(actions), size=256))
        logits = network((observations[index] - mean) / std)
        optimizer.zero_grad()
        nn.functional.cross_entropy(logits, actions[index]).backward()
        optimizer.step()
        schedule.step()
    return lambda batch: network((torch.from_numpy(batch) - mean) / std).argmax(1).numpy()


def evaluate(policy: Policy, num_episodes: int) -> list[float]:
    """Returns the scores of a policy that maps a batch of observations to actions."""
    envs = [gymnasium.make(ENV_ID) for _ in range(num_episodes)]
    running = {i: env.reset(seed=FIRST_EVALUATION_SEED + i)[0] for i, env in enumerate(envs)}
    scores = [0.0] * num_episodes
    while running:
        actions = policy(np.stack(list(running.values())))
        for i, action in zip(list(running), actions, strict=True):
            running[i], reward, terminated, truncated, _ = envs[i].step(int(action))
            scores[i] += float(reward)
            if terminated or truncated:
                del running[i]
    return scores


def measure(arguments: argparse.Namespace, seed: int) -> dict[str, list[float]]:
    """Returns the episode scores of the data and of each policy."""
    dataset = record(arguments.noise, arguments.steps, seed)
    scores = {
        "data": [float(episode.rewards.sum()) for episode in dataset],
        "behaviour cloning": evaluate(clone_behaviour(dataset, seed), arguments.episodes),
    }
    if arguments.baselines_only:
        return scores
    run_dir, start = arguments.to / f"{arguments.noise}_seed{seed}", time.process_time()
    settings = [f"resume={quote(str(run_dir))}"]
    if not (run_dir / "config.yaml").exists():
        settings = [
            *("env=gym", f"env.id={ENV_ID}", f"data.paths=[{dataset.id}]", "data.offline=true"),
            *("evaluation.games=0", f"seed={seed}", f"run_dir={quote(str(run_dir))}"),
            *arguments.set,
        ]
    run = train_to_end(*settings)
    print(f"seed {seed}: trained for {time.process_time() - start:.0f} CPU seconds")
    agent = run.agent(batch_size=arguments.episodes)
    return scores | {"offline MuZero": evaluate(agent.act, arguments.episodes)}


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--noise", choices=list(LEVELS), default="sensors")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2])
    parser.add_argument("--steps", type=int, default=50_000, help="recorded steps")
    parser.add_argument("--episodes", type=int, default=100, help="evaluation episodes")
    parser.add_argument("--baselines-only", action="store_true", help="do not train our agent")
    parser.add_argument("--set", nargs="+", default=[], help="further settings of muzero-train")
    parser.add_argument("--to", type=Path, default=Path("runs/bench_offline"))
    arguments = parser.parse_args()
    os.environ["MINARI_DATASETS_PATH"] = str(arguments.to.absolute() / "datasets")
    torch.set_num_threads(1)
    means: dict[int, dict[str, float]] = {}
    for seed in arguments.seeds:
        scores = measure(arguments, seed)
        means[seed] = {name: float(np.mean(each)) for name, each in scores.items()}
        for name, each in scores.items():
            error = np.std(each) / np.sqrt(len(each))
            print(f"seed {seed}, {name}: {np.mean(each):.0f} ± {error:.0f} ({len(each)} episodes)")
    print(json.dumps(means))


if __name__ == "__main__":
    main()
