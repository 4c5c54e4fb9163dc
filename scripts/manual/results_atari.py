"""The tables of `make_results.py` for the Atari 100k benchmark."""

from collections.abc import Iterable
from typing import Any

import numpy as np
import numpy.typing as npt
from suite.atari import GAMES, RESAMPLES, TUNING_GAMES

from muzero.cli.evaluate.atari import published_figures
from muzero.evaluation.aggregate import STATISTICS, interval_over_games
from muzero.evaluation.atari_scores import human_normalised, published_agents, reference_scores

Run = dict[str, Any]
Scores = dict[str, list[float]]
"""A value for each seed, by game."""
AGGREGATES = {"mean": "Mean", "median": "Median", "iqm": "Interquartile mean"}
BUDGETS = {"ray": "500000steps", "motion_ray": "500000steps"}
MODELS = {"muzero": "Trainer", "motion": "Model of motion"}
COMPARED = ("SPR", "MuZero", "EfficientZero")


def atari_rows(runs: list[Run], kind: str) -> list[list[str]]:
    """Returns the table of the `games`, their `aggregates`, the `ablation` or the `search`."""
    runs = [run for run in runs if run["task"] in GAMES]
    runs = [run for run in runs if run["budget"] == BUDGETS.get(run["agent"], "steps")]
    tables = {"games": _games, "aggregates": _aggregates, "ablation": _ablation, "search": _search}
    return tables[kind](runs)


def _by_game(runs: list[Run], agent: str = "muzero", name: str = "score") -> Scores:
    """Returns a measurement of each seed, for the games that have it."""
    found: Scores = {}
    for run in sorted(runs, key=lambda run: GAMES[run["task"]]):
        if run["agent"] == agent and name in run:
            found.setdefault(GAMES[run["task"]], []).append(run[name])
    return found


def _cell(scores: Iterable[float]) -> str:
    return "; ".join(f"{x:,.0f}" if abs(x) >= 100 else f"{x:z.1f}" for x in scores)


def _name(game: str) -> str:
    return f"`{game}`" + " (tuning)" * (game in TUNING_GAMES)


def _normalised(scores: Scores, games: list[str]) -> list[npt.NDArray[np.float64]]:
    return [np.array([human_normalised(game, x) for x in scores[game]]) for game in games]


def _models(runs: list[Run]) -> dict[str, Scores]:
    """Returns the scores of each model of sprites that has any, by its title."""
    models = MODELS | {"patches": "With patches"}
    found = {title: _by_game(runs, agent) for agent, title in models.items()}
    return {title: scores for title, scores in found.items() if scores}


def _games(runs: list[Run]) -> list[list[str]]:
    (spr,) = (agent.scores for agent in published_agents() if agent.name == "SPR")
    assert spr is not None
    models = _models(runs)
    pixels = _by_game(runs, "action_values")
    games = sorted(set(pixels).union(*models.values()))
    seconds = _by_game(runs, name="seconds")
    columns = models | {
        "SPR": {game: [spr[game]] for game in games},
        "Human": {game: [reference_scores(game)["human"]] for game in games},
        "CPU minutes of the trainer": {game: [max(x) / 60] for game, x in seconds.items()},
        "Constant": _by_game(runs, "random", "score_of_constant"),
        "Action values": pixels,
    }
    if not pixels:
        del columns["Action values"]
    rows = [[_name(game), *(_cell(x.get(game, ())) for x in columns.values())] for game in games]
    return [["Game", *columns], *rows]


def _aggregates(runs: list[Run]) -> list[list[str]]:
    rows = [["Games", "Agent", *AGGREGATES.values()]]
    untuned = set(GAMES.values()) - set(TUNING_GAMES)
    rows += _compared(runs, set(GAMES.values()), f"of {len(GAMES)}")
    return rows + _compared(runs, untuned, "without tuning")


def _compared(runs: list[Run], among: set[str], title: str) -> list[list[str]]:
    """Compares the model that has played the most of these games with others, on the same games."""
    agents = _models(runs)
    first = max(agents, key=lambda agent: len(agents[agent].keys() & among), default="")
    scores = agents.pop(first, {})
    if not (games := [game for game in scores if game in among]):
        return []

    own = _normalised(scores, games)
    rows = [[f"{len(games)} {title}", first]]
    for name in AGGREGATES:
        statistic = STATISTICS[name]
        rng = np.random.default_rng(0)
        low, high = interval_over_games(own, statistic, rng, num_resamples=RESAMPLES)
        rows[0].append(f"{statistic(own):z.2f} ({low:z.2f} to {high:z.2f})")

    agents["Action values"] = _by_game(runs, "action_values")
    for agent, theirs in agents.items():
        if theirs.keys() >= set(games):
            normalised = _normalised(theirs, games)
            rows.append(["", agent, *(f"{STATISTICS[x](normalised):z.2f}" for x in AGGREGATES)])
    published = published_figures(games)
    return rows + [["", x, *(f"{published[x][y]:z.2f}" for y in AGGREGATES)] for x in COMPARED]


def _ablation(runs: list[Run]) -> list[list[str]]:
    columns = {
        "Trainer": _by_game(runs),
        "Evaluated without search": _by_game(runs, name="score_without_search"),
        "Without the model": _by_game(runs, "no_model"),
        "AdamW": _by_game(runs, "adamw"),
        "Sticky actions": _by_game(runs, "sticky"),
        "With patches": _by_game(runs, "patches"),
        "Patches, sticky actions": _by_game(runs, "patches_sticky"),
        "500,000 steps on Ray": _by_game(runs, "ray"),
        MODELS["motion"]: _by_game(runs, "motion"),
        "Motion, without reanalyze": _by_game(runs, "no_reanalyze"),
        "Motion, sticky actions": _by_game(runs, "motion_sticky"),
        "Motion, 500,000 steps on Ray": _by_game(runs, "motion_ray"),
    }
    columns = {title: scores for title, scores in columns.items() if scores}
    rows = [["Game", *columns]]
    for game in TUNING_GAMES:
        if any(game in scores for scores in columns.values()):
            rows.append([f"`{game}`", *(_cell(x.get(game, ())) for x in columns.values())])
    return rows + _summary_rows(list(columns.values()), list(TUNING_GAMES))


def _search(runs: list[Run]) -> list[list[str]]:
    """Compares training with and without a search, in the games that have both."""
    agents = [_by_game(runs, agent) for agent in MODELS]
    games = sorted(agents[0].keys() & agents[1].keys())
    rows = [["Game", *MODELS.values()]]
    rows += [[_name(game), *(_cell(scores[game]) for scores in agents)] for game in games]
    return rows + _summary_rows(agents, games)


def _summary_rows(columns: list[Scores], games: list[str]) -> list[list[str]]:
    """Returns the normalized mean and median of each column that has all of the games."""
    complete = [bool(games) and scores.keys() >= set(games) for scores in columns]
    rows = []
    for name in ("mean", "median") if any(complete) else ():
        cells = (
            f"{STATISTICS[name](_normalised(scores, games)):z.2f}" if is_complete else ""
            for scores, is_complete in zip(columns, complete, strict=True)
        )
        rows.append([f"Normalized {name}", *cells])
    return rows
