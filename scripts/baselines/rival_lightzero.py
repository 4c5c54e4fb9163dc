"""Records the CartPole learning curve of LightZero's MuZero, for `bench_system.py --score`.

    python scripts/baselines/rival_lightzero.py CartPole-v1 --score 475 --minutes 30

Needs an interpreter with LightZero 0.2.0. Its old pins prevent a normal installation, so run
`pip install --no-deps LightZero DI-engine` and then install what they import.

The settings are LightZero's `cartpole_muzero_config`, except for the environment version, the
target score, 20 episodes per evaluation, and in-process environments, which are faster on few
cores. Evaluation time is excluded, because this project evaluates concurrently with training.
The last output line is a JSON object.
"""

import argparse
import importlib
import json
import tempfile
import time
from typing import Any

import torch

try:
    from lzero.worker import MuZeroEvaluator
    from zoo.classic_control.cartpole.config.cartpole_muzero_config import (
        create_config,
        main_config,
    )
except ModuleNotFoundError as error:
    raise SystemExit(
        f"{error}: pass an interpreter that has LightZero as --rival-python. "
        f"The docstring of {__file__} explains how to install it."
    ) from error

EPISODES = 20


class RecordingEvaluator(MuZeroEvaluator):
    """LightZero's evaluator, extended to record the curve and enforce the time limit."""

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self._evaluating = 0.0
        self._start = time.monotonic()

    def eval(
        self, save: Any = None, train_iter: int = -1, envstep: int = -1, *rest: Any
    ) -> tuple[bool, Any]:
        """Returns whether to stop training, and LightZero's episode statistics."""
        start = time.monotonic()
        minutes = (start - self._start - self._evaluating) / 60.0
        stop, episodes = super().eval(save, train_iter, envstep, *rest)
        self._evaluating += time.monotonic() - start
        CURVE.append(
            (round(minutes, 2), envstep, round(float(episodes["eval_episode_return_mean"]), 2))
        )
        print(*CURVE[-1], flush=True)
        return stop or minutes > MINUTES[0], episodes


CURVE: list[tuple[float, int, float]] = []
"""Minutes of training, environment steps, mean score."""
MINUTES = [30.0]


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("environment", choices=["CartPole-v1"])
    parser.add_argument("--score", type=float, default=475.0, help="stop at this score")
    parser.add_argument("--minutes", type=float, default=30.0, help="training time limit")
    parser.add_argument("--threads", type=int, default=1, help="PyTorch threads")
    parser.add_argument("--seed", type=int, default=0)
    arguments = parser.parse_args()
    torch.set_num_threads(arguments.threads)
    MINUTES[0] = arguments.minutes
    main_config.env.update(
        env_id=arguments.environment,
        stop_value=arguments.score,
        evaluator_env_num=EPISODES,
        n_evaluator_episode=EPISODES,
    )
    main_config.policy.update(cuda=False, evaluator_env_num=EPISODES)
    create_config.env_manager.type = "base"
    entry = importlib.import_module("lzero.entry.train_muzero")
    entry.Evaluator = RecordingEvaluator  # type: ignore[attr-defined]
    with tempfile.TemporaryDirectory() as folder:
        main_config.exp_name = f"{folder}/run"
        entry.train_muzero([main_config, create_config], seed=arguments.seed)
    minutes, steps, score = CURVE[-1]
    reached = minutes if score >= arguments.score else None
    print(json.dumps({"minutes_to_score": reached, "env_steps": steps, "curve": CURVE}))


if __name__ == "__main__":
    main()
