"""The objective of `SeatNetwork`: magnetic mirror descent (Sokota et al., 2023) on advantages.

Ordinary self-play chases best responses, and cycles wherever the equilibrium is mixed. Here the
policy's target stays close to the *magnet*, a slowly moving average of the network:

    target = softmax((1 - STEP * temperature) * log(magnet) + STEP * advantage)

Its fixed point is the equilibrium with an entropy bonus of `temperature`, which falls during the
run.

Shapes: `B` batch size, `A` actions, `L` latent size.
"""

from collections.abc import Mapping
from copy import deepcopy
from typing import NamedTuple

import torch
from torch import Tensor

from muzero.algorithms.seats.network import ILLEGAL, SeatNetwork
from muzero.learner.auxiliary import AuxiliaryLoss
from muzero.learner.context import Context
from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import Part
from muzero.learner.losses.value_metrics import value_metrics
from muzero.learner.objective import Loss, Objective
from muzero.learner.schedule import learning_rate

STEP = 1.2
"""Change of a logit per unit of advantage. The unit is the RMS error of the values."""
COOLING = 0.3
"""The final temperature, as a fraction of the first."""
MAGNET_RATE = 0.08
"""Rate of the magnet's average at the peak learning rate. It has to lag behind the advantages."""
MAGNET_FLOOR = 0.005
"""Fraction of the uniform policy in the magnet, so that an abandoned action can return."""
MOMENTS_RATE = 0.005
LARGEST_RATIO = 3.0
"""Limit of an importance ratio; exploration alone gives at most 2."""


class Predictions(NamedTuple):
    """The outputs for a batch."""

    latents: Tensor
    """`[1, B, L]`."""
    log_policy: Tensor
    """This and the next two are the `Heads`."""
    value: Tensor
    advantages: Tensor
    log_magnet: Tensor
    """`[B, A]` logits of the magnet's policy, with its floor."""


class SeatObjective(Objective[Predictions]):
    """Trains on single moves from `SeatRecorder`, whose rewards are whole lambda-returns."""

    network: SeatNetwork

    def __init__(self, context: Context, auxiliary: Mapping[str, AuxiliaryLoss]) -> None:
        super().__init__(context, auxiliary)
        self._magnet = deepcopy(self.network).requires_grad_(False)
        self._magnet.inputs = self.network.inputs
        self.state |= {f"magnet.{name}": p for name, p in self._magnet.named_parameters()}
        self.state["squared_error"] = torch.tensor(torch.inf, device=self.network.device)
        self._pairs = list(zip(self._magnet.parameters(), self.network.parameters(), strict=True))

    def weights(self) -> dict[str, float]:
        """Returns the weights of the policy, the value and the advantages."""
        value = self.config.value_loss_weight
        return {"policy": self.config.policy_loss_weight, "value": value, "advantage": value}

    def draw(self, inputs: Inputs, rng: torch.Generator) -> dict[str, Tensor]:
        """Adds this step's temperature and rate of the magnet, which follows the learning rate."""
        config, (step, last_step) = self.config, self.context.progress()
        temperature = config.policy_temperature * COOLING ** min(step / max(last_step, 1), 1.0)
        rate = MAGNET_RATE * learning_rate(config, step, last_step) / config.learning_rate
        return super().draw(inputs, rng) | {"schedule": torch.tensor([temperature, rate])}

    @torch.no_grad()
    def prepare(self, inputs: Inputs) -> Inputs:
        """Moves the magnet, and the moments of the observations and returns."""
        if self.network.inputs is not None:
            self.network.inputs.update(inputs.observation)
        for average, parameter in self._pairs:
            average.lerp_(parameter, inputs.draws["schedule"][1])
        self.network.num_updates += 1
        rate = self.network.num_updates.reciprocal().clamp(min=MOMENTS_RATE)
        (mean, variance, squared_error), returns = self.network.moments, inputs.reward[0]
        mean.lerp_(returns.mean(), rate)
        variance.lerp_((returns - mean).square().mean(), rate)
        # The error is that of the previous batch. Before the first, or after a non-finite one, it
        # is unknown.
        previous = self.state["squared_error"]
        squared_error.lerp_(torch.where(previous.isfinite(), previous, variance), rate)
        return inputs

    def unroll(self, inputs: Inputs) -> Predictions:
        """Runs the network and the magnet."""
        network, magnet, is_illegal = self.network, self._magnet, inputs.policy[0] == 0.0
        latent = network.represent(inputs.observation)
        anchor = magnet.policy(magnet.represent(inputs.observation)).float()
        anchor = anchor.masked_fill(is_illegal, ILLEGAL).softmax(1)
        anchor = anchor + MAGNET_FLOOR / (~is_illegal).sum(1, keepdim=True)
        return Predictions(latent[None], *network.heads(latent, is_illegal), anchor.log())

    def terms(self, unrolled: Predictions, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the loss of the policy, and the squared errors of values and advantages."""
        network, behaviour, action = (
            self.network,
            inputs.policy[0],
            inputs.action[0, :, None].long(),
        )
        advantage, log_chance, chance_played = (
            each.gather(1, action)[:, 0]
            for each in (unrolled.advantages, unrolled.log_policy, behaviour)
        )
        surprise = inputs.reward[0] - unrolled.value
        with torch.no_grad():
            self.state["squared_error"].copy_(surprise.square().mean())
            unit = network.advantage_unit()
            kept = (1.0 - STEP * inputs.draws["schedule"][0]).clamp(min=0.0)
            scores = (kept * unrolled.log_magnet).add_(unrolled.advantages, alpha=STEP)
            log_target = scores.masked_fill_(behaviour == 0.0, ILLEGAL).log_softmax(1)
            ratio = (log_chance.exp() / chance_played).clamp(max=LARGEST_RATIO)
        residual = surprise.detach() / unit - advantage
        divergence = (log_target.exp() * (log_target - unrolled.log_policy)).sum(1)
        # The policy gradient of what the advantages miss, so that their errors do not bias the
        # policy. Only its gradient counts.
        correction = STEP * ratio * residual.detach() * (log_chance - log_chance.detach())
        losses = {
            "policy": divergence - correction,
            "value": ((surprise - unit * advantage.detach()) / network.return_std()).square(),
            "advantage": residual.square(),
        }
        weight, ones = inputs.weight / len(residual), torch.ones_like(residual)
        return {name: Part(each @ weight, each.detach(), ones) for name, each in losses.items()}

    def priorities(self, loss: Loss, inputs: Inputs) -> Tensor:
        """Returns the absolute errors `[B]` of the values."""
        error: Tensor = inputs.reward[0] - loss.unrolled.value
        return error.abs()

    def metrics(self, loss: Loss, inputs: Inputs) -> dict[str, Tensor]:
        """Returns the losses, the accuracy of the values, and the policy's entropy."""
        return {
            **{f"{name}_loss": part.each.mean() for name, part in loss.parts.items()},
            **value_metrics(loss.unrolled.value, inputs.reward[0]),
            "policy_entropy": torch.special.entr(loss.unrolled.log_policy.exp()).sum(1).mean(),
        }
