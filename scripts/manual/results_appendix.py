"""The page of `make_results.py` that lists every recorded run."""

from collections.abc import Mapping

from suite.tasks import GROUPS

from manual.results_games import CONTROLS, MEASURES, Run

Rows = list[list[str]]

HEADER = """<!-- generated page -->

# All runs

`scripts/make_results.py` generates this page from `docs/results.jsonl`, and [Results](results.md)
states the method. Each group of tasks has a section. `tasks.py` and `game_tasks.py` in
`scripts/suite/` define the tasks and agents, and say which tasks were used for tuning. The agent
`muzero` is the trainer with whichever algorithm it chooses. **A run used the defaults of its
commit**, which may differ from today's unless Results shows it. The times of runs on Ray omit the
fleet's processes.
*Without search* always describes the agent, and never its opponent.
"""
COLUMNS = {
    "task": "Task",
    "budget": "Budget",
    "agent": "Agent",
    "seed": "Seed",
    "score": "Score",
    "score_without_search": "Without search",
    "score_of_constant": "Constant",
    "score_of_solve": "`solve`",
    "best_score": "Best score",
    "solved": "Solved",
    "mistakes": "Mistakes",
    "mistakes_without_search": "Mistakes without search",
    "dynamics": "Dynamics",
    "points": "Points",
    "controls": " and ".join(CONTROLS.values()).capitalize(),
    **MEASURES,
    "env_steps": "Steps",
    "seconds": "CPU seconds",
    "commit": "Commit",
    "cpu": "CPU",
}


def markdown(rows: Rows) -> str:
    """Formats a table whose first row is its head."""
    head, *body = rows
    return "".join(f"| {' | '.join(row)} |\n" for row in (head, ["---"] * len(head), *body))


def appendix(runs: list[Run], summaries: Mapping[str, Rows]) -> str:
    """Returns the page, with the tables `summaries` under their titles before the runs."""
    tables = dict(summaries)
    for group, tasks in GROUPS.items():
        own = sorted((run for run in runs if run["task"] in tasks), key=lambda run: run["task"])
        if any(run["agent"] != "random" for run in own):
            tables[f"`{group}`"] = _rows(own)
    return "\n".join([HEADER, *(f"## {title}\n\n{markdown(x)}" for title, x in tables.items())])


def _rows(runs: list[Run]) -> Rows:
    names = [name for name in COLUMNS if any(run.get(name) is not None for run in runs)]
    head = [COLUMNS[name] for name in names]
    return [head, *([_cell(run.get(name)) for name in names] for run in runs)]


def _cell(value: object) -> str:
    if isinstance(value, dict):
        return "; ".join(f"{_percent(x)} against {name}" for name, x in value.items())
    if isinstance(value, int | float):
        return f"{value:,.0f}" if abs(value) >= 100 else f"{value:z.3g}"
    return str(value or "")


def _percent(points: float | dict[str, float]) -> str:
    if isinstance(points, dict):
        return " and ".join(_percent(points[name]) for name in CONTROLS)
    return f"{100 * points:.0f} %"
