"""Convolutional residual networks with chance codes."""

from typing import Any

import torch
from torch import Tensor, nn

from muzero.config.networks import ResNetConfig
from muzero.network.base import NetworkSpec
from muzero.network.chance import StochasticNetwork, num_encoder_channels
from muzero.network.resnet import ResNetFunctions, resnet_options
from muzero.network.support import Support
from muzero.network.towers import Towers


class StochasticResNet(ResNetFunctions, StochasticNetwork):
    """Residual Stochastic MuZero network. g receives a code as one-hot constant planes.

    Args:
        options: Arguments of `ResNetFunctions`.
    """

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        num_chance_codes: int,
        num_dynamics_blocks: int,
        towers: Towers,
        **options: Any,
    ):
        super().__init__(spec, towers=towers, **options)
        self.num_chance_codes = num_chance_codes
        self.afterstate_input = towers.entry(self.action_planes.num_planes)
        self.afterstate_blocks = towers.blocks(num_dynamics_blocks)
        self.chance_head = towers.head(num_chance_codes)
        self.afterstate_value_head = towers.head(self.value_support.size)
        self.add_dynamics_and_prediction(towers, num_chance_codes, num_dynamics_blocks)
        self.encoder = towers.representation(num_encoder_channels(spec), num_dynamics_blocks)
        self.encoder_head = towers.head(num_chance_codes)
        # A zero-initialized output would give every transition the same code, and a bias would
        # cancel when the embeddings are centered.
        self.encoder_head.output = nn.Linear(towers.head_hidden_size, num_chance_codes, bias=False)

    def afterstate(self, latent: Tensor, action: Tensor) -> Tensor:
        """Returns the afterstates of latent states and actions."""
        x = self.afterstate_input.activated(self.action_planes.append_to(latent, action), latent)
        return self.scale_latent(self.afterstate_blocks(x))

    def predict_afterstate(self, afterstate: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the chance logits and value logits of afterstates."""
        return self.chance_head(afterstate), self.afterstate_value_head(afterstate)

    def outcome(self, afterstate: Tensor, code: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Returns the next latent states, reward logits and any turn logits, given the codes."""
        planes = code.to(afterstate.dtype)[:, :, None, None].expand(-1, -1, *self.latent_shape[1:])
        x = self.dynamics_input.activated(torch.cat((afterstate, planes), 1), afterstate)
        return self.read_state(self.dynamics_blocks(x))

    def embed(self, seen: Tensor) -> Tensor:
        """Applies the chance encoder's layers."""
        x = self.scaled(seen, self.dynamics_input.conv.weight.dtype)
        return self.encoder_head(self.encoder(x))


def build(config: ResNetConfig, spec: NetworkSpec, **supports: Support) -> StochasticResNet:
    """Builds the network from its settings."""
    options: dict[str, Any] = resnet_options(config, spec) | supports
    return StochasticResNet(spec, num_chance_codes=config.num_chance_codes, **options)
