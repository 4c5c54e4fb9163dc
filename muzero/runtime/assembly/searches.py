"""Builds `mcts.SearchSettings` from a run's config."""

from dataclasses import fields
from typing import Any

from mcts import SearchSettings
from muzero.config.schema import SearchConfig

MOST_SIMULATIONS = 65_535
"""The most nodes that a float32 tree can index."""
MOST_CONSIDERED = 16
"""Upper limit of the derived number of root actions under Gumbel (Danihelka et al., 2022)."""


def search_settings(
    search: SearchConfig,
    num_simulations: int | None,
    *,
    num_chance_codes: int = 0,
    forced_playouts: float = 0.0,
    stop_early: bool = False,
) -> SearchSettings:
    """Returns the search settings for one role, with chance nodes if the network has codes.

    Args:
        num_simulations: The role's number of simulations; None uses `search.num_simulations`.
        forced_playouts: Adds exploration, so it is for self-play only.
        stop_early: Leaves policies unfinished, so it is for evaluation only.

    Raises:
        ValueError: There are more than `MOST_SIMULATIONS` simulations.
    """
    if num_simulations is None:
        num_simulations = search.num_simulations
    if num_simulations > MOST_SIMULATIONS:
        raise ValueError(
            f"{num_simulations:,} simulations per move were requested; use at most "
            f"{MOST_SIMULATIONS:,}"
        )
    names = [field.name for field in fields(SearchSettings)]
    shared = {name: getattr(search, name) for name in names if hasattr(search, name)}
    own: dict[str, Any] = {
        "num_simulations": num_simulations,
        "num_chance_outcomes": num_chance_codes,
        "min_value_range": 0.01 if search.min_value_range is None else search.min_value_range,
        "max_num_considered_actions": search.max_num_considered_actions
        or min(max(num_simulations // 2, 2), MOST_CONSIDERED),
        "forced_playouts": forced_playouts,
        "stop_early": stop_early,
    }
    return SearchSettings(**(shared | own))
