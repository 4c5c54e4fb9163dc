"""The meaning of `targets.discount=null`, for new runs and for configs composed in Python."""

from dataclasses import replace

from muzero.config.schema import Config

SHORTEST_HORIZON, LONGEST_HORIZON = 10.0, 100.0
"""Limits of the effective horizon, in steps."""


def fit_discount(config: Config, max_episode_steps: int | None) -> Config:
    """Returns `config` with a discount, unless it already has one.

    The effective horizon, 1 / (1 - discount), is set to half of the longest episode. With a longer
    horizon, direct moves and detours have almost the same value, and a greedy agent walks in
    circles.
    """
    if config.targets.discount is not None:
        return config
    horizon = LONGEST_HORIZON if max_episode_steps is None else max_episode_steps / 2
    discount = 1.0 - 1.0 / min(max(horizon, SHORTEST_HORIZON), LONGEST_HORIZON)
    return replace(config, targets=replace(config.targets, discount=round(discount, 3)))
