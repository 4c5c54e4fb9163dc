"""Allows for an OpenSpiel game's units, which are never rescaled, unlike those of Gymnasium."""

from collections.abc import Iterator

import numpy as np

from muzero.config.schema import Config
from muzero.envs.normalization import Moments, rescaling
from muzero.envs.registry import make_spec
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


def unit_warnings(config: Config, moments: Moments | None) -> Iterator[str]:
    """Yields a warning each for observations and returns whose units hinder learning.

    Args:
        moments: Those of the frames in random play; None if frames are binary.
    """
    name = config.env.name
    if moments is not None and (tolerance := tolerance_of(config)) is not None:
        everywhere = np.ones(moments.low.shape, np.bool_)
        if rescaling(moments.low, moments.high, everywhere, tolerance) is not None:
            yield (
                f"{name}: some entries of the observation tensor are far from the order of 1, "
                "which slows learning down or hides them from the network. OpenSpiel's tensors are "
                "not rescaled; in a game of your own, scale each feature or plane to about [0, 1]"
            )
    if (largest := _hidden_return(config)) is not None:
        smallest = config.search.min_value_range
        yield (
            f"{name}: returns reach only {largest:g}, so search.min_value_range={smallest:g} hides "
            "the differences between moves from the search; set "
            f"search.min_value_range={ADVISED_RANGE * largest:g}"
        )
