"""Races to a task's good score. They count CPU time, including setup but not evaluations."""

import math
import time
from collections.abc import Mapping
from typing import Any
from unittest.mock import patch

import numpy as np

import muzero
from suite.task import Result
from suite.trial import Trial


class Race(muzero.Callback):
    """Ends a run at the task's good score or its time limit."""

    def __init__(self, trial: Trial) -> None:
        assert trial.task.good is not None
        self._goal, self._limit = trial.task.good.score, 60 * (trial.minutes or math.inf)
        self._start, self._evaluating = time.process_time(), 0.0
        self._paused = self._start
        self.result = {"best_score": -math.inf, "seconds": 0.0, "seconds_with_evaluations": 0.0}

    def pause(self) -> None:
        """Stops the clock for an evaluation."""
        self._paused = time.process_time()

    def continues(self, score: float) -> bool:
        """Notes the evaluation since `pause`, and returns whether training should continue."""
        now = time.process_time()
        self._evaluating += now - self._paused
        best, seconds = max(self.result["best_score"], score), now - self._start - self._evaluating
        self.result = {
            "best_score": best,
            "seconds": seconds,
            "seconds_with_evaluations": now - self._start,
        }
        return best < self._goal and seconds < self._limit

    def on_evaluation(self, step: int, metrics: Mapping[str, float]) -> bool:
        """Passes the trainer's evaluations to `continues`."""
        return self.continues(metrics["evaluation/score_mean"])


def racing_trainer(trial: Trial, *, interval: int) -> Result:
    """Races the trainer. It is not given the time limit, which would change its schedules."""
    from muzero.runtime.periodic_evaluation.outcomes import Evaluations

    race, begin = Race(trial), Evaluations.begin

    def paused(*arguments: Any) -> None:
        race.pause()
        begin(*arguments)

    settings = f"evaluation.interval={interval}", f"evaluation.games={trial.episodes}"
    with patch.object(Evaluations, "begin", paused):
        return trial.train(*settings, callbacks=[race]) | race.result


def racing_sb3(trial: Trial, *, env_id: str, off_policy: bool, interval: int) -> Result:
    """Races PPO, or else SAC or DQN, with the tuned hyperparameters of `rival_sb3.py`."""
    from baselines import rival_sb3

    race, options = Race(trial), (rival_sb3.TASKS[env_id], rival_sb3.ALTERNATIVES[env_id])
    (tuned,) = (each for each in options if (each.algorithm is not rival_sb3.PPO) == off_policy)
    model = tuned.make(env_id, trial.seed)

    def continues(*_: Any) -> bool:
        if model.num_timesteps % interval:
            return True
        race.pause()
        held_out = rival_sb3.make_envs(env_id, trial.episodes, trial.seed + model.num_timesteps)
        if (normalized := model.get_vec_normalize_env()) is not None:
            held_out = rival_sb3.VecNormalize(held_out, training=False, norm_reward=False)
            held_out.obs_rms = normalized.obs_rms
        score, _ = rival_sb3.evaluate_policy(model, held_out, trial.episodes)
        return race.continues(float(np.mean(score)))

    model.learn(int(tuned.steps), continues)
    return {"env_steps": model.num_timesteps} | race.result
