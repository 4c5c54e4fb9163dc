"""Performance profile plots (requires the `plots` extra)."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path

import numpy as np

from muzero.evaluation.aggregate import FloatArray, profile, stratified_interval
from muzero.evaluation.atari_scores import human_normalised, published_agents


def write_profiles(path: Path, scores: Sequence[FloatArray], rng: np.random.Generator) -> None:
    """Plot the fraction of runs that score above tau, as a function of tau.

    Published agents are plotted from their mean score on each of the 26 games.

    Args:
        path: Image file to write.
        scores: Human-normalised scores `[R]` of each game.
        rng: Random number generator for the bootstrap interval.
    """
    from matplotlib.figure import Figure

    highest = max(2.0, *(float(game.max()) for game in scores))
    thresholds = np.linspace(0.0, min(highest, 8.0) * 1.02, 101)
    figure = Figure(figsize=(7.0, 4.5), layout="constrained")
    axes = figure.subplots()
    axes.step(
        thresholds, profile(scores, thresholds), where="post", label="these runs", linewidth=2
    )
    low, high = stratified_interval(
        scores, partial(profile, thresholds=thresholds), rng, num_resamples=2_000
    )
    axes.fill_between(thresholds, low, high, step="post", alpha=0.2)
    for agent in published_agents():
        if agent.scores is not None:
            others = [
                np.array([human_normalised(game, score)]) for game, score in agent.scores.items()
            ]
            shares = profile(others, thresholds)
            axes.step(thresholds, shares, where="post", label=f"{agent.name}, 26 games", alpha=0.7)
    axes.axvline(1.0, color="grey", linestyle=":", label="human")
    axes.set(
        xlabel="human-normalised score tau",
        ylabel="fraction of runs with score > tau",
        ylim=(-0.02, 1.02),
        title=f"runs: {sum(map(len, scores))}, games: {len(scores)} (95 % interval)",
    )
    axes.grid(alpha=0.3)
    axes.legend()
    figure.savefig(path, dpi=120)
