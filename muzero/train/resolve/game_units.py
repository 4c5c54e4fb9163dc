"""Allows for an OpenSpiel game's units, which, unlike those of Gymnasium, have no bounds."""

from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from muzero.config.schema import Config
from muzero.envs.normalization import Moments, rescaling
from muzero.envs.registry import describe_env, make_spec
from muzero.train.resolve.command import Command
from muzero.train.resolve.rescaling import tolerance_of

ADVISED_RANGE, WIDEST_RANGE = 0.01, 0.25
"""Values of `search.min_value_range`, as fractions of the largest return."""


def fit_value_range(command: Command) -> Command:
    """Lowers `search.min_value_range` for a game with tiny returns."""
    config = command.config
    if config.env.kind != "open_spiel" or config.env.seats:
        return command
    if (largest := _hidden_return(config)) is None:
        return command
    settings = {"search.min_value_range": ADVISED_RANGE * largest}
    return command.choose(settings, f"returns reach only {largest:g}")


def _hidden_return(config: Config) -> float | None:
    """Returns the game's largest return, if the search would take that for noise."""
    search = config.search
    smallest = search.min_value_range if search.normalization in ("tree", "siblings") else None
    largest = max(map(abs, make_spec(config.env).return_bounds or [0.0]))
    is_hidden = smallest is not None and 0.0 < largest < min(smallest / WIDEST_RANGE, 1.0)
    return largest if is_hidden else None


def fit_observation_scale(command: Command) -> Command:
    """Scales the observations of a game if its network cannot learn from their units."""
    config = replace(command.config, env=describe_env(command.config.env))
    if config.env.kind != "open_spiel":
        return command
    moments = command.probe.played(config).moments
    if moments is None or _has_usable_units(config, moments):
        return command
    if (scale := _usable_scale(config, moments)) is None:
        return command
    reason = f"observations reach {moments.high.max():g}"
    return command.choose({"env.observation_scale": scale}, reason)


def _has_usable_units(config: Config, moments: Moments, scale: float | None = None) -> bool:
    """Returns whether the network can learn from observations with this scale, or else its own."""
    if (tolerance := tolerance_of(config)) is None:
        return True
    scale = scale or make_spec(config.env).observation_scale
    everywhere = np.ones(moments.low.shape, np.bool_)
    return rescaling(moments.low * scale, moments.high * scale, everywhere, tolerance) is None


def _usable_scale(config: Config, moments: Moments) -> float | None:
    """Returns a power of two that suits all entries, or None if their units differ too much."""
    largest = np.maximum(moments.high, -moments.low).max()
    ranges = moments.high - moments.low
    least = ranges.min(where=ranges > 0.0, initial=largest)
    scale = float(2.0 ** -np.round(np.log2(largest * least) / 2))
    return scale if _has_usable_units(config, moments, scale) else None


def unit_warnings(config: Config, moments: Moments | None) -> Iterator[str]:
    """Yields a warning each for observations and returns whose units hinder learning.

    Args:
        moments: Those of the frames in random play; None if frames are binary.
    """
    name = config.env.name
    if moments is not None and not _has_usable_units(config, moments):
        remedy = (
            f"Set env.observation_scale={scale:g}"
            if (scale := _usable_scale(config, moments))
            else "OpenSpiel's tensors are not rescaled entry by entry; in a game of your own, "
            "scale each feature or plane to about [0, 1]"
        )
        yield (
            f"{name}: some entries of the observation tensor are far from the order of 1, which "
            f"slows learning down or hides them from the network. {remedy}"
        )
    if (largest := _hidden_return(config)) is not None:
        smallest = config.search.min_value_range
        yield (
            f"{name}: returns reach only {largest:g}, so search.min_value_range={smallest:g} hides "
            "the differences between moves from the search; set "
            f"search.min_value_range={ADVISED_RANGE * largest:g}"
        )
