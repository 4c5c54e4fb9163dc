"""Convolutional residual networks with chance codes. Letters: `B` positions, `M` codes, `C, H, W` latent, `S` atoms."""

from typing import Any

import torch
from torch import Tensor, nn

from muzero.network.base import NetworkSpec
from muzero.network.resnet import ResNetFunctions
from muzero.network.stochastic import StochasticNetwork, num_encoder_channels
from muzero.network.towers import Towers


class StochasticResNet(ResNetFunctions, StochasticNetwork):
    """Residual towers, g by a code, which is a constant plane for each of its entries; phi, psi and e are made like them.

    Args:
        options: Of `ResNetFunctions`.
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
        # Embeddings that were all 0 would all have one code; a bias would be the same for all.
        self.encoder_head.output = nn.Linear(towers.head_hidden_size, num_chance_codes, bias=False)

    def afterstate(self, latent: Tensor, action: Tensor) -> Tensor:
        """See `StochasticNetwork.afterstate`."""
        x = self.afterstate_input.activated(self.action_planes.append_to(latent, action), latent)
        return self.scale_latent(self.afterstate_blocks(x))

    def predict_afterstate(self, afterstate: Tensor) -> tuple[Tensor, Tensor]:
        """See `StochasticNetwork.predict_afterstate`."""
        return self.chance_head(afterstate), self.afterstate_value_head(afterstate)

    def outcome(self, afterstate: Tensor, code: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """See `StochasticNetwork.outcome`."""
        planes = code.to(afterstate.dtype)[:, :, None, None].expand(-1, -1, *self.latent_shape[1:])
        x = self.dynamics_input.activated(torch.cat((afterstate, planes), 1), afterstate)
        return self.read_state(self.dynamics_blocks(x))

    def embed(self, seen: Tensor) -> Tensor:
        """See `StochasticNetwork.embed`."""
        x = self.scaled(seen, self.dynamics_input.conv.weight.dtype)
        return self.encoder_head(self.encoder(x))
