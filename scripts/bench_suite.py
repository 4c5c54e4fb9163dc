"""Benchmarks the untuned trainer against model-free baselines (extra `suite`).

    python scripts/bench_suite.py standard --budget time --jobs 2
    python scripts/bench_suite.py Hopper Taxi --agents muzero no_model --seeds 1
    python scripts/bench_suite.py held_out --report
    python scripts/bench_suite.py games unseen_games    # with the options of suite_games.py

The trainer gets no setting except a budget of steps or of time, and each run uses one core. A run's
result is saved as JSON, and the same command skips the runs that have one. The output is a table of
scores and a page that plots normalized scores against environment steps and CPU time. Random play
is normalized to 0, and a task's good score to 1.
"""

import argparse
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import suite_games
from suite_tasks import GROUPS, TASKS

from muzero.evaluation import aggregate
from muzero.report.charts import Line, chart

AGENTS = {
    "muzero": "the trainer",
    "no_model": "the trainer without its model",
    "model_free": "rival_model_free.py",
    "ppo": "Stable-Baselines3's PPO",
    "sac_dqn": "Stable-Baselines3's SAC or DQN",
}
AXES = {"env_steps": "environment steps", "seconds": "CPU seconds"}
FRACTIONS = np.linspace(0.25, 1.0, 4)
"""Fractions of a run at which curves are compared."""
Results = dict[str, dict[str, dict[int, dict[str, Any]]]]
"""The results of the runs by agent, task and seed."""


class Job(NamedTuple):
    """One run, with the arguments of `suite_run.py`."""

    task: str
    agent: str
    budget: str
    seed: int
    overrides: tuple[str, ...] = ()

    def path(self, directory: Path) -> Path:
        """Returns the file of this run's result."""
        return directory / self.budget / self.task / f"{self.agent}_{self.seed}.json"

    def result(self, directory: Path) -> dict[str, Any] | None:
        """Returns the saved result, or None if the run has not finished."""
        path = self.path(directory)
        if not path.is_file():
            return None
        found: dict[str, Any] = json.loads(path.read_text())
        if found["overrides"] != list(self.overrides):
            raise SystemExit(f"{path} was measured with other overrides; use another --to")
        return found


def run(job: Job, directory: Path) -> None:
    """Runs a job unless it has a result. Its output goes to a log file."""
    if job.result(directory) is not None:
        return
    path, script = job.path(directory), Path(__file__).with_name("suite_run.py")
    path.parent.mkdir(parents=True, exist_ok=True)
    print(f"running {path.with_suffix('')}", flush=True)
    arguments = [str(path), job.task, job.agent, job.budget, str(job.seed), *job.overrides]
    with path.with_suffix(".log").open("w") as log:
        done = subprocess.run(
            [sys.executable, script, *arguments],
            env=os.environ | {"OMP_NUM_THREADS": "1"},
            stdout=log,
            stderr=subprocess.STDOUT,
            check=False,
        )
    if done.returncode:
        print(f"failed: see {log.name}", file=sys.stderr, flush=True)


def normalized(score: Any, task: str, results: Results) -> Any:
    """Maps a task's random score to 0 and its good score to 1."""
    random = results["random"][task][0]["score"]
    return (score - random) / (TASKS[task].good - random)


def with_interval(scores: list[Any]) -> tuple[float, float, float]:
    """Returns the interquartile mean of each task's scores `[seeds]`, and its 95 % interval."""
    rng = np.random.default_rng(0)
    low, high = aggregate.stratified_interval(scores, aggregate.iqm, rng, num_resamples=2_000)
    return float(aggregate.iqm(scores)), float(low), float(high)


def print_table(tasks: list[str], agents: list[str], results: Results) -> None:
    """Prints every seed's score, and the aggregate over the tasks that all agents have run."""
    for task in tasks:
        print(f"{task} (random {results['random'][task][0]['score']:.4g}, good {TASKS[task].good})")
        for agent in agents:
            if not (runs := results[agent].get(task)):
                continue
            median = np.median([run["score"] for run in runs.values()])
            seeds = ", ".join(f"{seed}: {_described(run)}" for seed, run in runs.items())
            steps, seconds = (np.mean([run[axis] for run in runs.values()]) for axis in AXES)
            print(
                f"  {agent:10} median {median:8.4g}, normalized "
                f"{normalized(median, task, results):5.2f}, {steps:7,.0f} steps, "
                f"{seconds:4.0f} s; seed {seeds}"
            )
    shared = _shared_tasks(tasks, agents, results)
    for agent in agents if shared else ():
        finals = [_curves(results, agent, task)[:, -1] for task in shared]
        mean, low, high = with_interval(finals)
        has_seeds = max(map(len, finals)) > 1
        interval = f"95 % interval {low:.2f} to {high:.2f}" if has_seeds else "one seed"
        print(f"{agent:10} interquartile mean over {len(shared)} tasks: {mean:.2f} ({interval})")


def _described(run: dict[str, Any]) -> str:
    alone = run.get("score_without_search")
    return f"{run['score']:.4g}" + ("" if alone is None else f" ({alone:.4g} without search)")


def _shared_tasks(tasks: list[str], agents: list[str], results: Results) -> list[str]:
    return [task for task in tasks if all(task in results[agent] for agent in agents)]


def _curves(results: Results, agent: str, task: str) -> Any:
    """Returns the normalized scores `[seeds, fractions]` at `FRACTIONS` of each run's time."""
    untrained = results["random"][task][0]["score"]
    scores = [
        np.interp(
            FRACTIONS * run["seconds"],
            [0.0, *(point["seconds"] for point in run["curve"])],
            [untrained, *(point["score"] for point in run["curve"])],
        )
        for run in results[agent][task].values()
    ]
    return normalized(np.array(scores), task, results)


def _line(results: Results, agent: str, tasks: list[str], axis: str) -> Line:
    """Returns the interquartile mean over `tasks` and seeds, against the mean of `axis`."""
    curves = [_curves(results, agent, task) for task in tasks]
    points = [with_interval([each[:, at] for each in curves]) for at in range(len(FRACTIONS))]
    end = np.mean([run[axis] for task in tasks for run in results[agent][task].values()])
    y, low, high = np.transpose(points)
    return Line(name=agent, x=FRACTIONS * end, y=y, low=low, high=high)


def write_plots(page: Path, tasks: list[str], agents: list[str], results: Results) -> None:
    """Writes the curves of the aggregate and of each task."""
    plots = {"Interquartile mean": _shared_tasks(tasks, agents, results)}
    plots |= {task: [task] for task in tasks}
    charts = []
    for (title, shown), (axis, label) in product(plots.items(), AXES.items()):
        present = [agent for agent in agents if shown and shown[0] in results[agent]]
        lines = [_line(results, agent, shown, axis) for agent in present]
        charts.append(chart(title, lines, label, (0.0, 1.0)) or "")
    page.write_text(
        "<!doctype html><meta charset=utf-8><title>Benchmark suite</title>"
        f"<style>svg {{ width: 48% }}</style>{''.join(charts)}",
        encoding="utf-8",
    )
    print(f"plots: {page}")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("tasks", nargs="*", help=f"tasks, or the groups {', '.join(GROUPS)}")
    parser.add_argument("--budget", choices=("steps", "time"), default="steps")
    parser.add_argument("--minutes", type=float, help="a time budget in place of each task's own")
    parser.add_argument(
        "--agents",
        nargs="+",
        choices=AGENTS,
        default=list(AGENTS),
        help="; ".join(f"{name}: {meaning}" for name, meaning in AGENTS.items()),
    )
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3])
    parser.add_argument("--set", nargs="+", default=[], help="overrides for the trainer's runs")
    parser.add_argument("--jobs", type=int, default=1, help="number of concurrent runs")
    parser.add_argument("--report", action="store_true", help="only report the saved results")
    parser.add_argument("--to", type=Path, default=Path("runs/suite"))
    options = parser.parse_args()
    if unknown := set(options.tasks) - GROUPS.keys() - TASKS.keys():
        parser.error(f"unknown task {', '.join(unknown)}; choose from {', '.join(GROUPS | TASKS)}")
    if options.jobs < 1:
        parser.error("--jobs must be at least 1")
    if options.minutes is not None:
        if options.minutes <= 0:
            parser.error("--minutes must be above 0")
        options.budget = f"{options.minutes:g}min"
    names = (task for name in options.tasks or GROUPS for task in GROUPS.get(name, [name]))
    options.tasks = list(dict.fromkeys(names))
    return options


def main() -> None:
    if set(sys.argv[1:2]) & {*suite_games.GROUPS, *suite_games.GAMES}:
        suite_games.main()
        return
    options = parse()
    overrides = dict.fromkeys(("muzero", "no_model"), tuple(options.set))
    jobs = [Job(task, "random", "steps", 0) for task in options.tasks] + [
        Job(task, agent, options.budget, seed, overrides.get(agent, ()))
        for seed, task, agent in product(options.seeds, options.tasks, options.agents)
        if agent in overrides or not TASKS[task].is_atari
    ]
    if not options.report:
        pool = ThreadPoolExecutor(options.jobs)
        try:
            list(pool.map(lambda job: run(job, options.to), dict.fromkeys(jobs)))
        finally:
            pool.shutdown(cancel_futures=True)
    results: Results = {agent: {} for agent in ("random", *options.agents)}
    missing = 0
    for job in jobs:
        if (found := job.result(options.to)) is None:
            missing += 1
        else:
            results[job.agent].setdefault(job.task, {})[job.seed] = found
    tasks = [task for task in options.tasks if task in results["random"]]
    agents = [agent for agent in options.agents if results[agent]]
    if not (tasks and agents):
        raise SystemExit(f"{options.to} has no results for these tasks and agents")
    print_table(tasks, agents, results)
    write_plots(options.to / f"{options.budget}.html", tasks, agents, results)
    if missing and not options.report:
        raise SystemExit(f"{missing} runs failed; the same command runs them again")


if __name__ == "__main__":
    main()
