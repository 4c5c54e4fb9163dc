"""Measures the CPU time to a score: the default algorithm against Stable-Baselines3's PPO.

    python scripts/bench_score.py CartPole-v1 --seeds 1 2 3

Both train on one thread with Gymnasium's single environments, until the mean of 10 evaluation
episodes reaches the score. The time includes evaluations, but not imports. PPO has the tuned
hyperparameters of `rival_sb3.py`, and the trainer has none. It needs the extra `suite`.
"""

import argparse
import math
import tempfile
import time
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
import torch
from trials import train_to_end

import muzero

NUM_EPISODES = 10


class Goal(NamedTuple):
    """A score, and the steps between evaluations, which take similar times for both agents."""

    score: float
    learner_steps: int
    ppo_env_steps: int


GOALS = {"CartPole-v1": Goal(475.0, 250, 5_000), "LunarLander-v3": Goal(200.0, 1_000, 32_768)}


class Race(muzero.Callback):
    """Ends a run at the score or at the time limit."""

    def __init__(self, score: float, seconds: float) -> None:
        self._goal, self._limit, self._start = score, seconds, time.process_time()
        self.seconds, self.best = 0.0, -math.inf

    def goes_on(self, score: float) -> bool:
        """Notes an evaluation, and returns whether training should continue."""
        self.seconds, self.best = time.process_time() - self._start, max(self.best, score)
        return self.best < self._goal and self.seconds < self._limit

    def on_evaluation(self, step: int, metrics: Mapping[str, float]) -> bool:
        """Passes the trainer's evaluations to `goes_on`."""
        return self.goes_on(metrics["evaluation/score_mean"])


def run_muzero(task: str, seed: int, seconds: float, settings: list[str]) -> Race:
    race = Race(GOALS[task].score, seconds)
    with tempfile.TemporaryDirectory() as folder:
        train_to_end(
            *("env=gym", f"env.id={task}", f"seed={seed}", f"run_dir={folder}/run"),
            f"evaluation.interval={GOALS[task].learner_steps}",
            f"evaluation.games={NUM_EPISODES}",
            *("logger.progress=none", "logger.tensorboard=false", *settings),
            callbacks=[race],
        )
    return race


def run_ppo(task: str, seed: int, seconds: float) -> Race:
    from baselines.rival_sb3 import TASKS, make_envs
    from stable_baselines3.common.evaluation import evaluate_policy

    race, tuned = Race(GOALS[task].score, seconds), TASKS[task]
    envs, held_out = make_envs(task, tuned.num_envs, seed), make_envs(task, NUM_EPISODES, seed + 99)
    model = tuned.algorithm(tuned.policy, envs, seed=seed, device="cpu", **tuned.settings)

    def goes_on(*_: Any) -> bool:
        if model.num_timesteps % GOALS[task].ppo_env_steps:
            return True
        scores, _lengths = evaluate_policy(
            model, held_out, NUM_EPISODES, return_episode_rewards=True
        )
        return race.goes_on(float(np.mean(scores)))

    model.learn(int(tuned.steps), goes_on)
    return race


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("task", nargs="?", choices=GOALS, default="CartPole-v1")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1])
    parser.add_argument("--agents", nargs="+", choices=("muzero", "ppo"), default=["muzero", "ppo"])
    parser.add_argument("--seconds", type=float, default=300.0, help="CPU time limit of a run")
    parser.add_argument("--settings", nargs="*", default=[], help="of muzero-train")
    arguments = parser.parse_args()
    torch.set_num_threads(1)
    task, seconds = arguments.task, arguments.seconds
    for seed in arguments.seeds:
        for agent in arguments.agents:
            if agent == "ppo":
                race = run_ppo(task, seed, seconds)
            else:
                race = run_muzero(task, seed, seconds, arguments.settings)
            outcome = "reached" if race.best >= GOALS[task].score else "stopped at a best of"
            print(
                f"{task} {agent} seed {seed}: {outcome} {race.best:.0f} after {race.seconds:.1f} s"
            )


if __name__ == "__main__":
    main()
