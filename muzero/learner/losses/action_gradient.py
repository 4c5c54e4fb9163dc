"""Policy improvement along the gradient of the model's Q-value, for continuous actions.

A search compares a few sampled actions, which says little about the best direction in a
high-dimensional action space. The learned model is differentiable and gives that direction in one
backward pass, as in stochastic value gradients (Heess et al., 2015).

Shapes: `B` samples, `K` unroll steps, `D` action dimensions.
"""

import torch
from torch import Tensor

from muzero.learner.auxiliary import AuxiliaryOutput
from muzero.learner.context import TARGET_NETWORK, Context
from muzero.learner.inputs import Inputs
from muzero.learner.losses.optional import OptionalLoss
from muzero.network.base import MuZeroNetwork, Unrolled
from muzero.network.row_actions import entropy


class ActionGradient(OptionalLoss):
    """Moves the policy at the roots toward actions with higher Q-values.

    Raises:
        ValueError: If the actions are not continuous.
    """

    requires = frozenset({TARGET_NETWORK})

    def __init__(self, weight: float, context: Context) -> None:
        super().__init__(weight, context)
        if not context.network.spec.actions.num_coordinates:
            raise ValueError(
                f"learner.action_gradient_weight={weight:g} needs continuous actions; set "
                "learner.action_gradient_weight=0"
            )
        # torch.compile cannot trace the backward pass inside it.
        is_compiled = context.config.compile
        self._gain = torch.compiler.disable(action_gain) if is_compiled else action_gain

    def draw(self, inputs: Inputs, rng: torch.Generator) -> dict[str, Tensor]:
        """Samples the noise `[B, D]` of the actions."""
        shape = len(inputs.weight), self.context.network.spec.actions.num_coordinates
        return {"action": torch.randn(shape, generator=rng)}

    def forward(
        self, network: MuZeroNetwork, unrolled: Unrolled, inputs: Inputs
    ) -> AuxiliaryOutput:
        """Returns the `[K+1, B]` negative gains, masked to the roots. Runs in float32."""
        assert self.context.target is not None
        with torch.autocast(inputs.weight.device.type, enabled=False):
            gain = self._gain(
                unrolled.policy_logits[0],
                self.context.target,
                inputs.observation,
                discount=self.context.discount,
                noise=inputs.draws["action"],
            )
        mask = torch.zeros_like(inputs.value_mask)
        mask[0].fill_(1.0)
        return AuxiliaryOutput(-gain.expand_as(mask), mask)

    def weighted_sum(self, loss: Tensor, mask: Tensor, inputs: Inputs, scale: Tensor) -> Tensor:
        """Applies the importance weights, but not `learner.root_loss_weight`."""
        return (inputs.weight * loss[0]).mean()


def action_gain(
    policy: Tensor, target: MuZeroNetwork, observation: Tensor, *, discount: float, noise: Tensor
) -> Tensor:
    """Returns gains `[B]` whose gradient moves sampled actions toward higher Q-values.

    The gradient of Q is divided by its root mean square over the batch, so that the balance with
    `network.entropy_bonus` does not depend on the scale of the rewards.

    Args:
        policy: `[B, 2 * D]` means and log standard deviations at the roots, with gradients.
        target: The target network, which supplies Q and is not trained.
        noise: `[B, D]` standard normal noise for the actions.
    """
    mean, log_std = policy.chunk(2, -1)
    action = torch.tanh(mean + log_std.exp() * noise)
    probe = action.detach().requires_grad_()
    qvalue = target.action_value(target.represent(observation), probe, discount)
    (slope,) = torch.autograd.grad(qvalue.sum(), probe)
    direction = slope / (slope.square().mean().sqrt() + 1e-8)
    return (action * direction).sum(-1) + target.entropy_bonus * entropy(
        target.spec.actions, policy
    )
