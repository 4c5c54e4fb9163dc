"""Rates a run's weights by matches against its earlier ones.

The initial weights have 0 Elo, unless `init_from` has given them a rating.
"""

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from muzero.checkpoint import Checkpoint, Part
from muzero.config.schema import GatekeepingConfig
from muzero.evaluation.elo import POINTS_PER_E
from muzero.evaluation.progress import note_stage
from muzero.report.ratings import NUM_KEPT, opponents_among
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.initial_weights import InitialWeights
from muzero.runtime.periodic_evaluation.gatekeeping import Candidate, Gatekeeper, Match, Verdict
from muzero.weights import Arrays, to_tensors

ELO = "evaluation/elo"
ELO_ERROR = "evaluation/elo_error"
INITIAL_ELO = "evaluation/initial_elo"
SIMULATIONS = 8
"""Few, since both sides search."""


class Rated(NamedTuple):
    """Earlier weights."""

    step: int
    elo: float
    weights: Arrays
    dynamics: str | None = None
    """See `Candidate.dynamics`."""


class Rating(NamedTuple):
    """An Elo rating, and its standard error relative to the opponents."""

    elo: float
    error: float
    num_undecided: int = 0
    """Games of its matches that were truncated without a result."""
    initial_elo: float = 0.0
    """The rating of the initial weights, if they were its opponent."""


def performance(results: Sequence[tuple[float, Verdict]]) -> Rating:
    """Returns the most likely rating after matches against opponents of these ratings.

    Each match gets one extra draw, which keeps the rating of a perfect score finite. An
    undecided game counts as half a point, but does not reduce the error.
    """
    opponents = np.array([elo for elo, _ in results])
    games = np.array([match.num_games + 1 for _, match in results])
    points = sum(match.score * match.num_games + 0.5 for _, match in results)
    reach = POINTS_PER_E * math.log(2 * games.sum())
    candidates = np.arange(opponents.min() - math.ceil(reach), opponents.max() + reach)
    expected = 1.0 / (1.0 + np.exp((opponents - candidates[:, None]) / POINTS_PER_E))
    best = np.abs(expected @ games - points).argmin()
    undecided = [match.num_undecided for _, match in results]
    information = (expected[best] * (1.0 - expected[best])) @ (games - undecided)
    error = float(POINTS_PER_E / math.sqrt(information))
    return Rating(float(candidates[best]), error, sum(undecided))


def make_judge(builder: Builder) -> Gatekeeper:
    """Returns the player of the rating matches."""
    evaluation = builder.config.evaluation
    simulations = min(evaluation.training_simulations or SIMULATIONS, SIMULATIONS)
    match = GatekeepingConfig(
        games=evaluation.games + evaluation.games % 2,
        num_simulations=0 if evaluation.num_simulations == 0 else simulations,
        max_opening_moves=evaluation.max_opening_moves,
    )
    return Gatekeeper(replace(builder, config=replace(builder.config, gatekeeping=match)))


def rate(builder: Builder, judge: Gatekeeper, new: Candidate, opponents: Sequence[Rated]) -> Rating:
    """Plays the opponents, or without any, the initial weights."""
    sides = [(x.elo, Candidate(x.step, to_tensors(x.weights), x.dynamics)) for x in opponents]
    source = builder.config.init_from
    initial_elo = source.elo if isinstance(source, InitialWeights) and not sides else 0.0
    # A run that switches begins with the rules.
    sides = sides or [(initial_elo, Candidate(0, builder.network().state_dict(), "rules"))]
    results = []
    for elo, side in sides:
        note_stage(f"against the weights of step {side.version}")
        results.append((elo, judge.judge(Match(new, side))))
    return performance(results)._replace(initial_elo=initial_elo)


class RatedWeights:
    """Keeps the newest rated weights, which may outlast their checkpoints."""

    def __init__(self) -> None:
        self._kept: list[Rated] = []

    @property
    def opponents(self) -> list[Rated]:
        """Those that the next weights play."""
        return opponents_among(self._kept)

    def add(self, rated: Rated) -> None:
        """Adds the newest weights."""
        self._kept = [*self._kept, rated][-NUM_KEPT:]

    def parts(self) -> dict[str, Part]:
        """Returns the parts of a checkpoint for `restore`."""
        parts: dict[str, Part] = {f"rated_{i}": x.weights for i, x in enumerate(self._kept)}
        if parts:
            parts["ratings"] = {"rated": [[x.step, x.elo, x.dynamics] for x in self._kept]}
        return parts

    def restore(self, checkpoint: Checkpoint) -> None:
        """Restores the result of `parts`."""
        saved = checkpoint.json("ratings")["rated"] if "ratings" in checkpoint.parts else []
        self._kept = [
            Rated(step, elo, checkpoint.arrays(f"rated_{index}"), *dynamics)
            for index, (step, elo, *dynamics) in enumerate(saved)
        ]
