"""An auxiliary loss with targets from the environment's `info`: `python auxiliary_loss.py`."""

import math
import sys

import gymnasium
from torch import nn

import muzero
from muzero.learner import AuxiliaryLoss
from muzero.network import EncoderNetwork


class CartPoleWithTip(gymnasium.Wrapper):
    """Reports the position of the pole's tip, which is not part of the observation."""

    def __init__(self, render_mode=None):
        super().__init__(gymnasium.make("CartPole-v1", render_mode=render_mode))

    def step(self, action):
        observation, reward, terminated, truncated, info = self.env.step(action)
        x, _, angle, _ = observation
        tip = [x + math.sin(angle), math.cos(angle)]
        return observation, reward, terminated, truncated, {**info, "tip": tip}


class PredictTip(AuxiliaryLoss):
    """Squared error of the tip's position, predicted from each unrolled latent state."""

    info_keys = ("tip",)

    def __init__(self, latent_size, weight):
        super().__init__(weight)
        self.head = nn.Linear(latent_size, 2)

    def forward(self, network, unrolled, inputs):
        predicted = self.head(unrolled.latents[1:])  # [K, B, 2], the states after the K actions
        return (predicted - inputs.info["tip"]).square().mean(-1), inputs.info_mask


class TipNetwork(EncoderNetwork):
    """The built-in MLP network with the extra head."""

    def __init__(self, spec, *, weight=5.0, **options):
        size = math.prod(spec.observation_shape)
        super().__init__(spec, encoder=nn.Flatten(), num_features=size, **options)
        self.auxiliary_losses["tip"] = PredictTip(self.latent_shape[0], weight)


if __name__ == "__main__":
    settings = ("env.info_keys=[tip]", "learner.num_steps=500", *sys.argv[1:])
    run = muzero.train(*settings, env=CartPoleWithTip, network=TipNetwork)
    errors = [x for x in run.metrics["learner/tip_loss"] if math.isfinite(x)]
    print(f"tip loss: {errors[0]:.4f} at first, {errors[-1]:.4f} at the end")
