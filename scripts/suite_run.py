"""Trains and scores one agent on one task of `bench_suite.py`, on one thread.

    python scripts/suite_run.py RESULT.json TASK AGENT steps|time|MINUTESmin SEED [OVERRIDE ...]

Every agent is scored with its final weights and without noise, on episodes whose seeds no run
trains on. Times are CPU seconds of training, without imports and evaluations.
"""

import importlib
import json
import shutil
import sys
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import gymnasium
import numpy as np
import torch
from baselines.rival_model_free import ModelFree
from suite_tasks import TASKS, registered_id
from trials import cpu_clock, train_to_end

import muzero
from muzero.evaluate.atari import AtariArguments, evaluate_atari
from muzero.evaluation.atari_scores import reference_scores
from muzero.host.literal import quote
from muzero.learner.device.memory import keep_freed_memory
from muzero.metrics import read_rows

Policy = Callable[[Any, Mapping[str, Any]], Any]
Step = tuple[Any, Mapping[str, Any]]
"""An observation and its `info`."""
FIRST_SEED = 10_000
NUM_POINTS = 4
"""Points of a baseline's learning curve. All but the last use a fifth of the episodes."""
MODEL_FREE = ("learner.imagination_weight=0", "evaluation.num_simulations=0")
"""Overrides that train no model, and so leave the search nothing but the action values."""


class Trial:
    """A task, a budget, and the learning curve so far."""

    def __init__(self, name: str, budget: str, seed: int) -> None:
        self.name, self.task, self.seed = name, TASKS[name], seed
        self.steps = self.task.steps if budget == "steps" else None
        self.minutes = float(budget[:-3]) if budget.endswith("min") else self.task.minutes
        self.curve: list[dict[str, float]] = []
        self._start: float | None = None
        self._last = 0, 0.0
        self._envs: list[gymnasium.Env[Any, Any]] = []

    def make_env(self) -> gymnasium.Env[Any, Any]:
        """Creates the task's environment."""
        return gymnasium.make(registered_id(self.name))

    def score(self, policy: Policy, episodes: int | None = None) -> float:
        """Returns the mean return of `policy`."""
        return self.score_batched(lambda steps: [policy(*step) for step in steps], episodes)

    def score_batched(self, act: Callable[[list[Step]], Any], episodes: int | None = None) -> float:
        """Like `score`, for a function that chooses the actions of all unfinished episodes."""
        count, total = episodes or self.task.episodes, 0.0
        self._envs += [self.make_env() for _ in range(count - len(self._envs))]
        running = {env: env.reset(seed=FIRST_SEED + i) for i, env in enumerate(self._envs[:count])}
        while running:
            for env, action in zip(list(running), act(list(running.values())), strict=True):
                observation, reward, terminated, truncated, info = env.step(action)
                total, running[env] = total + float(reward), (observation, info)
                if terminated or truncated:
                    del running[env]
        return total / count

    def progress(self, steps: int, policy: Policy) -> float:
        """Returns the fraction of the budget used, and adds a point to the curve if one is due."""
        now = time.process_time()
        self._start = now if self._start is None else self._start
        seconds = now - self._start
        self._last = steps + 1, seconds
        done = steps / self.steps if self.steps else seconds / (60 * self.minutes)
        if len(self.curve) + 1 <= min(done * NUM_POINTS, NUM_POINTS - 1):
            score = self.score(policy, max(self.task.episodes // 5, 1))
            self.curve.append({"env_steps": steps, "seconds": seconds, "score": score})
            self._start += time.process_time() - now
        return done

    def finish(self, policy: Policy) -> dict[str, Any]:
        """Scores the final policy and returns the result."""
        steps, seconds = self._last
        last = {"env_steps": steps, "seconds": seconds, "score": self.score(policy)}
        return last | {"curve": [*self.curve, last]}


def run_random(trial: Trial) -> dict[str, Any]:
    if trial.task.is_atari:
        return {"score": reference_scores(trial.task.id)["random"]}
    space: Any = trial.make_env().action_space
    space.seed(trial.seed)

    def policy(_: Any, info: Mapping[str, Any]) -> Any:
        return space.sample(info["action_mask"]) if "action_mask" in info else space.sample()

    return trial.finish(policy)


def run_model_free(trial: Trial) -> dict[str, Any]:
    agent = ModelFree(trial.make_env(), trial.seed)
    agent.train(trial.steps, lambda steps: trial.progress(steps, agent.act))
    return trial.finish(agent.act)


def run_sb3(trial: Trial, *, off_policy: bool) -> dict[str, Any]:
    """Runs Stable-Baselines3 with its default hyperparameters. It ignores action masks."""
    sb3, env = importlib.import_module("stable_baselines3"), trial.make_env()
    is_discrete = isinstance(env.action_space, gymnasium.spaces.Discrete)
    algorithm = (sb3.DQN if is_discrete else sb3.SAC) if off_policy else sb3.PPO
    space = env.observation_space
    if trial.task.pixels:
        model = algorithm("CnnPolicy", env, seed=trial.seed, device="cpu")
    else:
        flattened = gymnasium.wrappers.FlattenObservation(env)
        model = algorithm("MlpPolicy", flattened, seed=trial.seed, device="cpu")

    def policy(observation: Any, _: Mapping[str, Any]) -> Any:
        if not trial.task.pixels:
            observation = gymnasium.spaces.flatten(space, observation)
        action = model.predict(observation, deterministic=True)[0]
        return action.item() if is_discrete else action

    def continues(*_: Any) -> bool:
        done = trial.progress(model.num_timesteps, policy)
        if trial.steps is None:
            # DQN's exploration schedule is a function of the planned number of steps.
            model._total_timesteps = model.num_timesteps / max(done, 1e-9)
        return done < 1.0

    model.learn(trial.steps or 10**9, continues)
    return trial.finish(policy)


def run_muzero(trial: Trial, run_dir: Path, overrides: list[str]) -> dict[str, Any]:
    """Trains with no setting but the budget, then scores the agent with and without search."""
    budget = f"replay.max_env_steps={trial.steps}"
    if trial.steps is None:
        budget = f"runtime.minutes={trial.minutes}"
    shutil.rmtree(run_dir, ignore_errors=True)
    env = ["env=gym", f"env.id={registered_id(trial.name)}"]
    if trial.task.is_atari:  # whole games take minutes, so only the last weights play them
        env = ["env=atari", f"env.game={trial.task.id}", "evaluation.games=0"]
    start = time.process_time()
    with cpu_clock():
        run = train_to_end(
            *env, budget, f"seed={trial.seed}", f"run_dir={quote(str(run_dir))}", *overrides
        )
    curve = _curve(read_rows(run_dir / "metrics.jsonl"), time.process_time() - start)

    def score(num_simulations: int | None = None) -> float:
        if trial.task.is_atari:
            return _atari_score(run_dir, trial.task.episodes, num_simulations)
        agent = muzero.load_agent(run_dir, num_simulations=num_simulations)

        def act(steps: list[Step]) -> Any:
            observations, infos = zip(*steps, strict=True)
            masks = [info["action_mask"] for info in infos if "action_mask" in info]
            return agent.act(list(observations), np.array(masks) if masks else None)

        return trial.score_batched(act)

    curve[-1]["score"] = score()
    return curve[-1] | {
        "curve": curve,
        "score_without_search": score(num_simulations=0),
        "learner_steps": int(run.metrics["learner_step"][-1]),
    }


def _atari_score(run_dir: Path, games: int, simulations: int | None) -> float:
    """Returns the score of `muzero-evaluate atari`."""
    to = run_dir / "atari"
    arguments = AtariArguments(
        runs=[str(run_dir)], games=games, simulations=simulations, to=str(to)
    )
    evaluate_atari(arguments, [])
    return float(json.loads((to / "scores.json").read_text())[-1]["score"])


def _curve(rows: list[dict[str, Any]], cpu_seconds: float) -> list[dict[str, float]]:
    """Returns a run's evaluations, with `cpu_seconds` divided in proportion to its wall time."""
    curve, previous, evaluating = [], 0.0, 0.0
    scale = cpu_seconds / rows[-1]["time/elapsed_seconds"]
    for row in rows:
        elapsed = row["time/elapsed_seconds"]
        evaluating += (elapsed - previous) * (row.get("time/evaluation_fraction") or 0.0)
        previous = elapsed
        if "evaluation/score_mean" in row or row is rows[-1]:
            seconds, score = (
                (elapsed - evaluating) * scale,
                row.get("evaluation/score_mean", np.nan),
            )
            curve.append({"env_steps": row["env_steps"], "seconds": seconds, "score": score})
    return curve


def main() -> None:
    path, name, agent, budget, seed, *overrides = sys.argv[1:]
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    keep_freed_memory()
    trial, result = Trial(name, budget, int(seed)), Path(path)
    runs: dict[str, Callable[[], dict[str, Any]]] = {
        "random": lambda: run_random(trial),
        "model_free": lambda: run_model_free(trial),
        "ppo": lambda: run_sb3(trial, off_policy=False),
        "sac_dqn": lambda: run_sb3(trial, off_policy=True),
        "muzero": lambda: run_muzero(trial, result.with_suffix(""), overrides),
        "no_model": lambda: run_muzero(trial, result.with_suffix(""), [*MODEL_FREE, *overrides]),
    }
    found = runs[agent]() | {"overrides": overrides}
    partial = result.with_suffix(".partial")
    partial.write_text(json.dumps(found))
    partial.replace(result)


if __name__ == "__main__":
    main()
