"""A network's two inference functions as modules with plain tensor inputs and outputs.

Values and rewards are decoded, so that the outputs are those that `mcts` takes. Shapes: `B` batch
size, `*O` observation shape, `*L` latent shape.
"""

import torch
from torch import Tensor, nn

from muzero.network.base import MuZeroNetwork


class InitialInference(nn.Module):
    """Representation and prediction."""

    inputs = ("observation",)
    outputs = ("latent", "policy_logits", "value")

    def __init__(self, network: MuZeroNetwork) -> None:
        super().__init__()
        self.network = network

    def forward(self, observation: Tensor) -> tuple[Tensor, ...]:
        """Returns the `outputs` for observations `[B, *O]`."""
        output = self.network.initial_inference(observation)
        value = self.network.value_support.decode(output.value_logits)
        return output.latent, output.policy_logits, value


class RecurrentInference(nn.Module):
    """Dynamics and prediction, with the signed discount of the step."""

    inputs = ("latent", "action")
    outputs = ("next_latent", "reward", "discount", "policy_logits", "value")

    def __init__(self, network: MuZeroNetwork, discount: float) -> None:
        super().__init__()
        self.network, self._discount = network, discount

    def forward(self, latent: Tensor, action: Tensor) -> tuple[Tensor, ...]:
        """Returns the `outputs` for latents `[B, *L]` and one action for each."""
        network = self.network
        output = network.recurrent_inference(latent, action)
        assert output.reward_logits is not None
        value = network.value_support.decode(output.value_logits)
        discount = torch.full_like(value, self._discount)
        if output.turn_logit is not None:
            discount = torch.where(output.turn_logit > 0.0, discount, -discount)
        elif network.spec.num_players == 2:
            discount = -discount
        reward = network.reward(latent, output.reward_logits)
        return output.latent, reward, discount, output.policy_logits, value
