"""Prints and plots results. Random play is normalized to 0, and a task's good score to 1."""

from collections.abc import Sequence
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np

from muzero.evaluation import aggregate
from muzero.report.charts import Line, chart
from suite import provenance
from suite.task import Result
from suite.tasks import TASKS

AXES = {"env_steps": "environment steps", "seconds": "CPU seconds"}
FRACTIONS = np.linspace(0.05, 1.0, 20)
"""Fractions of a run at which curves are compared."""
Results = dict[str, dict[str, dict[int, Result]]]
"""The results of the runs by task, agent and seed. Random play is the agent `random`."""


def normalized(score: Any, task: str, results: Results) -> Any:
    """Maps a task's random score to 0 and its good score to 1."""
    random, good = results[task]["random"][0]["score"], TASKS[task].good
    assert good is not None
    return (score - random) / (good.score - random)


def print_table(results: Results) -> None:
    """Prints every run, and the aggregate over the normalized tasks that all agents have run."""
    for task, agents in results.items():
        good, has_scale = TASKS[task].good, _has_scale(task, results)
        print(task + (f" (good: {good.score:g})" if good else ""))
        for agent, runs in agents.items():
            for seed, run in runs.items():
                print(f"  {agent}, seed {seed}: {_described(run)}")
            if agent != "random" and (scores := _scores(results, task, agent)).size:
                line = f"  {agent}: mean {scores.mean():.4g}, median {np.median(scores):.4g}"
                if has_scale:
                    line += f", normalized {normalized(np.median(scores), task, results):5.2f}"
                print(line)
    shared = _shared_tasks(results)
    for agent in _agents(results, shared):
        finals = [normalized(_scores(results, task, agent), task, results) for task in shared]
        mean, low, high = _with_interval(finals)
        has_seeds = max(map(len, finals)) > 1
        interval = f"95 % interval {low:.2f} to {high:.2f}" if has_seeds else "one seed"
        print(f"{agent}: interquartile mean over {len(shared)} tasks: {mean:.2f} ({interval})")


def write_plots(page: Path, results: Results) -> None:
    """Writes the curves of the aggregate and of each task, with 95 % intervals over seeds."""
    plots = {"Interquartile mean": _shared_tasks(results)} | {task: [task] for task in results}
    charts = []
    for (title, tasks), (axis, label) in product(plots.items(), AXES.items()):
        lines = [
            _line(results, agent, tasks, axis)
            for agent in _agents(results, tasks)
            if all(run.get("curve") for task in tasks for run in results[task][agent].values())
        ]
        scale = (0.0, 1.0) if tasks and _has_scale(tasks[0], results) else None
        charts.append(chart(title, lines, label, scale) or "")
    if any(charts):
        page.write_text(
            "<!doctype html><meta charset=utf-8><title>Benchmark suite</title>"
            f"<style>svg {{ width: 48% }}</style>{''.join(charts)}",
            encoding="utf-8",
        )
        print(f"plots: {page}")


def _described(run: Result) -> str:
    return ", ".join(
        f"{name} ({_described(value)})" if isinstance(value, dict) else f"{name} {_number(value)}"
        for name, value in run.items()
        if name not in ("curve", *provenance.FIELDS)
    )


def _number(value: float | str) -> str:
    if isinstance(value, str):
        return value
    return f"{value:,.0f}" if abs(value) >= 1_000 else f"{value:.4g}"


def _scores(results: Results, task: str, agent: str) -> Any:
    return np.array([run["score"] for run in results[task][agent].values() if "score" in run])


def _has_scale(task: str, results: Results) -> bool:
    return TASKS[task].good is not None and "random" in results[task]


def _agents(results: Results, tasks: Sequence[str]) -> list[str]:
    return list(dict.fromkeys(x for task in tasks for x in results[task] if x != "random"))


def _shared_tasks(results: Results) -> list[str]:
    tasks = [task for task in results if _has_scale(task, results)]
    return [task for task in tasks if results[task].keys() >= {*_agents(results, tasks)}]


def _with_interval(scores: list[Any]) -> tuple[float, float, float]:
    """Returns the interquartile mean of each task's scores `[seeds]`, and its 95 % interval."""
    rng = np.random.default_rng(0)
    low, high = aggregate.stratified_interval(scores, aggregate.iqm, rng, num_resamples=2_000)
    return float(aggregate.iqm(scores)), float(low), float(high)


def _curves(results: Results, task: str, agent: str, axis: str) -> Any:
    """Returns the scores `[seeds, fractions]`. Before the first known score, they are NaN."""
    has_scale = _has_scale(task, results)
    start = [{axis: 0.0, "score": results[task]["random"][0]["score"]}] if has_scale else []
    scores = []
    for run in results[task][agent].values():
        x, y = np.transpose([(point[axis], point["score"]) for point in start + run["curve"]])
        scores.append(np.interp(FRACTIONS * x[-1], x, y, left=np.nan))
    return normalized(np.array(scores), task, results) if has_scale else np.array(scores)


def _line(results: Results, agent: str, tasks: Sequence[str], axis: str) -> Line:
    """Returns the interquartile mean over `tasks` and seeds, against the mean of `axis`."""
    curves = [_curves(results, task, agent, axis) for task in tasks]
    points = [_with_interval([each[:, at] for each in curves]) for at in range(len(FRACTIONS))]
    end = np.mean([run[axis] for task in tasks for run in results[task][agent].values()])
    y, low, high = np.transpose(points)
    return Line(name=agent, x=FRACTIONS * end, y=y, low=low, high=high)
