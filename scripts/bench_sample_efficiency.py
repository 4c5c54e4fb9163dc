"""Benchmarks sample efficiency on LunarLander, the DeepMind Control Suite and MinAtar.

    python scripts/bench_sample_efficiency.py
    python scripts/bench_sample_efficiency.py minatar --tasks Breakout Freeway --seeds 0 1 2
    python scripts/bench_sample_efficiency.py lunarlander --variants reanalyze no_reanalyze
    python scripts/bench_sample_efficiency.py dm_control --set learner.batch_size=256 --to runs/b

Each run uses one core. The same command skips finished runs and resumes interrupted ones. The
output is a table of final scores, a page (`curves.html`) that plots the score against environment
steps and against training time with 95 % bootstrap intervals over seeds, and one line of JSON.
"""

import argparse
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from html import escape
from pathlib import Path
from typing import NamedTuple

import numpy as np

from muzero.config.store import load_config
from muzero.evaluation import aggregate
from muzero.host.literal import quote
from muzero.metrics import read_rows
from muzero.report.charts import Line, chart


class Suite(NamedTuple):
    """A recipe and the tasks that it is measured on."""

    experiment: str
    env_id: str
    """Has a placeholder for the task."""
    tasks: tuple[str, ...]
    seeds: tuple[int, ...]
    settings: tuple[str, ...] = ()


SUITES = {
    "lunarlander": Suite("lunarlander_10k", "{}-v3", ("LunarLander",), (1, 2, 3, 4, 5)),
    "dm_control": Suite(
        "dm_control_100k",
        "shimmy:dm_control/{}-v0",
        (
            "cartpole-swingup",
            "walker-walk",
            "cheetah-run",
            "reacher-easy",
            "finger-spin",
            "ball_in_cup-catch",
        ),
        (1, 2),
        ("algorithm=latent",),  # `bench_suite.py` measures the default, which has no reanalyze
    ),
    "minatar": Suite(
        "minatar",
        "MinAtar/{}-v1",
        ("Asterix", "Breakout", "Freeway", "Seaquest", "SpaceInvaders"),
        (1, 2),
    ),
}
VARIANTS = {
    "reanalyze": (),
    # The same replay ratio, with the best value target that needs no new search.
    "no_reanalyze": (
        "reanalyze.fresh_fraction=0",
        "targets.search_value_age=null",
        "targets.bootstrap=target_network",
        "targets.td_steps=5",
    ),
}
AXES = {"env_steps": "environment steps (decisions)", "seconds": "training time (seconds)"}


class Job(NamedTuple):
    """One training run."""

    task: str
    variant: str
    seed: int
    overrides: tuple[str, ...]
    run_dir: Path


def evaluations(run_dir: Path) -> list[dict[str, float]]:
    """Returns the learner step, environment steps, training time and score of each evaluation."""
    found, previous, evaluating = [], 0.0, 0.0
    path = run_dir / "metrics.jsonl"
    for record in read_rows(path) if path.is_file() else ():
        row = {name: value or 0.0 for name, value in record.items()}
        elapsed = row["time/elapsed_seconds"]
        evaluating += (elapsed - previous) * row.get("time/evaluation_fraction", 0.0)
        previous = elapsed
        if "evaluation/score_mean" in row:
            found.append(
                {
                    "step": row["evaluation/learner_step"],
                    "env_steps": row["env_steps"],
                    "seconds": elapsed - evaluating,
                    "score": row["evaluation/score_mean"],
                }
            )
    return found


def is_finished(run_dir: Path) -> bool:
    """Whether the last learner step of the run has been evaluated."""
    found = evaluations(run_dir)
    return bool(found) and found[-1]["step"] >= load_config(run_dir).learner.num_steps


def train(job: Job) -> None:
    """Starts or resumes the run, unless it is finished; its output goes to a log file."""
    record = job.run_dir.with_suffix(".json")
    job.run_dir.parent.mkdir(parents=True, exist_ok=True)
    if job.run_dir.exists() and json.loads(record.read_text()) != list(job.overrides):
        raise SystemExit(f"{job.run_dir} was trained with other settings; use another --to")
    record.write_text(json.dumps(job.overrides))
    if is_finished(job.run_dir):
        return
    directory = quote(str(job.run_dir))
    resumes = any(job.run_dir.glob("checkpoints/step_*"))
    arguments = [f"resume={directory}"] if resumes else [*job.overrides, f"run_dir={directory}"]
    print(f"{'resuming' if resumes else 'training'} {job.run_dir}", flush=True)
    log = job.run_dir.with_suffix(".log")
    with log.open("a") as output:
        subprocess.run(
            [sys.executable, "-m", "muzero.train", *arguments],
            env=os.environ | {"OMP_NUM_THREADS": "1"},
            stdout=output,
            stderr=subprocess.STDOUT,
            check=False,
        )
    if not is_finished(job.run_dir):
        raise SystemExit(f"{job.run_dir} did not finish; see {log}")


def curve(name: str, runs: list[list[dict[str, float]]], axis: str) -> Line:
    """Returns the mean score over seeds at each evaluation, with its interval."""
    points = list(zip(*runs, strict=False))
    scores = np.array([[seed["score"] for seed in point] for point in points])
    rng = np.random.default_rng(0)
    low, high = np.transpose(
        [
            aggregate.stratified_interval([point], aggregate.mean, rng, num_resamples=2000)
            for point in scores
        ]
    )
    x = np.array([np.mean([seed[axis] for seed in point]) for point in points])
    return Line(name=name, x=x, y=scores.mean(1), low=low, high=high)


def summarize(jobs: list[Job], page: Path) -> dict[str, dict[str, dict[int, float]]]:
    """Prints the table, writes the plots, and returns final scores by task, variant and seed."""
    runs: dict[str, dict[str, dict[int, list[dict[str, float]]]]] = {}
    for job in jobs:
        seeds = runs.setdefault(job.task, {}).setdefault(job.variant, {})
        seeds[job.seed] = evaluations(job.run_dir)
    charts, finals = [], {}
    for task, variants in runs.items():
        finals[task] = {
            variant: {seed: run[-1]["score"] for seed, run in seeds.items()}
            for variant, seeds in variants.items()
        }
        for variant, scores in finals[task].items():
            each = ", ".join(f"seed {seed}: {score:.1f}" for seed, score in scores.items())
            print(f"{task:18} {variant:13} mean {np.mean([*scores.values()]):6.1f}  ({each})")
        for axis, label in AXES.items():
            lines = [curve(name, [*seeds.values()], axis) for name, seeds in variants.items()]
            charts.append(chart(task, lines, label) or escape(task))
    page.write_text(
        "<!doctype html><meta charset=utf-8><title>Sample efficiency</title>"
        f"<style>svg {{ width: 48% }}</style>{''.join(charts)}",
        encoding="utf-8",
    )
    print(f"plots: {page}")
    return finals


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("suites", nargs="*", help=f"of {', '.join(SUITES)}; by default all")
    parser.add_argument("--tasks", nargs="+", help="by default all tasks of the suites")
    parser.add_argument("--seeds", nargs="+", type=int, help="by default 1 to 5, or 1 and 2")
    parser.add_argument("--variants", nargs="+", choices=VARIANTS, default=["reanalyze"])
    parser.add_argument("--set", nargs="+", default=[], help="overrides for every run")
    parser.add_argument("--jobs", type=int, default=1, help="number of concurrent runs")
    parser.add_argument("--to", type=Path, default=Path("runs/sample_efficiency"))
    options = parser.parse_args()
    if unknown := set(options.suites) - SUITES.keys():
        parser.error(f"unknown suite {', '.join(unknown)}; choose from {', '.join(SUITES)}")
    suites = [SUITES[name] for name in options.suites or SUITES]
    tasks = [task for suite in suites for task in suite.tasks]
    if unknown := set(options.tasks or ()) - set(tasks):
        parser.error(f"unknown task {', '.join(unknown)}; choose from {', '.join(tasks)}")
    if options.jobs < 1:
        parser.error("--jobs must be at least 1")
    jobs = [
        Job(
            task,
            variant,
            seed,
            (
                f"experiment={suite.experiment}",
                f"env.id={suite.env_id.format(task)}",
                f"seed={seed}",
                *suite.settings,
                *VARIANTS[variant],
                *options.set,
            ),
            options.to / task / f"{variant}_{seed}",
        )
        for suite in suites
        for task in suite.tasks
        if task in (options.tasks or tasks)
        for variant in dict.fromkeys(options.variants)
        for seed in dict.fromkeys(options.seeds or suite.seeds)
    ]
    pool = ThreadPoolExecutor(options.jobs)
    try:
        list(pool.map(train, jobs))
    finally:
        pool.shutdown(cancel_futures=True)
    print(json.dumps(summarize(jobs, options.to / "curves.html")))


if __name__ == "__main__":
    main()
