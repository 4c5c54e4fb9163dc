"""Fully connected networks with chance codes."""

from math import prod
from typing import Any

import torch
from torch import Tensor, nn

from muzero.config.networks import MLPConfig
from muzero.network.base import NetworkSpec
from muzero.network.chance import StochasticNetwork, num_encoder_channels
from muzero.network.factored import action_rows, init_rows
from muzero.network.layers import zero_init
from muzero.network.mlp import ACTION_SCALE, MLPFunctions, Trunk, mlp_options
from muzero.network.support import Support


class StochasticMLP(MLPFunctions, StochasticNetwork):
    """Fully connected Stochastic MuZero network.

    The afterstate dynamics (phi), afterstate prediction (psi) and chance encoder (e) have the same
    structure as the dynamics and prediction functions.

    Args:
        options: Arguments of `MLPFunctions`.
    """

    def __init__(self, spec: NetworkSpec, *, num_chance_codes: int, **options: Any):
        super().__init__(spec, **options)
        self.num_chance_codes = num_chance_codes
        (latent_size,), hidden_size, width = (
            self.latent_shape,
            self.hidden_sizes[0],
            self.hidden_sizes[-1],
        )
        # Embeddings of the action and the code are added to a first layer, as in `MLPNetwork`.
        self.action = action_rows(spec.num_actions, hidden_size, spec.action_factors)
        self.code = nn.Linear(num_chance_codes, hidden_size, bias=False)
        for rows in (self.action, self.code):
            init_rows(rows, ACTION_SCALE)
        self.afterstate_dynamics = self.trunk()
        self.afterstate_dynamics_output = nn.Linear(width, latent_size)
        self.afterstate_prediction = self.trunk()
        self.afterstate_splits = [num_chance_codes, self.value_support.size]
        self.afterstate_prediction_output = zero_init(nn.Linear(width, sum(self.afterstate_splits)))
        self.add_dynamics_and_prediction()

        num_inputs = num_encoder_channels(spec) * prod(spec.observation_shape[1:])
        self.encoder = Trunk(num_inputs, self.hidden_sizes, self.norm)
        # A bias would cancel when the embeddings are centered.
        self.encoder_output = nn.Linear(width, num_chance_codes, bias=False)

    def afterstate(self, latent: Tensor, action: Tensor) -> Tensor:
        """Returns the afterstates of latent states and actions."""
        outputs = self.afterstate_dynamics_output(
            self.afterstate_dynamics(latent, self.action(action))
        )
        return self.scale_latent(outputs + latent if self.residual_dynamics else outputs)

    def predict_afterstate(self, afterstate: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the chance logits and value logits of afterstates."""
        outputs = self.afterstate_prediction_output(self.afterstate_prediction(afterstate))
        chance_logits, value_logits = torch.split(outputs, self.afterstate_splits, dim=1)
        return chance_logits, value_logits

    def outcome(self, afterstate: Tensor, code: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Returns the next latent states, reward logits and any turn logits, given the codes."""
        return self.apply_dynamics(afterstate, self.code(code))

    def embed(self, seen: Tensor) -> Tensor:
        """Applies the chance encoder's layers."""
        return self.encoder_output(self.encoder(self.features(seen)))

    def prepare_inference(self) -> None:
        """Folds BatchNorm into the layers and both embeddings, in place."""
        self.afterstate_dynamics.fold(self.action)
        self.dynamics.fold(self.code)
        super().prepare_inference()


def build(config: MLPConfig, spec: NetworkSpec, **supports: Support) -> StochasticMLP:
    """Builds the network from its settings."""
    options = mlp_options(config) | supports
    return StochasticMLP(spec, num_chance_codes=config.num_chance_codes, **options)
