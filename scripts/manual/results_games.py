"""The records and tables of `make_results.py` for games with several players."""

import re
from collections.abc import Iterable
from itertools import groupby
from typing import Any

from suite import papers
from suite.tasks import GROUPS, TASKS
from suite.yardstick import WEAK_POINTS, Controls, is_weak

Run = dict[str, Any]
SUITE_SETTINGS = ("env", "env.game", "runtime.minutes", "search.dynamics", "seed")
MEASURES = {
    "exploitability": "Exploitability",
    "nash_conv": "NashConv",
    "random/mean_return": "Return against random play",
    "self/mean_return": "Return in self-play",
    "random_only/mean_return": "Return of random play",
}
"""The first two are exact, so either replaces those that follow it."""
CONTROLS = {"first_move": "First legal move", "untrained": "Untrained network"}
GOOD_POINTS = 0.75


def read_game(found: Run) -> Run:
    """Returns the record of a two-player game's result that release 79ae70f saved."""
    settings = dict(each.split("=", 1) for each in found["asked"]["settings"])
    return {
        "budget": f"{float(settings['runtime.minutes']):g}min",
        "points": {name: round(match["points"], 3) for name, match in found["matches"].items()},
        "overrides": [f"{name}={x}" for name, x in settings.items() if name not in SUITE_SETTINGS],
    }


def read_seats(found: Run, minutes: str) -> Run:
    """Returns the record of a result with seats that release 79ae70f saved."""
    return found | {"budget": f"{minutes}min", "agent": "seats"}


def games_rows(runs: list[Run]) -> list[list[str]]:
    """Returns the table of the points in two-player games."""
    runs = [run for run in runs if "points" in run]
    matches = sorted({name for run in runs for name in run["points"]})
    rows = [["Game", "Dynamics", "Minutes", "Seeds", *matches]]
    for seeds in _grouped(runs):
        points = [run["points"] for run in seeds]
        cells = [_percentages([x.get(name) for x in points]) for name in matches]
        dynamics = dict.fromkeys(map(_dynamics, seeds))
        rows.append([seeds[0]["task"], "; ".join(dynamics), *_method(seeds), *cells])
    return rows


def papers_rows(runs: list[Run]) -> list[list[str]]:
    """Returns the table of the mistakes and the points of the papers' algorithms."""
    runs = [run for run in runs if run["task"] in papers.PAPERS]
    head = ["Algorithm", "Minutes", "Seeds", "Dynamics", "Mistakes", "Without search"]
    rows = [[*head, f"Points against `{papers.OPPONENT}`"]]
    for agent, (title, _) in papers.AGENTS.items():
        for seeds in _grouped(run for run in runs if run["agent"] == agent):
            dynamics = "; ".join(run["dynamics"] for run in seeds)
            mistakes = [
                "; ".join(f"{100 * run[name]:.1f} %" for run in seeds)
                for name in ("mistakes", "mistakes_without_search")
            ]
            points = _percentages([run["points"].get(papers.OPPONENT) for run in seeds])
            rows.append([title, *_method(seeds), dynamics, *mistakes, points])
    return rows


def controlled_rows(runs: list[Run], group: str) -> list[list[str]]:
    """Returns each game's longest runs with their controls, and counts the games that are learned.

    A game without a run of the default agent shows one with `search.dynamics=learned`.
    """
    tasks = GROUPS[group]
    runs = [run for run in runs if run["task"] in tasks]
    separate = {run["task"]: run["controls"] for run in runs if run["agent"] == "controls"}
    shown = {
        seeds[0]["task"]: seeds
        for agent in ("learned", "muzero")
        for seeds in _grouped(run for run in runs if run["agent"] == agent)
    }

    rows = [["Game", "Minutes", "Seed", "Dynamics", "Opponent", "Points", *CONTROLS.values()]]
    num_learned = 0
    for game in tasks:
        verdicts = []
        for run in shown.get(game, []):
            dynamics = _dynamics(run)
            # The separate controls search the learned model, so they say nothing about the rules.
            controls = run.get("controls", separate.get(game, {}) if dynamics == "learned" else {})
            cells, is_learned = _judged(run, controls)
            if "model_points" in run:
                dynamics += f" ({_percentages([run['model_points']])})"
            rows.append([f"`{game}`", *_method([run]), dynamics, *cells])
            verdicts.append(is_learned)
        num_learned += bool(verdicts) and all(verdicts)
    if missing := [f"`{game}`" for game in tasks if game not in shown]:
        rows.append([", ".join(missing), "", "", "", "", "not run", "", ""])
    if shown:
        title = f"At least {100 * GOOD_POINTS:.0f} %, and controls below {100 * WEAK_POINTS:.0f} %"
        rows.append([title, "", "", "", "", f"{num_learned} of {len(shown)} games", "", ""])
    return rows


def _judged(run: Run, controls: Controls) -> tuple[list[str], bool]:
    """Returns the cells from the opponent on, and whether they show that the game was learned."""
    played = [name for name in controls if name in run["points"]] or list(run["points"])
    opponent = played[-1]
    points = _percentages([run["points"][opponent]])
    episodes = re.search(r"--episodes (\d+)", run["command"] or "")
    if episodes and int(episodes[1]) != TASKS[run["task"]].episodes:
        points += f" ({episodes[1]} games)"
    if opponent not in controls:
        return [f"`{opponent}`", points, *["not measured"] * len(CONTROLS)], False

    taken = controls[opponent]
    label = f"`{opponent}`"
    if is_weak(taken):
        last = list(controls)[-1]
        label += " is too weak" + ("" if is_weak(controls[last]) else f"; needs `{last}`")
    cells = [label, points, *(_percentages([taken[name]]) for name in CONTROLS)]
    return cells, run["points"][opponent] >= GOOD_POINTS and not is_weak(taken)


def seats_rows(runs: list[Run]) -> list[list[str]]:
    """Returns the table of games with seats. Returns have 95 % confidence intervals."""
    rows = [["Game", "Measure", "Minutes", "Seeds", "Result"]]
    for seeds in _grouped(run for run in runs if run["agent"] == "seats"):
        names = [name for name in MEASURES if name in seeds[0]]
        for name in names if "return" in names[0] else names[:1]:
            results = "; ".join(_result(run, name) for run in seeds)
            rows.append([f"`{seeds[0]['task']}`", MEASURES[name], *_method(seeds), results])
    return rows


def _dynamics(run: Run) -> str:
    """Returns what the run searched at its end, or else the name of its agent."""
    return str(run.get("dynamics", run["agent"]))


def _percentages(points: list[float | None]) -> str:
    if all(x is None for x in points):
        return ""
    return "; ".join("not run" if x is None else f"{100 * x:.0f} %" for x in points)


def _result(run: Run, name: str) -> str:
    if "return" not in name:
        return f"{run[name]:.3f}"
    return f"{run[name]:.1f} ± {1.96 * run[name.replace('mean_return', 'standard_error')]:.1f}"


def _grouped(runs: Iterable[Run]) -> list[list[Run]]:
    """Groups the runs that differ only in their seed."""

    def key(run: Run) -> tuple[str, str, float]:
        return run["task"], run["agent"], float(run["budget"].removesuffix("min"))

    return [list(seeds) for _, seeds in groupby(sorted(runs, key=key), key)]


def _method(seeds: list[Run]) -> tuple[str, str]:
    return seeds[0]["budget"].removesuffix("min"), "; ".join(str(run["seed"]) for run in seeds)
