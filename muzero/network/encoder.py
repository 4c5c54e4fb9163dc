"""A custom encoder in front of the built-in MLP dynamics and heads."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.network.base import NetworkSpec
from muzero.network.encoders.observation import ObservationEncoder, make_parts_encoder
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
        read = self.spec.unpack if isinstance(self.spec, StructuredSpec) else self.scaled
        features = self.encoder(read(observation, dtype))
        return _checked(features, observation, self.representation.num_inputs)


class CustomEncoder(ObservationEncoder):
    """The encoder of an `EncoderNetwork`, for use in another model."""

    layers: nn.Module

    def __init__(self, network: EncoderNetwork) -> None:
        super().__init__(network.spec, network.encoder, network.representation.num_inputs)

    def forward(self, observation: Tensor) -> Tensor:
        """Casts, scales and encodes observations of any dtype."""
        spec, dtype = self.spec, self.like.dtype
        if isinstance(spec, StructuredSpec):
            features = self.layers(spec.unpack(observation, dtype))
        else:
            features = self.layers(observation.to(dtype) * spec.observation_scale)
        return _checked(features, observation, self.num_features)


def _checked(features: Tensor, observation: Tensor, num_features: int) -> Tensor:
    if features.shape[1:] != (num_features,):
        raise ValueError(
            f"the encoder returned shape {list(features.shape)}; expected "
            f"[{len(observation)}, {num_features}] (batch, num_features)"
        )
    return features


def build(config: MLPConfig, spec: NetworkSpec, **supports: Support) -> EncoderNetwork:
    """Builds the network with the built-in encoder of parts or of memory."""
    encoder = make_parts_encoder(config, spec)
    options: dict[str, Any] = mlp_options(config) | supports
    return EncoderNetwork(spec, encoder=encoder, num_features=encoder.num_features, **options)
