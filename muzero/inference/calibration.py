"""Measures how much lower-precision inference changes search results.

Shapes: `B` positions, `A` actions, `*O` observation shape.
"""

from dataclasses import asdict, dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts import Search, SearchOutput, SearchSettings, run
from mcts.base import BoolArray
from muzero.inference.local import LocalModel


@dataclass(frozen=True, slots=True)
class Calibration:
    """Agreement between two searches of the same roots."""

    roots: int
    """Number of positions compared: those with more than one legal action."""
    same_most_visited: float
    """Fraction of roots with the same most visited action. Ties go to the lower action."""
    same_choice: float
    """Fraction of roots with the same `best_action`."""
    visit_variation: float
    """Mean total variation distance between visit distributions: 0 identical, 1 disjoint."""
    policy_variation: float
    """Mean total variation distance between policy targets.

    With Gumbel search this is more informative than visits, which follow a fixed schedule.
    """
    value_difference: float
    """Mean absolute difference between the root values."""

    def as_dict(self) -> dict[str, float]:
        """Return the fields as a dictionary."""
        return asdict(self)


def compare_outputs(first: SearchOutput, second: SearchOutput, legal: BoolArray) -> Calibration:
    """Compare two searches of `B` roots with legal action mask `[B, A]`.

    Raises:
        ValueError: If no root has more than one legal action.
    """
    has_choice = legal.sum(axis=1) > 1
    count = int(has_choice.sum())
    if count == 0:
        raise ValueError("none of the positions has more than one legal action: nothing to compare")
    outputs = (first, second)
    visits = [output.visits[has_choice] for output in outputs]
    fractions = [each / each.sum(axis=1, keepdims=True) for each in visits]
    policies = [output.policy[has_choice] for output in outputs]
    choices = [output.best_action[has_choice] for output in outputs]
    values = [output.value[has_choice] for output in outputs]
    return Calibration(
        roots=count,
        same_most_visited=float((visits[0].argmax(axis=1) == visits[1].argmax(axis=1)).mean()),
        same_choice=float((choices[0] == choices[1]).mean()),
        visit_variation=_variation(*fractions),
        policy_variation=_variation(*policies),
        value_difference=float(np.abs(values[0] - values[1]).mean()),
    )


def _variation(first: npt.NDArray[np.floating], second: npt.NDArray[np.floating]) -> float:
    """Return the mean total variation distance between two batches of distributions."""
    return float(0.5 * np.abs(first - second).sum(axis=1).mean())


def calibrate(
    exact: LocalModel,
    rough: LocalModel,
    settings: SearchSettings,
    observation: npt.NDArray[Any],
    legal: BoolArray,
) -> Calibration:
    """Search positions `[B, *O]` with both models, without noise, and compare the results.

    Both models need a batch size of at least `B`.
    """
    num_rows, num_actions = legal.shape
    first, second = (
        run(
            Search(settings, batch_size=num_rows, num_actions=num_actions),
            model,
            model.roots(observation),
            legal,
        )
        for model in (exact, rough)
    )
    return compare_outputs(first, second, legal)
