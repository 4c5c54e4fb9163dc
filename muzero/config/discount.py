"""The meaning of `targets.discount=null`, for new runs and for configs composed in Python."""

from dataclasses import replace

from muzero.config.schema import Config

SHORTEST_HORIZON, LONGEST_HORIZON = 10.0, 100.0
"""Limits of the effective horizon, in steps."""


def discount_for(max_episode_steps: int | None, longest: float = LONGEST_HORIZON) -> float:
    """Returns the discount whose effective horizon, 1 / (1 - discount), is half an episode.

    With a longer horizon, direct moves and detours have almost the same value, and a greedy agent
    walks in circles.
    """
    horizon = longest if max_episode_steps is None else max_episode_steps / 2
    return round(1.0 - 1.0 / min(max(horizon, SHORTEST_HORIZON), longest), 3)


def fit_discount(config: Config, max_episode_steps: int | None) -> Config:
    """Returns `config` with a discount, unless it already has one."""
    if config.targets.discount is not None:
        return config
    return replace(
        config, targets=replace(config.targets, discount=discount_for(max_episode_steps))
    )
