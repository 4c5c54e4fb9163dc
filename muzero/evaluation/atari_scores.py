"""Atari reference scores of random play, humans and published agents.

atari_scores.json lists the source of each score.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any


@dataclass(frozen=True, slots=True, kw_only=True)
class PublishedAgent:
    """A published Atari 100k agent: 100,000 environment steps on each of 26 games."""

    name: str
    source: str
    scores: Mapping[str, float] | None = None
    """Raw score per game; None if only the aggregates below are known."""
    mean: float | None = None
    """Mean human-normalised score over all 26 games."""
    median: float | None = None
    """Median human-normalised score over all 26 games."""
    iqm: float | None = None
    """Interquartile mean of all runs of the 26 games, which their mean `scores` do not give."""


def human_normalised(game: str, score: float) -> float:
    """Return the human-normalised score: 0 is random play and 1 is a professional human player.

    Raises ValueError if the game has no reference scores.
    """
    reference = reference_scores(game)
    return float((score - reference["random"]) / (reference["human"] - reference["random"]))


def reference_scores(game: str) -> Mapping[str, float]:
    """Return a game's `random` and `human` scores. Raises ValueError if it has none."""
    reference: Mapping[str, float] | None = _data()["reference"]["games"].get(game)
    if reference is None:
        raise ValueError(
            f"env.game={game} has no reference scores; they are only available for the 57 games "
            "of the standard Atari benchmark"
        )
    return reference


def benchmark_games() -> list[str]:
    """Return the `env.game` names of the 26 games of Atari 100k."""
    return sorted(next(agent.scores for agent in published_agents() if agent.scores is not None))


def published_agents() -> list[PublishedAgent]:
    """Return all published agents in the data file."""
    return [PublishedAgent(**agent) for agent in _data()["published"]]


@cache
def _data() -> dict[str, Any]:
    data: dict[str, Any] = json.loads(Path(__file__).with_suffix(".json").read_text("utf-8"))
    return data
