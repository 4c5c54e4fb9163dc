"""Measures learning curves of Stable-Baselines3, the baseline of `bench_system.py --score`.

    python scripts/baselines/rival_sb3.py CartPole-v1 --score 475 --minutes 30
    python scripts/baselines/rival_sb3.py MinAtar/Breakout-v1 --minutes 10 --threads 1

It needs an interpreter with `stable-baselines3` and the environment's packages. It trains PPO for
discrete actions and SAC for continuous ones, with the hyperparameters of RL Baselines3 Zoo. The Zoo
has none for MinAtar, which gets its Atari settings with the network of the MinAtar paper and a
learning rate of 1e-3. Evaluation plays 20 deterministic episodes, and its time is not counted.
Times are the CPU time of the process, as in `bench_suite.py`, unless `--clock wall` is given. The
last line of output is one JSON object.
"""

import argparse
import json
import os
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import gymnasium
import numpy as np
import torch

try:
    from stable_baselines3 import DQN, PPO, SAC
    from stable_baselines3.common.base_class import BaseAlgorithm
    from stable_baselines3.common.callbacks import BaseCallback
    from stable_baselines3.common.env_util import make_atari_env, make_vec_env
    from stable_baselines3.common.evaluation import evaluate_policy
    from stable_baselines3.common.torch_layers import BaseFeaturesExtractor
    from stable_baselines3.common.vec_env import VecEnv, VecFrameStack, VecNormalize
except ModuleNotFoundError as error:
    raise SystemExit(
        f"{error}: install stable-baselines3 in a separate virtual environment, "
        "and pass its interpreter with --rival-python"
    ) from error

CLOCKS = {"cpu": time.process_time, "wall": time.monotonic}


def linear_decay(start: float) -> Callable[[float], float]:
    """Returns a schedule that decays linearly from `start` to 0."""
    return lambda remaining: remaining * start


class Task(NamedTuple):
    """The algorithm and hyperparameters for an environment."""

    algorithm: type[BaseAlgorithm]
    steps: float
    """Environment steps over which the schedules decay."""
    settings: dict[str, Any]
    num_envs: int = 1
    policy: str = "MlpPolicy"
    normalizes: bool = False
    """Whether observations and rewards are normalized by running statistics."""

    def make(self, name: str, seed: int) -> BaseAlgorithm:
        """Returns the untrained model for an environment."""
        envs = make_envs(name, self.num_envs, seed)
        if self.normalizes:
            envs = VecNormalize(envs, gamma=self.settings["gamma"])
        return self.algorithm(self.policy, envs, seed=seed, device="cpu", **self.settings)


class GridFeatures(BaseFeaturesExtractor):
    """The MinAtar paper's encoder: 16 3x3 filters, then 128 hidden units."""

    def __init__(self, observation_space: gymnasium.spaces.Box) -> None:
        super().__init__(observation_space, features_dim=128)
        height, width, planes = observation_space.shape
        self.layers = torch.nn.Sequential(
            torch.nn.Conv2d(planes, 16, 3),
            torch.nn.ReLU(),
            torch.nn.Flatten(),
            torch.nn.Linear(16 * (height - 2) * (width - 2), self.features_dim),
            torch.nn.ReLU(),
        )

    def forward(self, grid: torch.Tensor) -> torch.Tensor:
        """Maps `[B, H, W, C]` to `[B, 128]`."""
        return self.layers(grid.permute(0, 3, 1, 2))


_ATARI = {
    "n_steps": 128, "n_epochs": 4, "batch_size": 256, "learning_rate": linear_decay(2.5e-4),
    "clip_range": linear_decay(0.1), "vf_coef": 0.5, "ent_coef": 0.01,
}  # fmt: skip
_MINATAR = _ATARI | {
    "learning_rate": linear_decay(1e-3),
    "policy_kwargs": {"features_extractor_class": GridFeatures, "net_arch": []},
}
_CARTPOLE = {
    "n_steps": 32, "batch_size": 256, "gae_lambda": 0.8, "gamma": 0.98, "n_epochs": 20,
    "ent_coef": 0.0, "learning_rate": linear_decay(1e-3), "clip_range": linear_decay(0.2),
}  # fmt: skip
_LUNARLANDER = {
    "batch_size": 256, "learning_rate": linear_decay(7.3e-4), "tau": 0.01,
    "learning_starts": 10_000, "policy_kwargs": {"net_arch": [400, 300]},
}  # fmt: skip
_LUNARLANDER_PPO = {
    "n_steps": 1024, "batch_size": 64, "gae_lambda": 0.98, "gamma": 0.999, "n_epochs": 4,
    "ent_coef": 0.01,
}  # fmt: skip
TASKS = {
    "LunarLander-v3": Task(PPO, 1e6, _LUNARLANDER_PPO, 16),
    "CartPole-v1": Task(PPO, 1e5, _CARTPOLE, 8),
    "ALE/Pong-v5": Task(PPO, 1e7, _ATARI, 8, "CnnPolicy"),
    "Pendulum-v1": Task(SAC, 2e4, {"learning_rate": 1e-3}),
    "LunarLanderContinuous-v3": Task(SAC, 5e5, _LUNARLANDER),
    "HalfCheetah-v5": Task(SAC, 1e6, {"learning_starts": 10_000}),
} | {
    f"MinAtar/{game}-v1": Task(PPO, 1e7, _MINATAR, 8)
    for game in ("Asterix", "Breakout", "Freeway", "Seaquest", "SpaceInvaders")
}

_CARTPOLE_DQN = {
    "learning_rate": 2.3e-3, "batch_size": 64, "buffer_size": 100_000, "learning_starts": 1_000,
    "target_update_interval": 10, "train_freq": 256, "gradient_steps": 128,
    "exploration_fraction": 0.16, "exploration_final_eps": 0.04,
    "policy_kwargs": {"net_arch": [256, 256]},
}  # fmt: skip
_LUNARLANDER_DQN = {
    "learning_rate": 6.3e-4, "batch_size": 128, "buffer_size": 50_000, "learning_starts": 0,
    "target_update_interval": 250, "train_freq": 4, "gradient_steps": -1,
    "exploration_fraction": 0.12, "exploration_final_eps": 0.1,
    "policy_kwargs": {"net_arch": [256, 256]},
}  # fmt: skip
_PENDULUM_PPO = {
    "n_steps": 1024, "gamma": 0.9, "learning_rate": 1e-3, "use_sde": True, "sde_sample_freq": 4,
}  # fmt: skip
_HALF_CHEETAH_PPO = {
    "n_steps": 512, "gamma": 0.98, "learning_rate": 2.0633e-5, "ent_coef": 0.000401762,
    "clip_range": 0.1, "n_epochs": 20, "gae_lambda": 0.92, "max_grad_norm": 0.8, "vf_coef": 0.58096,
    "policy_kwargs": {
        "log_std_init": -2, "ortho_init": False, "activation_fn": torch.nn.ReLU,
        "net_arch": [256, 256],
    },
}  # fmt: skip
ALTERNATIVES = {
    "CartPole-v1": Task(DQN, 5e4, _CARTPOLE_DQN),
    "LunarLander-v3": Task(DQN, 1e5, _LUNARLANDER_DQN),
    "Pendulum-v1": Task(PPO, 1e5, _PENDULUM_PPO, 4),
    "HalfCheetah-v5": Task(PPO, 1e6, _HALF_CHEETAH_PPO, normalizes=True),
}
"""The Zoo's other algorithm, for the races of `bench_suite.py`."""


def make_envs(name: str, num_envs: int, seed: int) -> VecEnv:
    """Returns vectorized environments with the Zoo's wrappers."""
    if name.startswith("MinAtar/"):
        import minatar.gym

        if name not in gymnasium.registry:
            minatar.gym.register_envs()
        # The episode limit of experiment=minatar's evaluation.
        return make_vec_env(name, num_envs, seed=seed, env_kwargs={"max_episode_steps": 2_500})
    if not name.startswith("ALE/"):
        return make_vec_env(name, num_envs, seed=seed)
    import ale_py

    gymnasium.register_envs(ale_py)
    # The wrapper repeats actions itself.
    options = {"frameskip": 1, "repeat_action_probability": 0.0}
    return VecFrameStack(make_atari_env(name, num_envs, seed=seed, env_kwargs=options), 4)


class PeriodicEvaluation(BaseCallback):
    """Evaluates periodically, and stops training at a target score or a time limit."""

    def __init__(
        self, env: VecEnv, score: float, minutes: float, interval: float, episodes: int, clock: str
    ) -> None:
        super().__init__()
        self._env = env
        self._score = score
        self._seconds = 60.0 * minutes
        self._interval = interval
        self._episodes = episodes
        self._clock = CLOCKS[clock]
        self._start = self._clock()
        self._next = interval
        self.curve: list[tuple[float, int, float]] = []
        """Minutes of training, environment steps, mean score."""
        self.minutes_to_score: float | None = None

    def _on_step(self) -> bool:
        seconds = self._clock() - self._start
        if seconds < self._next:
            return True
        score, _ = evaluate_policy(self.model, self._env, self._episodes, warn=False)
        mean = float(np.mean(score))  # its annotation also allows a list
        self.curve.append((round(seconds / 60.0, 2), self.num_timesteps, round(mean, 2)))
        print(*self.curve[-1], flush=True)
        if mean >= self._score:
            self.minutes_to_score = self.curve[-1][0]
        self._next = seconds + self._interval
        self._start = self._clock() - seconds
        return self.minutes_to_score is None and seconds < self._seconds


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("environment", choices=TASKS)
    parser.add_argument("--score", type=float, default=float("inf"), help="stop at this score")
    parser.add_argument("--minutes", type=float, default=30.0, help="training time limit")
    parser.add_argument(
        "--interval",
        type=float,
        help="seconds between evaluations; by default a twentieth of the time, at least 10",
    )
    parser.add_argument("--episodes", type=int, default=20, help="episodes per evaluation")
    parser.add_argument("--threads", type=int, default=os.cpu_count(), help="PyTorch threads")
    parser.add_argument("--clock", choices=CLOCKS, default="cpu", help="what all times count")
    parser.add_argument("--seed", type=int, default=0)
    arguments = parser.parse_args()
    torch.set_num_threads(arguments.threads)
    task = TASKS[arguments.environment]
    model = task.make(arguments.environment, arguments.seed)
    interval = arguments.interval or max(10.0, 3.0 * arguments.minutes)
    evaluation = PeriodicEvaluation(
        make_envs(arguments.environment, task.num_envs, arguments.seed + 1000),
        arguments.score, arguments.minutes, interval, arguments.episodes, arguments.clock,
    )  # fmt: skip
    model.learn(int(task.steps), evaluation)
    result = {
        "clock": arguments.clock,
        "minutes_to_score": evaluation.minutes_to_score,
        "env_steps": model.num_timesteps,
        "curve": evaluation.curve,
    }
    print(json.dumps(result))


if __name__ == "__main__":
    main()
