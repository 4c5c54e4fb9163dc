"""Generates docs/runs.md and the tables of docs/results.md from the runs in docs/results.jsonl.

    python scripts/make_results.py --add runs/suite    # record these runs, then update the page
    python scripts/make_results.py --check

A table follows a comment `<!-- generated: BUDGET GROUP... -->`. It shows every recorded seed of
every agent that ran these groups of tasks with this budget. `<!-- generated: games -->` and
`<!-- generated: seats -->` show all runs of games with several players (or those of the groups that
follow `games`), and `<!-- generated: good -->` the source of each good score.
`<!-- generated: controlled GROUP -->` shows each game's points next to those of the controls.
`<!-- generated: atari_100k KIND -->` shows its `games`, `aggregates`, `ablation` or `search`.
`<!-- generated: papers -->` compares the papers' algorithms with the default.
`<!-- generated: compute -->` shows strength against compute, which `--figure` also plots.
"""

import argparse
import json
import re
import sys
from pathlib import Path
from typing import Any

import numpy as np
from manual.results_appendix import appendix, markdown
from manual.results_atari import atari_rows
from manual.results_compute import compute_rows, draw
from manual.results_games import (
    MEASURES,
    controlled_rows,
    games_rows,
    papers_rows,
    read_game,
    read_seats,
    seats_rows,
)
from suite import provenance
from suite.report import Results, normalized
from suite.tasks import GROUPS, TASKS

from muzero.evaluation.aggregate import iqm

COLUMNS = {
    "muzero": "Trainer",
    "no_model": "Without the model",
    "no_reanalyze": "Without reanalyze",
    "action_values": "Action values",
    "rules": "With the rules",
    "model_free": "Model-free agent",
    "ppo": "PPO",
    "sac_dqn": "SAC or DQN",
    "quarter_reanalyze": "A quarter of the reanalyze",
    "fourfold_reanalyze": "Four times the reanalyze",
    "no_history": "Without the history",
    "masked_ppo": "Masked PPO",
    "simple_rule": "Simple rule",
    "optimum": "Optimum",
    "imagined": "Trained without graphs",
    "tree": "Tree search only",
}
OWN_COLUMNS = {
    "Fraction solved": "solved",
    "Median simulations": "median_simulations",
    "Seconds per episode": "seconds_per_episode",
    "`solve`": "score_of_solve",
}
"""Further measures of a task's first agent."""
KEY = ("budget", "task", "agent", "seed")
MEASURED = ("score", "score_without_search", "solved", "env_steps", "seconds", "points", *MEASURES)
MEASURED += ("mistakes", "mistakes_without_search")
MEASURED += ("score_of_solve", "score_of_constant", "best_score")
MEASURED += ("seconds_per_episode", "median_simulations", "dynamics", "controls", "model_points")
MEASURED += tuple(name.replace("mean_return", "standard_error") for name in MEASURES)
Run = dict[str, Any]


def read_runs(directory: Path) -> list[Run]:
    """Returns the results in a directory of `bench_suite.py`, without their curves."""
    runs = []
    for path in directory.glob("*/*/*.json"):
        budget, task, _ = path.parts[-3:]
        found, (agent, _, seed) = json.loads(path.read_text()), path.stem.rpartition("_")
        run: Run = dict(zip(KEY, (budget, task, agent, int(seed)), strict=True))
        if budget == "games":  # release 79ae70f saved this and the next kind in their own formats
            run |= read_game(found)
        elif budget == "seats":
            run |= read_seats(found, minutes=agent)
        else:
            run |= {name: found[name] for name in (*MEASURED, "overrides") if name in found}
        if overrides := [x for x in run.pop("overrides") if not x.startswith("evaluation.games=")]:
            raise SystemExit(f"{path} sets {overrides[0]}; the page shows only the defaults")
        run |= {name: found.get(name) for name in provenance.FIELDS}
        if run["commit"] is None or run["commit"].endswith("-dirty"):
            print(f"{path} has no exact commit; repeat it in a clean checkout", file=sys.stderr)
        runs.append({k: round(x, 6) if isinstance(x, float) else x for k, x in run.items()})
    if not runs:
        raise SystemExit(f"{directory} has no results; name the --to directory of bench_suite.py")
    return runs


def table(runs: list[Run], *words: str) -> str:
    """Returns the Markdown table that the words of a comment name."""
    match words:
        case ("games", *groups):
            if groups:
                runs = [run for run in runs if any(run["task"] in GROUPS[x] for x in groups)]
            rows = games_rows(runs)
        case ("controlled", group):
            rows = controlled_rows(runs, group)
        case ("compute",):
            rows = compute_rows(runs)
        case ("papers",):
            rows = papers_rows(runs)
        case ("seats",):
            rows = seats_rows(runs)
        case ("good",):
            rows = source_rows(runs)
        case ("atari_100k", kind):
            rows = atari_rows(runs, kind)
        case _:
            rows = task_rows(runs, *words)
    return markdown(rows)


def all_runs(runs: list[Run]) -> str:
    """Returns the text of the appendix."""
    summaries = {"Good scores": source_rows(runs)}
    if any(run["task"] in GROUPS["atari_100k"] for run in runs):
        summaries["Atari games"] = atari_rows(runs, "games")
        summaries["Atari ablations"] = atari_rows(runs, "ablation")
    return appendix(runs, summaries)


def source_rows(runs: list[Run]) -> list[list[str]]:
    """Returns the table of the sources of the recorded tasks' good scores."""
    tasks: dict[str, list[str]] = {}
    recorded = {run["task"] for run in runs} - GROUPS["atari_100k"].keys()  # its table has them
    for name, task in TASKS.items():
        if task.good is not None and name in recorded:
            tasks.setdefault(task.good.source, []).append(name)
    return [["Tasks", "Source of the good score"], *([", ".join(x), y] for y, x in tasks.items())]


def task_rows(runs: list[Run], budget: str, *groups: str) -> list[list[str]]:
    """Returns the table of the single-player tasks that their first agent has run."""
    results: Results = {task: {} for group in groups for task in GROUPS[group]}
    for run in runs:
        if run["task"] in results and (run["budget"] == budget or run["agent"] == "random"):
            results[run["task"]].setdefault(run["agent"], {})[run["seed"]] = run
    agents = list(dict.fromkeys(agent for task in results for agent in TASKS[task].agents))
    tasks = [task for task in results if agents[0] in results[task]]
    columns = {}
    for agent in (agent for agent in agents if any(agent in results[task] for task in tasks)):
        columns[COLUMNS.get(agent, f"`{agent}`")] = agent, "score"
        if (agent == "muzero" or agent not in COLUMNS) and "puzzles" not in groups:
            title = "Without search" if agent in COLUMNS else f"`{agent}` without search"
            columns[title] = agent, "score_without_search"
    for title, name in OWN_COLUMNS.items():
        if any(name in run for task in tasks for run in results[task][agents[0]].values()):
            columns[title] = agents[0], name
    columns |= {"Steps": (agents[0], "env_steps"), "CPU seconds": (agents[0], "seconds")}

    def by_seed(task: str, agent: str, name: str) -> list[float]:
        return [run[name] for run in results[task].get(agent, {}).values() if name in run]

    def aggregate(agent: str, name: str) -> str:
        if "score" not in name or not all(by_seed(x, agent, name) and TASKS[x].good for x in tasks):
            return ""
        scores = [normalized(np.array(by_seed(task, agent, name)), task, results) for task in tasks]
        return f"{iqm(scores):.2f}"

    rows = [["Task", "Random", "Good", *columns]]
    for task in tasks:
        good = TASKS[task].good
        cells = [by_seed(task, "random", "score"), [good.score] if good else []]
        for agent, name in columns.values():
            values = by_seed(task, agent, name)
            cells.append(
                values
                if "score" in name or name in OWN_COLUMNS.values()
                else [float(np.median(values))]
            )
        rows.append([task, *("; ".join(map(_number, cell)) for cell in cells)])
    if len(tasks) >= 4 and any(TASKS[task].good for task in tasks):
        rows.append(["Interquartile mean", "0", "1", *(aggregate(*x) for x in columns.values())])
    if not any(TASKS[task].good for task in tasks):
        rows = [[*row[:2], *row[3:]] for row in rows]
    constants = [by_seed(task, "random", "score_of_constant") for task in tasks]
    if any(constants):
        column = ["Constant", *("".join(map(_number, each)) for each in constants)]
        for row, cell in zip(
            rows, [*column, aggregate("random", "score_of_constant")], strict=False
        ):
            row.insert(2, cell)
    return rows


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
    parser.add_argument("--figure", type=Path, help="the SVG file to draw")
    options = parser.parse_args()
    record = options.page.with_suffix(".jsonl")
    runs = [json.loads(line) for line in record.read_text().splitlines()]
    if options.add is not None:
        by_key = {tuple(run[name] for name in KEY): run for run in runs + read_runs(options.add)}
        runs = [by_key[key] for key in sorted(by_key)]
        record.write_text("".join(json.dumps(run) + "\n" for run in runs))
    if options.figure is not None:
        draw(runs, options.figure)
    old = options.page.read_text(encoding="utf-8")
    pattern = r"(<!-- generated: (.+) -->\n\n)(?:\|.*\n)*"
    new = re.sub(pattern, lambda found: found[1] + table(runs, *found[2].split()), old)
    for page, text in ((options.page, new), (options.page.with_name("runs.md"), all_runs(runs))):
        if not options.check:
            page.write_text(text, encoding="utf-8")
        elif not page.is_file() or page.read_text(encoding="utf-8") != text:
            raise SystemExit(f"{page} is out of date; run: python scripts/make_results.py")


if __name__ == "__main__":
    main()
