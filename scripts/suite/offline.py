"""Offline learning and behaviour cloning on mixed-quality LunarLander data.

The data come from Gymnasium's heuristic controller at several noise levels. With `actions`, some of
its actions are random, which behaviour cloning can filter out by playing the most likely action.
With `sensors`, it sees observations with an offset that is fixed for an episode, so its mistakes
are systematic. Needs the extras `box2d` and `minari`, and `minari[create]`.
"""

import os
import shutil
import warnings
from typing import Any

import gymnasium
import numpy as np

from suite.task import Result
from suite.trial import Trial, summary

ENV_ID = "LunarLander-v3"
LEVELS = {"sensors": (0.0, 0.1, 0.2, 0.4), "actions": (0.0, 0.2, 0.4, 0.6, 0.8)}
"""Standard deviations of the offset, or probabilities of a random action. Episodes take turns."""


def record(trial: Trial, noise: str) -> Any:
    """Returns the run's own Minari dataset, which has `trial.steps` steps."""
    import minari
    from gymnasium.envs.box2d.lunar_lander import heuristic

    num_steps, seed = trial.steps, trial.seed
    if num_steps is None:
        raise SystemExit("offline tasks need a budget of recorded steps, not of time")
    datasets = f"{trial.run_dir.absolute()}.datasets"
    shutil.rmtree(datasets, ignore_errors=True)
    os.environ["MINARI_DATASETS_PATH"] = datasets
    name = f"lunarlander/{noise}-{num_steps}-seed{seed}-v0"
    env, rng = minari.DataCollector(gymnasium.make(ENV_ID)), np.random.default_rng(seed)
    episode, left = 0, num_steps
    while left > 0:
        level = LEVELS[noise][episode % len(LEVELS[noise])]
        offset = np.zeros(8)
        if noise == "sensors":
            offset[:6] = rng.normal(0.0, level, 6)  # the last two entries are leg contacts
        observation, _ = env.reset(seed=int(rng.integers(trial.task.first_episode_seed)))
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


def data_returns(trial: Trial, noise: str) -> Result:
    return summary([float(episode.rewards.sum()) for episode in record(trial, noise)])


def train_offline(trial: Trial, noise: str) -> Result:
    dataset = record(trial, noise)
    return trial.train(f"env.id={ENV_ID}", f"data.paths=[{dataset.id}]", "data.offline=true")


def clone_behaviour(trial: Trial, noise: str, num_steps: int = 6_000) -> Result:
    """Trains a classifier on the recorded actions, and scores its greedy policy."""
    import torch
    from torch import nn

    episodes, seed = list(record(trial, noise)), trial.seed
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
    return trial.finish(
        lambda seen, _: int(network((torch.from_numpy(seen) - mean) / std).argmax())
    )
