"""Resolves `env.normalize_observations`, so that learning does not depend on units.

Declared bounds often only stand for "no bound", so the measured range of each feature decides.
"""

import logging
from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np

from muzero.config.environments import SCALES_BY_DTYPE, GymConfig
from muzero.config.networks import ABSOLUTE_SCALES, MLPConfig
from muzero.config.schema import Config
from muzero.envs.interface import DERIVED, describe_spec, saved_interface, with_interface
from muzero.envs.normalization import FLOAT32, ORDER_OF_ONE, Moments, Tolerance
from muzero.envs.registry import make_spec
from muzero.envs.task.probe import Probe
from muzero.network.encoders.choice import choose_encoder, reads_parts
from muzero.runtime.assembly.networks import network_spec

if TYPE_CHECKING:
    from muzero.envs.gym.frames import GymFrames
    from muzero.envs.gym.parts import PackedFrames

logger = logging.getLogger(__name__)

COARSE = 1e-5
"""A float32 frame resolves a range below this fraction of its values into at most 100 steps."""


def fit_normalization(
    config: Config, measure: Callable[[Config], Moments]
) -> tuple[Config, str | None]:
    """Normalizes the observations if the config asks, or if the network needs it.

    Args:
        measure: Returns the moments of a config's frames.

    Returns:
        The config with `env.normalize_observations` set, and a log message if it is true.
    """
    if not isinstance(config.env, GymConfig) or config.env.normalize_observations is False:
        return config, None
    frames = _frames(config)
    if config.env.normalize_observations:
        if not frames.normalizable.any():
            reason = "all observations are discrete, bool or uint8"
            return config, f"env.normalize_observations has no effect: {reason}"
        moments = measure(config)
        reason = f"observations are normalized with fixed statistics from {moments.count:,} steps"
        return with_statistics(config, frames.normalization(moments)), reason

    unchanged = replace(config, env=replace(config.env, normalize_observations=False))
    if SCALES_BY_DTYPE in config.env.compatibility or not frames.rescalable.any():
        return unchanged, None
    if (tolerance := tolerance_of(config)) is None:
        return unchanged, None
    moments = measure(config)
    is_coarse = _is_coarse(moments)
    # Values that differ only beyond float32 look constant, until their offset is removed.
    statistics = frames.rescaling(moments, ORDER_OF_ONE if is_coarse else tolerance)
    if is_coarse and statistics is not None:
        centered = with_statistics(config, statistics)
        statistics = _frames(centered).rescaling(measure(centered), tolerance)
    if statistics is None:
        return unchanged, None
    if (rescaled := _with_new_board(with_statistics(config, statistics))) is None:
        logger.warning(
            "%s: observations are far from the order of 1, which slows learning down, and "
            "rescaling them would hide the board. Declare their true bounds in observation_space",
            config.env.name,
        )
        return unchanged, None
    return rescaled, (
        "some observations are far from the order of 1 after scaling by their declared bounds, so "
        f"they are rescaled by their range in {moments.count:,} steps and stored as float32 "
        "(env.normalize_observations=false keeps them)"
    )


def with_statistics(config: Config, statistics: dict[str, Any]) -> Config:
    """Returns `config` with this normalization, which may turn frames of bytes into floats."""
    assert isinstance(config.env, GymConfig)
    env = replace(config.env, normalize_observations=True)
    env = with_interface(env, normalization=statistics, spec=None)
    return replace(config, env=with_interface(env, spec=describe_spec(env, make_spec(env))))


def _frames(config: Config) -> "GymFrames | PackedFrames":
    from muzero.envs.gym.adapter import make_row  # other environments need no Gymnasium

    assert isinstance(config.env, GymConfig)
    with make_row(config.env) as row:
        frames = row.frames
    return frames


def tolerance_of(config: Config) -> Tolerance | None:
    """Returns the inputs that the network can learn from; None if it has no need for units."""
    network, spec = config.network, network_spec(config, make_spec(config.env))
    is_symbolic = spec.state_layout is not None and spec.state_layout.is_symbolic
    if is_symbolic and network.reads_layout:
        return None
    standardizes = (
        isinstance(network, MLPConfig)
        and network.action_values
        and ABSOLUTE_SCALES not in network.compatibility
        and not reads_parts(network, spec)
        and choose_encoder(network, spec) == "flat"
    )
    return FLOAT32 if standardizes else ORDER_OF_ONE


def _is_coarse(moments: Moments) -> bool:
    """Whether a feature may vary by less than its frames show."""
    size, magnitude = moments.high - moments.low, np.maximum(moments.high, -moments.low)
    may_vary = (size > 0.0) | (magnitude > 1.0 / COARSE)
    return bool((may_vary & (size < COARSE * magnitude)).any())


def _with_new_board(config: Config) -> Config | None:
    """Derives a game's board again, since it lists the values of frames; None if that fails."""
    if not (before := saved_interface(config.env).get(DERIVED)):
        return config
    task = Probe().describe(config, "any")
    found = task.entry()
    if not before.keys() <= found.keys():
        return None
    described = {name: found[name] for name in before}
    return replace(config, env=with_interface(config.env, **{DERIVED: described}))
