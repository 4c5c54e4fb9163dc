"""The tables of `make_results.py` for the Atari 100k benchmark."""

from collections.abc import Iterable
from typing import Any

import numpy as np
import numpy.typing as npt
from suite.atari import GAMES, RESAMPLES, TUNING_GAMES, TUNING_SEED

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
    found = {title: _by_game(runs, agent) for agent, title in MODELS.items()}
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
    rows = [[_name(game), *(_cell(x.get(game, ())) for x in columns.values())] for game in games]
    return [["Game", *columns], *rows]


def _aggregates(runs: list[Run]) -> list[list[str]]:
    """Compares the model that has played the most games with published agents."""
    runs = [run for run in runs if (run["agent"], run["seed"]) != ("muzero", TUNING_SEED)]
    agent, scores = max(_models(runs).items(), key=lambda x: len(x[1]), default=("", {}))
    pixels = _by_game(runs, "action_values")
    unseen = [game for game in scores if game not in TUNING_GAMES]
    rows = [["Games", "Agent", *AGGREGATES.values()]]
    for games, title in (
        (list(scores), f"{len(scores)} of {len(GAMES)}"),
        (unseen, f"{len(unseen)} without tuning"),
    ):
        if not games:
            continue
        own = _normalised(scores, games)
        rows.append([title, agent])
        for name in AGGREGATES:
            statistic, rng = STATISTICS[name], np.random.default_rng(0)
            low, high = interval_over_games(own, statistic, rng, num_resamples=RESAMPLES)
            rows[-1].append(f"{statistic(own):z.2f} ({low:z.2f} to {high:z.2f})")
        if pixels.keys() >= set(games):
            theirs = _normalised(pixels, games)
            rows.append(
                ["", "Action values", *(f"{STATISTICS[x](theirs):z.2f}" for x in AGGREGATES)]
            )
        published = published_figures(games)
        rows += [["", x, *(f"{published[x][name]:z.2f}" for name in AGGREGATES)] for x in COMPARED]
    return rows


def _ablation(runs: list[Run]) -> list[list[str]]:
    columns = {
        "Trainer": _by_game(runs),
        "Evaluated without search": _by_game(runs, name="score_without_search"),
        "Without the model": _by_game(runs, "no_model"),
        "AdamW": _by_game(runs, "adamw"),
        "Sticky actions": _by_game(runs, "sticky"),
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
    return rows


def _search(runs: list[Run]) -> list[list[str]]:
    """Compares training with and without a search, in the games that have both."""
    agents = [_by_game(runs, agent) for agent in MODELS]
    games = sorted(agents[0].keys() & agents[1].keys())
    rows = [["Game", *MODELS.values()]]
    rows += [[_name(game), *(_cell(scores[game]) for scores in agents)] for game in games]
    for name in ("mean", "median"):
        figures = (STATISTICS[name](_normalised(scores, games)) for scores in agents)
        rows.append([f"Normalized {name}", *(f"{x:z.2f}" for x in figures)])
    return rows
