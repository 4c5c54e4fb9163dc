"""Elo ladder that rates a run's checkpoints and fixed opponents from a sparse match schedule."""

import csv
import importlib.util
import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.evaluation.arena import GameRecord
from muzero.evaluation.elo import fit
from muzero.evaluation.statistics import tally

_NEIGHBOURS = 2


@dataclass(frozen=True, slots=True)
class Entrant:
    """A player in the ladder."""

    name: str
    learner_step: int | None = None
    """Learner step of a checkpoint; None for a fixed opponent."""


def make_schedule(entrants: Sequence[Entrant]) -> list[tuple[int, int]]:
    """Return the matches to play, as pairs of indices into `entrants`.

    Checkpoints must be ordered by step. Each checkpoint plays the next two. Each fixed opponent
    plays the first, middle and last checkpoint and all other fixed opponents. The number of matches
    is therefore linear in the number of checkpoints, and all players are connected.
    """
    checkpoints = [i for i, entrant in enumerate(entrants) if entrant.learner_step is not None]
    fixed = [i for i, entrant in enumerate(entrants) if entrant.learner_step is None]
    pairs = [
        (checkpoints[later], checkpoints[earlier])
        for later in range(len(checkpoints))
        for earlier in range(max(0, later - _NEIGHBOURS), later)
    ]
    chosen = sorted({0, (len(checkpoints) - 1) // 2, len(checkpoints) - 1}) if checkpoints else []
    pairs += [(checkpoints[place], player) for player in fixed for place in chosen]
    return pairs + list(itertools.combinations(fixed, 2))


@dataclass(frozen=True, slots=True)
class Standing:
    """An entrant's rating and results."""

    entrant: Entrant
    elo: float
    interval: tuple[float, float]
    """95% confidence interval of `elo`, relative to the anchor."""
    scores: tuple[float | None, ...]
    """Scores of its distinct games: positive for a win, negative for a loss, None if undecided."""

    def to_json(self) -> dict[str, Any]:
        """Convert to JSON types, with 95% Wilson intervals for the win, draw and loss rates."""
        return {
            "player": self.entrant.name,
            "learner_step": self.entrant.learner_step,
            "elo": self.elo,
            "elo_interval": list(self.interval),
            **tally(self.scores),
        }


class Ladder:
    """Collects match results and rates the entrants.

    Args:
        entrants: The players, in the order used by the schedule and the standings.
        anchor: Name of the entrant whose rating is fixed at 0.

    Raises:
        ValueError: If two entrants have the same name, or the anchor is not an entrant.
    """

    def __init__(self, entrants: Sequence[Entrant], anchor: str) -> None:
        self.entrants, self.anchor = list(entrants), anchor
        self.names = [entrant.name for entrant in entrants]
        if len(set(self.names)) < len(self.names):
            raise ValueError(f"players {', '.join(self.names)}: names must be unique")
        if anchor not in self.names:
            raise ValueError(f"anchor={anchor!r} is none of the players {', '.join(self.names)}")
        self._points = np.zeros((len(self.names), len(self.names)))
        self._scores: list[list[float | None]] = [[] for _ in self.names]

    def add(self, first: int, second: int, records: Sequence[GameRecord]) -> None:
        """Add a match in which `first` was the first player. Remove duplicate games beforehand.

        An undecided game gives each player half a point.
        """
        for record in records:
            share = 0.5 + 0.5 * float(np.sign(record.score))
            self._points[first, second] += share
            self._points[second, first] += 1.0 - share
            self._scores[first].append(record.result)
            self._scores[second].append(None if record.result is None else -record.result)

    def standings(self) -> list[Standing]:
        """Return the standings in entrant order.

        Raises ValueError if the games do not yet connect all entrants.
        """
        ratings, intervals = fit(self.names, self._points, anchor=self.anchor)
        return [
            Standing(entrant, float(elo), (float(low), float(high)), tuple(scores))
            for entrant, elo, (low, high), scores in zip(
                self.entrants, ratings, intervals, self._scores, strict=True
            )
        ]


def as_table(standings: Sequence[Standing]) -> str:
    """Format the standings as a text table, strongest first."""
    width = max(len(standing.entrant.name) for standing in standings)
    lines = [f"{'player':<{width}}   elo  95 % interval  games   won  drawn  lost"]
    has_undecided = any(None in standing.scores for standing in standings)
    if has_undecided:
        lines[0] += "  undecided"
    for standing in sorted(standings, key=lambda s: -s.elo):
        counts = tally(standing.scores)
        low, high = standing.interval
        lines.append(
            f"{standing.entrant.name:<{width}} {standing.elo:+5.0f}  "
            f"[{low:+5.0f}, {high:+5.0f}] {counts['games']:6d} "
            f"{counts['wins']:5d} {counts['draws']:6d} {counts['losses']:5d}"
            + (f" {counts['undecided']:10d}" if has_undecided else "")
        )
    if has_undecided:
        lines.append("Undecided games were truncated, and give each player half a point.")
    return "\n".join(lines)


def write_csv(path: Path, standings: Sequence[Standing]) -> None:
    """Write one CSV row per entrant. `learner_step` is empty for fixed opponents."""
    counts = ("games", "wins", "draws", "losses", "undecided")
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file)
        writer.writerow(("player", "learner_step", "elo", "elo_low", "elo_high", *counts))
        for standing in standings:
            data = standing.to_json()
            elo = (f"{value:.1f}" for value in (standing.elo, *standing.interval))
            # None is written as an empty field.
            row = (data["player"], data["learner_step"], *elo, *(data[name] for name in counts))
            writer.writerow(row)


def can_draw() -> bool:
    """Return whether matplotlib (from the `plots` extra) is installed."""
    return importlib.util.find_spec("matplotlib") is not None


def write_png(path: Path, standings: Sequence[Standing], title: str) -> None:
    """Plot checkpoint ratings by learner step, with fixed opponents as horizontal lines."""
    from matplotlib.figure import Figure

    figure = Figure(figsize=(7.0, 4.5), layout="constrained")
    axes = figure.subplots()
    trained = [s for s in standings if s.entrant.learner_step is not None]
    steps = [s.entrant.learner_step or 0 for s in trained]
    elo: npt.NDArray[np.float64] = np.array([s.elo for s in trained])
    margins = np.abs(np.array([s.interval for s in trained]).reshape(-1, 2).T - elo)
    axes.errorbar(steps, elo, yerr=margins, marker="o", capsize=3, label="checkpoints")
    for number, standing in enumerate(s for s in standings if s.entrant.learner_step is None):
        colour = f"C{number + 1}"
        axes.axhline(standing.elo, color=colour, linestyle="--", label=standing.entrant.name)
        axes.axhspan(*standing.interval, color=colour, alpha=0.12, linewidth=0)
    axes.set(xlabel="learner step", ylabel="Elo (95 % intervals)", title=title)
    axes.grid(alpha=0.3)
    axes.legend()
    figure.savefig(path, dpi=120)
