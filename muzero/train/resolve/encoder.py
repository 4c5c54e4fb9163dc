"""Resolves `network.encoder=auto` for the environment's observations."""

import logging
from dataclasses import replace

from muzero.config.legacy import encoder_of, transition_of
from muzero.config.networks import MLPConfig
from muzero.config.schema import Config
from muzero.envs.registry import make_spec
from muzero.network.encoders.choice import choose_encoder, reads_parts
from muzero.runtime.assembly.networks import network_spec

logger = logging.getLogger(__name__)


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
