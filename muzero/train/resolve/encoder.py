"""Resolves `network.encoder=auto` for the environment's observations."""

import logging

from muzero.config.networks import MLPConfig
from muzero.config.schema import Config
from muzero.envs.registry import make_spec
from muzero.network.checks import idle_widths
from muzero.network.encoders.choice import choose_encoder, reads_parts
from muzero.runtime.assembly.networks import network_spec
from muzero.train.resolve.command import Choice

logger = logging.getLogger(__name__)


def choose(config: Config) -> Choice:
    """Chooses the encoder that suits the observations.

    Call it before chance is detected: a detected chance event must not cost an image its encoder.

    Raises:
        ValueError: The config has a width of an encoder or a transition that it does not name.
    """
    network = config.network
    spec = network_spec(config, make_spec(config.env))
    if problems := list(idle_widths(network, spec)):
        raise ValueError("\n".join(problems))
    if not isinstance(network, MLPConfig) or network.encoder != "auto":
        return Choice({}, "")
    name = choose_encoder(network, spec)
    shape = list(spec.observation_shape)
    if name != "flat":
        wants_codes = getattr(config.env, "stochastic", False) and network.transition == "auto"
        has_codes = network.transition == "codes" or (
            wants_codes and config.search.dynamics == "learned"
        )
        if has_codes and not reads_parts(network, spec):
            name = "flat"
            logger.warning(
                "%s: images of shape %s are flattened, because network=mlp has no convolutions "
                "with chance codes. For convolutions, use network=resnet_atari, or "
                "network.transition=latent",
                config.env.name,
                shape,
            )
    return Choice({"network.encoder": name}, f"observations have the shape {shape}")
