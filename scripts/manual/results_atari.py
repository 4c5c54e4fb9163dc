"""The tables of `make_results.py` for the Atari 100k benchmark."""

from collections.abc import Iterable
from typing import Any

import numpy as np
from suite.atari import GAMES, RESAMPLES, TUNING_GAMES

from muzero.cli.evaluate.atari import published_figures
from muzero.evaluation.aggregate import STATISTICS, interval_over_games
from muzero.evaluation.atari_scores import human_normalised, published_agents, reference_scores

Run = dict[str, Any]
AGGREGATES = {"mean": "Mean", "median": "Median", "iqm": "Interquartile mean"}
BUDGETS = {"ray": "500000steps"}
COMPARED = ("SPR", "MuZero", "EfficientZero")


def atari_rows(runs: list[Run], kind: str) -> list[list[str]]:
    """Returns the table of the `games`, their `aggregates`, the `ablation` or the `search`."""
    runs = [run for run in runs if run["task"] in GAMES]
    runs = [run for run in runs if run["budget"] == BUDGETS.get(run["agent"], "steps")]
    tables = {"games": _games, "aggregates": _aggregates, "ablation": _ablation, "search": _search}
    return tables[kind](runs)


def _by_game(runs: list[Run], agent: str = "muzero", name: str = "score") -> dict[str, list[float]]:
    """Returns a measurement of each seed, for the games that have it."""
    found: dict[str, list[float]] = {}
    for run in sorted(runs, key=lambda run: GAMES[run["task"]]):
        if run["agent"] == agent and name in run:
            found.setdefault(GAMES[run["task"]], []).append(run[name])
    return found


def _cell(scores: Iterable[float]) -> str:
    return "; ".join(f"{x:,.0f}" if abs(x) >= 100 else f"{x:z.1f}" for x in scores)


def _games(runs: list[Run]) -> list[list[str]]:
    (spr,) = (agent.scores for agent in published_agents() if agent.name == "SPR")
    assert spr is not None
    seconds = _by_game(runs, name="seconds")
    constant = _by_game(runs, "random", "score_of_constant")
    rows = [["Game", "Trainer", "SPR", "Human", "CPU minutes", "Constant", "Action values"]]
    pixels = _by_game(runs, "action_values")
    scores = _by_game(runs)
    for game in sorted(scores | pixels):
        name = f"`{game}`" + " (tuning)" * (game in TUNING_GAMES)
        minutes = [max(seconds[game]) / 60] if game in seconds else []
        cells = scores.get(game, []), [spr[game]], [reference_scores(game)["human"]], minutes
        rows.append(
            [name, *map(_cell, cells), *(_cell(x.get(game, [])) for x in (constant, pixels))]
        )
    return rows


def _aggregates(runs: list[Run]) -> list[list[str]]:
    scores = _by_game(runs)
    pixels = _by_game(runs, "action_values")
    unseen = [game for game in scores if game not in TUNING_GAMES]
    rows = [["Games", "Agent", *AGGREGATES.values()]]
    for games, title in (
        (list(scores), f"{len(scores)} of {len(GAMES)}"),
        (unseen, f"{len(unseen)} without tuning"),
    ):
        if not games:
            continue
        own = [np.array([human_normalised(game, x) for x in scores[game]]) for game in games]
        rows.append([title, "Trainer"])
        for name in AGGREGATES:
            statistic, rng = STATISTICS[name], np.random.default_rng(0)
            low, high = interval_over_games(own, statistic, rng, num_resamples=RESAMPLES)
            rows[-1].append(f"{statistic(own):z.2f} ({low:z.2f} to {high:z.2f})")
        if pixels.keys() >= set(games):
            theirs = [np.array([human_normalised(game, x) for x in pixels[game]]) for game in games]
            rows.append(
                ["", "Action values", *(f"{STATISTICS[x](theirs):z.2f}" for x in AGGREGATES)]
            )
        published = published_figures(games)
        rows += [["", x, *(f"{published[x][name]:z.2f}" for name in AGGREGATES)] for x in COMPARED]
    return rows


def _ablation(runs: list[Run]) -> list[list[str]]:
    columns = {
        "Trainer": _by_game(runs),
        "Without search": _by_game(runs, name="score_without_search"),
        "Without the model": _by_game(runs, "no_model"),
        "Without reanalyze": _by_game(runs, "no_reanalyze"),
        "Sticky actions": _by_game(runs, "sticky"),
        "500,000 steps on Ray": _by_game(runs, "ray"),
    }
    columns = {title: scores for title, scores in columns.items() if scores}
    rows = [["Game", *columns]]
    for game in TUNING_GAMES:
        if any(game in scores for scores in columns.values()):
            rows.append([f"`{game}`", *(_cell(x.get(game, ())) for x in columns.values())])
    return rows


def _search(runs: list[Run]) -> list[list[str]]:
    """Compares training with and without a search, in the games that have both."""
    agents = _by_game(runs), _by_game(runs, "latent_dynamics")
    games = sorted(agents[0].keys() & agents[1].keys())
    rows = [["Game", "Trainer", "With `network.latent_steps=3`"]]
    for game in games:
        name = f"`{game}`" + " (tuning)" * (game in TUNING_GAMES)
        rows.append([name, *(_cell(scores[game]) for scores in agents)])

    normalised = [
        [np.array([human_normalised(game, x) for x in scores[game]]) for game in games]
        for scores in agents
    ]
    for name in ("mean", "median"):
        rows.append([f"Normalized {name}", *(f"{STATISTICS[name](x):z.2f}" for x in normalised)])
    return rows
