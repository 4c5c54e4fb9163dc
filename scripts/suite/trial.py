"""Trains one agent on one task, and measures its CPU time without imports and evaluations."""

import json
import os
import shutil
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

import gymnasium

import muzero
from muzero.config.schema import Config
from muzero.host.literal import quote
from muzero.metrics import read_rows
from muzero.runs import Run
from muzero.runtime.signals import was_asked_to_end
from suite import provenance
from suite.task import Job, Result, Task, registered_id

Policy = Callable[[Any, Mapping[str, Any]], Any]
Step = tuple[Any, Mapping[str, Any]]
"""An observation and its `info`."""
NUM_POINTS = 4
"""Points of a baseline's learning curve. All but the last use a fifth of the episodes."""
TRAINED_FILE = "trained.json"
"""Marks a finished training, since scoring it can take longer and may be interrupted."""


class Trial:
    """A job's task, its budget, and its learning curve so far."""

    def __init__(self, job: Job, task: Task, run_dir: Path) -> None:
        self.job, self.task, self.run_dir, self.seed = job, task, run_dir, job.seed
        self.episodes = job.episodes or task.episodes or 0
        self.steps: int | None = None
        self.minutes: float | None = None
        self._stops: list[float] = []
        """The minutes at which the run ends, and is then resumed with the next budget."""
        if job.budget.endswith("steps"):
            self.steps = int(job.budget.removesuffix("steps") or 0) or task.steps
        elif job.budget == "time":
            self.minutes = task.minutes
        else:
            *self._stops, self.minutes = map(float, job.budget.removesuffix("min").split("to"))
        self._curve: list[Result] = []
        self._start: float | None = None
        self._last = 0, 0.0
        self.envs: list[gymnasium.Env[Any, Any]] = []
        self.running: list[gymnasium.Env[Any, Any]] = []
        """The environments that `returns` is asking actions for."""
        self.successes: list[bool] = []
        """The last `info["success"]` of each finished episode that has one."""

    def budget(self) -> list[str]:
        """Returns the trainer's setting for the budget, if there is one."""
        if self.minutes is not None:
            return [f"runtime.minutes={self.minutes}"]
        return [] if self.steps is None else [f"replay.max_env_steps={self.steps}"]

    def settings(self, *own: str) -> list[str]:
        """Returns the trainer's settings. `own` override the task's, and the job's override all."""
        env = ["env=gym", f"env.id={registered_id(self.job.task)}"] if self.task.env else []
        if self.job.episodes and self.task.episodes is None:
            own = (*own, f"evaluation.games={self.episodes}")
        return [
            *(*env, *self.task.settings.split(), *own, "runtime.overlap=false"),
            *(f"seed={self.seed}", f"run_dir={quote(str(self.run_dir))}", *self.job.overrides),
        ]

    def config(self, *own: str) -> Config:
        """Returns the config that the trainer would choose for this budget, without training."""
        from muzero.config.compose import Composer
        from muzero.train.resolve.order import Resolver

        resolver = Resolver()
        return resolver.complete(resolver.adapt(Composer(self.settings(*self.budget(), *own))))

    def train(self, *own: str, callbacks: Sequence[muzero.Callback] = ()) -> Result:
        """Trains with `settings(*own)`, and returns the run's costs, curve and scores."""
        settings = self.settings(*own)
        # A callback has to see the training, so it cannot use an earlier one.
        points = None if callbacks else self._trained_before(settings)
        *earlier, last = points or self._train(settings, callbacks)
        scores = self.task.score(self, Run(self.run_dir))
        last |= {"score": scores.get("score")}
        curve = [point for point in (*earlier, last) if point["score"] is not None]
        costs = {name: last[name] for name in ("env_steps", "seconds", "learner_steps")}
        return costs | scores | {"curve": curve}

    def _train(self, settings: list[str], callbacks: Sequence[muzero.Callback]) -> list[Result]:
        """Trains from the beginning, and returns the points of the curve."""
        from muzero.learner.pace import Pace  # imports torch, which a report does not need

        shutil.rmtree(self.run_dir, ignore_errors=True)
        commit = provenance.commit()
        start = _cpu_seconds()
        # `runtime.minutes` then counts CPU time, which other jobs cannot use up.
        with patch("muzero.learner.learner.Pace", partial(Pace, clock=time.process_time)):
            for command in self._commands(settings):
                run = muzero.train(*command, callbacks=callbacks)
                if was_asked_to_end():
                    raise SystemExit("the run was interrupted, so it has no result")
        if not (points := _points(run, _cpu_seconds() - start)):
            raise SystemExit("the budget ended before the first learner step; give a larger one")

        unfinished = self.run_dir / f"{TRAINED_FILE}.partial"
        unfinished.write_text(json.dumps({"settings": settings, "commit": commit, "curve": points}))
        unfinished.replace(self.run_dir / TRAINED_FILE)
        return points

    def _commands(self, settings: list[str]) -> list[list[str]]:
        """Returns the command of the new run, and those of its resumes."""
        if not self._stops:
            return [settings]
        first, *later = (f"runtime.minutes={each}" for each in (*self._stops, self.minutes))
        start = [first if each == later[-1] else each for each in settings]
        return [start, *([f"resume={quote(str(self.run_dir))}", each] for each in later)]

    def _trained_before(self, settings: list[str]) -> list[Result] | None:
        """Returns the points of a finished training with the same settings and code, if any."""
        path = self.run_dir / TRAINED_FILE
        commit = provenance.commit()
        if not path.is_file() or commit is None or commit.endswith("-dirty"):
            return None
        saved = json.loads(path.read_text())
        return (
            saved["curve"] if (saved["settings"], saved["commit"]) == (settings, commit) else None
        )

    def make_env(self) -> gymnasium.Env[Any, Any]:
        """Creates the task's environment."""
        return gymnasium.make(registered_id(self.job.task))

    def returns(self, act: Callable[[list[Step]], Any], episodes: range) -> list[float]:
        """Plays these held-out episodes. `act` chooses the actions of all unfinished ones."""
        self.envs += [self.make_env() for _ in range(len(episodes) - len(self.envs))]
        seeds = (self.task.first_episode_seed + episode for episode in episodes)
        running = {env: env.reset(seed=seed) for env, seed in zip(self.envs, seeds, strict=False)}
        totals = dict.fromkeys(running, 0.0)
        while running:
            self.running = list(running)
            for env, action in zip(list(running), act(list(running.values())), strict=True):
                observation, reward, terminated, truncated, info = env.step(action)
                totals[env], running[env] = totals[env] + float(reward), (observation, info)
                if terminated or truncated:
                    del running[env]
                    self.successes += [bool(info["success"])] if "success" in info else []
        return list(totals.values())

    def progress(self, steps: int, policy: Policy) -> float:
        """Returns the fraction of a baseline's budget used, and extends its curve when due."""
        now = time.process_time()
        self._start = now if self._start is None else self._start
        seconds = now - self._start
        self._last = steps + 1, seconds
        done = seconds / (60 * self.minutes) if self.minutes else steps / (self.steps or 1)
        if len(self._curve) + 1 <= min(done * NUM_POINTS, NUM_POINTS - 1):
            score = self._score(policy, max(self.episodes // 5, 1))["score"]
            self._curve.append({"env_steps": steps, "seconds": seconds, "score": score})
            self._start += time.process_time() - now
        return done

    def finish(self, policy: Policy) -> Result:
        """Scores a baseline's final policy and returns its result."""
        steps, seconds = self._last
        last = {"env_steps": steps, "seconds": seconds} | self._score(policy, self.episodes)
        return last | {"curve": [*self._curve, last]}

    def _score(self, policy: Policy, count: int) -> Result:
        return summary(self.returns(lambda steps: [policy(*step) for step in steps], range(count)))


def summary(returns: Sequence[float]) -> Result:
    """Returns the mean of episode returns as `score`, and its standard error."""
    mean = sum(returns) / len(returns)
    variance = sum((each - mean) ** 2 for each in returns) / len(returns)
    return {"score": mean, "standard_error": (variance / len(returns)) ** 0.5}


def _cpu_seconds() -> float:
    """Returns the CPU time of this process and of the children that have ended."""
    return sum(os.times()[:4])


def _points(run: Run, cpu_seconds: float) -> list[Result]:
    """Returns a point per log record, with `cpu_seconds` divided in proportion to wall time."""
    rows: list[Any] = list(read_rows(run.folder / "metrics.jsonl"))
    points, previous, evaluating = [], 0.0, 0.0
    for row in rows:
        elapsed = row["time/elapsed_seconds"]
        evaluating += (elapsed - previous) * (row.get("time/evaluation_fraction") or 0.0)
        previous = elapsed
        points.append(
            {
                "env_steps": row["env_steps"],
                "learner_steps": row["learner_step"],
                "seconds": cpu_seconds * (elapsed - evaluating) / rows[-1]["time/elapsed_seconds"],
                "score": row.get("evaluation/score_mean"),
            }
        )
    return points
