"""The hyperparameters of the graph search."""

from dataclasses import dataclass

from muzero.config.limits import AT_LEAST_1, FRACTION, Range, limited

_WEIGHT = Range(0, 1, low_open=True)


@dataclass(kw_only=True, slots=True)
class GraphConfig:
    """The [graph search](methods.md#graph-search). Each role's `graph_simulations` turns it on."""

    depth_weight: float = limited(0.6, _WEIGHT)
    """Exponent of a path's discount when nodes are ranked. At 1 the search is A*, and lower
    weights find longer plans in fewer simulations.
    """
    leaf_cost: float = limited(0.02, FRACTION)
    """Fraction of an estimated value that is deducted, because the search selects the leaves that
    are overestimated most.
    """
    min_trust: float = limited(0.7, FRACTION)
    """Below this trust in the model, the tree search decides instead."""
    moves_per_budget: int = limited(256, AT_LEAST_1)
    """Moves in which a self-play episode earns `selfplay.graph_simulations` again."""
    exploring_moves_per_budget: int = limited(64, AT_LEAST_1)
    """The same for an episode that explores."""
    searches_per_budget: int = limited(8, AT_LEAST_1)
    """Self-play searches for rewards only with at least `selfplay.graph_simulations` divided by
    this. Smaller searches batch poorly, and add little to the tree search.
    """
    enough_rewards: int = limited(16, AT_LEAST_1)
    """Number of rewards with which the fraction of exploring games falls to 0."""
    distance_discount: float = limited(0.9, _WEIGHT)
    """Per move to a rare situation, so that exploration tries the nearby ones first."""
