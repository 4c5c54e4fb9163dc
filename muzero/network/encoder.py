"""A custom encoder in front of the built-in MLP dynamics and heads."""

from collections.abc import Sequence
from dataclasses import replace

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.network.base import NetworkSpec
from muzero.network.encoders.observation import make_parts_encoder
from muzero.network.mlp import MLPNetwork, mlp_options
from muzero.network.structured import StructuredSpec
from muzero.network.support import Support


class EncoderNetwork(MLPNetwork):
    """The built-in MLP network, reading the features of a custom encoder.

    Example:
        >>> class MyNetwork(EncoderNetwork):
        ...     def __init__(self, spec, *, width=32, **options):
        ...         encoder = nn.Sequential(nn.Linear(spec.observation_shape[0], width), nn.GELU())
        ...         super().__init__(spec, encoder=encoder, num_features=width, **options)

    Args:
        encoder: Maps floating-point observations `[B, *spec.observation_shape]`, already multiplied
            by `spec.observation_scale`, to features `[B, num_features]`. With a `StructuredSpec`
            it receives a dictionary of scaled parts `[B, *spec.part_shapes[name]]` instead.
        latent_size, hidden_sizes, norm, residual_dynamics: As the settings of `network=mlp`.
    """

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        encoder: nn.Module,
        num_features: int,
        value_support: Support,
        reward_support: Support,
        latent_size: int = 64,
        hidden_sizes: Sequence[int] = (128,),
        norm: str = "batch",
        residual_dynamics: bool = False,
    ):
        if norm not in ("batch", "none"):
            raise ValueError(f"norm is {norm!r}; it must be batch or none")
        super().__init__(
            replace(spec, observation_shape=(num_features,)),
            value_support=value_support,
            reward_support=reward_support,
            latent_size=latent_size,
            hidden_sizes=list(hidden_sizes),
            norm=norm,
            residual_dynamics=residual_dynamics,
        )
        self.spec = spec
        self.encoder = encoder

    def features(self, observation: Tensor) -> Tensor:
        """Returns the encoder's features `[B, num_features]` of observations of any dtype."""
        dtype: torch.dtype = self.dynamics_output.weight.dtype
        features: Tensor
        if isinstance(self.spec, StructuredSpec):
            features = self.encoder(self.spec.unpack(observation, dtype))
        else:
            features = self.encoder(self.scaled(observation, dtype))
        if features.shape[1:] != (self.representation.num_inputs,):
            raise ValueError(
                f"the encoder returned shape {list(features.shape)}; expected "
                f"[{len(observation)}, {self.representation.num_inputs}] (batch, num_features)"
            )
        return features


def build(config: MLPConfig, spec: NetworkSpec, **supports: Support) -> EncoderNetwork:
    """Builds the network with the built-in encoder of parts or of memory."""
    encoder = make_parts_encoder(config, spec)
    options = mlp_options(config) | supports
    return EncoderNetwork(spec, encoder=encoder, num_features=encoder.num_features, **options)
