"""An auxiliary loss that decodes unrolled latent states: `python auxiliary_loss.py`."""

import math
import sys

from torch import nn

import muzero
from muzero.learner import AuxiliaryLoss
from muzero.network import EncoderNetwork


class Reconstruction(AuxiliaryLoss):
    """Squared error between the decoded latent state of each step and the real observation."""

    needs_next_observation = True

    def __init__(self, latent_size, observation_size, weight):
        super().__init__(weight)
        self.decoder = nn.Linear(latent_size, observation_size)

    def forward(self, network, unrolled, inputs):
        predicted = self.decoder(unrolled.latents[1:])  # [K, B, observation_size]
        target = network.scaled(inputs.next_observation, predicted.dtype).reshape(predicted.shape)
        return (predicted - target).square().mean(-1), inputs.observation_mask


class ReconstructingNetwork(EncoderNetwork):
    """The built-in MLP network with a decoder."""

    def __init__(self, spec, *, weight=5.0, **options):
        size = math.prod(spec.observation_shape)
        super().__init__(spec, encoder=nn.Flatten(), num_features=size, **options)
        self.auxiliary_losses["reconstruction"] = Reconstruction(self.latent_shape[0], size, weight)


if __name__ == "__main__":
    settings = ("experiment=cartpole", "learner.next_observations=true", "learner.num_steps=500")
    run = muzero.train(*settings, *sys.argv[1:], network=ReconstructingNetwork)
    errors = [x for x in run.metrics["learner/reconstruction_loss"] if math.isfinite(x)]
    print(f"reconstruction loss: {errors[0]:.4f} at first, {errors[-1]:.4f} at the end")
