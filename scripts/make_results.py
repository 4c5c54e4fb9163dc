"""Generates the tables of docs/results.md from the runs of `bench_suite.py` in docs/results.jsonl.

    python scripts/make_results.py --add runs/suite    # record these runs, then update the page
    python scripts/make_results.py --check

A table follows a comment `<!-- generated: BUDGET GROUP... -->`. It shows every recorded seed of
every agent that ran these groups of tasks with this budget.
"""

import argparse
import json
import re
from pathlib import Path
from typing import Any

import numpy as np
from bench_suite import Results, normalized
from suite_tasks import GROUPS, TASKS

from muzero.evaluation.aggregate import iqm

COLUMNS = {
    "muzero": "Trainer",
    "no_model": "Without the model",
    "model_free": "Model-free agent",
    "ppo": "PPO",
    "sac_dqn": "SAC or DQN",
}
KEY = ("budget", "task", "agent", "seed")
MEASURED = ("score", "score_without_search", "env_steps", "seconds")
Run = dict[str, Any]


def read_runs(directory: Path) -> list[Run]:
    """Returns the results in a directory of `bench_suite.py`, without their curves."""
    runs = []
    for path in directory.glob("*/*/*.json"):
        budget, task, _ = path.parts[-3:]
        if task not in TASKS:  # a game for several players
            continue
        found, (agent, _, seed) = json.loads(path.read_text()), path.stem.rpartition("_")
        if found["overrides"]:
            raise SystemExit(f"{path} was measured with --set; the page shows only the defaults")
        key = dict(zip(KEY, (budget, task, agent, int(seed)), strict=True))
        runs.append(key | {name: round(found[name], 3) for name in MEASURED if name in found})
    if not runs:
        raise SystemExit(f"{directory} has no results; name the --to directory of bench_suite.py")
    return runs


def table(runs: list[Run], budget: str, *groups: str) -> str:
    """Returns the Markdown table of the tasks that the trainer has run."""
    names = [task for group in groups for task in GROUPS[group]]
    results: Results = {agent: {} for agent in ("random", *COLUMNS)}
    for run in runs:
        if run["task"] in names and (run["budget"] == budget or run["agent"] == "random"):
            results[run["agent"]].setdefault(run["task"], {})[run["seed"]] = run
    tasks = [task for task in names if task in results["muzero"]]
    columns = {"Trainer": ("muzero", "score"), "Without search": ("muzero", "score_without_search")}
    columns |= {title: (agent, "score") for agent, title in COLUMNS.items() if results[agent]}
    columns |= {"Steps": ("muzero", "env_steps"), "CPU seconds": ("muzero", "seconds")}

    def by_seed(task: str, agent: str, name: str) -> list[float]:
        return [run[name] for run in results[agent].get(task, {}).values()]

    def aggregate(agent: str, name: str) -> str:
        if "score" not in name or not results[agent].keys() >= set(tasks):
            return ""
        scores = [normalized(np.array(by_seed(task, agent, name)), task, results) for task in tasks]
        return f"{iqm(scores):.2f}"

    rows = [["Task", "Random", "Good", *columns], ["---"] * (3 + len(columns))]
    for task in tasks:
        cells = [by_seed(task, "random", "score"), [TASKS[task].good]]
        cells += [by_seed(task, *column) for column in columns.values()]
        rows.append([task, *("; ".join(map(_number, cell)) for cell in cells)])
    if len(tasks) >= 4:
        rows.append(["Interquartile mean", "0", "1", *(aggregate(*x) for x in columns.values())])
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def _number(value: float) -> str:
    return f"{value:,.0f}" if abs(value) >= 100 else f"{round(value, 2):z.3g}"


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--add", type=Path, help="its runs replace recorded ones of the same seed")
    mode.add_argument("--check", action="store_true", help="fail if the page is out of date")
    parser.add_argument("--page", type=Path, default=Path(__file__).parents[1] / "docs/results.md")
    options = parser.parse_args()
    record = options.page.with_suffix(".jsonl")
    runs = [json.loads(line) for line in record.read_text().splitlines()]
    if options.add is not None:
        by_key = {tuple(run[name] for name in KEY): run for run in runs + read_runs(options.add)}
        runs = [by_key[key] for key in sorted(by_key)]
        record.write_text("".join(json.dumps(run) + "\n" for run in runs))
    old = options.page.read_text(encoding="utf-8")
    pattern = r"(<!-- generated: (.+) -->\n\n)(?:\|.*\n)*"
    new = re.sub(pattern, lambda found: found[1] + table(runs, *found[2].split()), old)
    if not options.check:
        options.page.write_text(new, encoding="utf-8")
    elif new != old:
        raise SystemExit(f"{options.page} is out of date; run: python scripts/make_results.py")


if __name__ == "__main__":
    main()
