"""Derives the network's specification and its encoder from the environment."""

import logging
from dataclasses import replace
from typing import Any

from muzero.config.legacy import encoder_of, transition_of
from muzero.config.networks import MLPConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.layout import FrameLayout, ObservationPart
from muzero.envs.registry import make_spec
from muzero.envs.states import AFTERSTATE
from muzero.network.base import NetworkSpec
from muzero.network.encoders.choice import choose_encoder, reads_parts
from muzero.network.structured import StructuredSpec

logger = logging.getLogger(__name__)


def network_spec(config: Config, spec: EnvSpec) -> NetworkSpec:
    """Returns the properties of the environment that the network is built from."""
    fields: dict[str, Any] = dict(
        observation_shape=spec.observation_shape,
        observation_scale=spec.observation_scale,
        num_stacked_frames=spec.num_stacked_frames,
        num_actions=spec.num_actions,
        actions=spec.actions,
        action_factors=spec.action_factors,
        chance_channels=spec.newest_chance_channels,
        chance_factors=spec.chance_factors,
        shows_afterstates=AFTERSTATE in dict(spec.info_shapes),
        symmetries=spec.symmetries,
        is_binary=spec.frame_dtype.kind == "b",
        discount=config.targets.discount or 1.0,
        num_players=spec.num_players,
        has_turn_head=spec.turn_order == "repeated" or bool(config.network.turn_head),
        return_bounds=spec.return_bounds,
    )
    layout = spec.layout
    if layout is None and getattr(config.network, "memory", "none") != "none":
        dtype, scale = spec.frame_dtype.name, spec.observation_scale
        layout = FrameLayout((ObservationPart("observation", spec.frame_shape, dtype, scale),))
    if layout is None:
        return NetworkSpec(**fields)
    return StructuredSpec(layout=layout, **fields)


def fit_encoder(config: Config) -> tuple[Config, str | None]:
    """Returns `config` with `network.encoder=auto` resolved, and a log message if that matters.

    Call it before chance is detected: a detected chance event must not cost an image its encoder.
    """
    network = config.network
    if not isinstance(network, MLPConfig) or network.encoder != "auto":
        return config, None
    spec = network_spec(config, make_spec(config.env))
    name = choose_encoder(network, spec)
    shape, reason = list(spec.observation_shape), None
    if name != encoder_of(network, "flat"):
        reason = f"observations of shape {shape} hold an image: network.encoder={name}"
        wants_codes = getattr(config.env, "stochastic", False) and network.transition is None
        has_codes = transition_of(network) == "codes" or (
            wants_codes and config.search.dynamics == "learned"
        )
        if has_codes and not reads_parts(network, spec):
            name, reason = "flat", None
            logger.warning(
                "%s: images of shape %s are flattened, because network=mlp has no convolutions "
                "with chance codes. For convolutions, use network=resnet_atari, or "
                "network.transition=latent",
                config.env.name,
                shape,
            )
    return replace(config, network=replace(network, encoder=name)), reason
