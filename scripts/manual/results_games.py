"""The records and tables of `make_results.py` for games with several players."""

import re
from collections.abc import Iterable
from itertools import groupby
from statistics import mean
from typing import Any

from suite.open_spiel_games import WEAK_OPPONENT
from suite.tasks import GROUPS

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
BANDS = {"At least 75 %": 75, "At least 50 %": 50, "Below 50 %": 0}
NO_EVIDENCE = "The opponent is too weak"
NO_RESULT = "No result"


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
        rows.append([seeds[0]["task"], seeds[0]["agent"], *_method(seeds), *cells])
    return rows


def open_spiel_rows(runs: list[Run]) -> list[list[str]]:
    """Returns the games of the group `open_spiel` by their points, after their longest budget."""
    games = GROUPS["open_spiel"]
    own = (run for run in runs if run["task"] in games and run["agent"] == "learned")
    longest = {seeds[0]["task"]: seeds for seeds in _grouped(own)}
    bands: dict[str, list[str]] = {name: [] for name in (*BANDS, NO_EVIDENCE, NO_RESULT)}
    for game in games:
        if (seeds := longest.get(game)) is None:
            bands[NO_RESULT].append(f"`{game}`")
            continue
        points = mean(100 * run["points"]["rollout:100"] for run in seeds)
        band = next(name for name, least in BANDS.items() if points >= least)
        if game in WEAK_OPPONENT:
            band = NO_EVIDENCE
        minutes, _ = _method(seeds)
        mark = "" if float(minutes) == games[game].minutes else f" ({minutes} min)"
        if episodes := re.search(r"--episodes (\d+)", seeds[0]["command"] or ""):
            mark += "" if int(episodes[1]) == games[game].episodes else f" ({episodes[1]} games)"
        bands[band].append(f"`{game}` {points:.0f}{mark}")
    rows = [[name, str(len(found)), ", ".join(found)] for name, found in bands.items() if found]
    return [["Points", "Games", "Percentage in each"], *rows]


def seats_rows(runs: list[Run]) -> list[list[str]]:
    """Returns the table of games with seats. Returns have 95 % confidence intervals."""
    rows = [["Game", "Measure", "Minutes", "Seeds", "Result"]]
    for seeds in _grouped(run for run in runs if run["agent"] == "seats"):
        names = [name for name in MEASURES if name in seeds[0]]
        for name in names if "return" in names[0] else names[:1]:
            results = "; ".join(_result(run, name) for run in seeds)
            rows.append([f"`{seeds[0]['task']}`", MEASURES[name], *_method(seeds), results])
    return rows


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
