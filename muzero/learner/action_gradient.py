"""Policy improvement along the gradient of the model's Q-value, for continuous actions.

A search compares a few sampled actions, which says little about the best direction in a
high-dimensional action space. The learned model is differentiable and gives that direction in one
backward pass, as in stochastic value gradients (Heess et al., 2015).

Shapes: `B` samples, `D` action dimensions.
"""

import torch
from torch import Tensor

from muzero.learner.inputs import Inputs
from muzero.network.base import MuZeroNetwork
from muzero.network.row_actions import entropy


def action_gradient_loss(
    policy: Tensor, target: MuZeroNetwork, inputs: Inputs, *, discount: float, noise: Tensor
) -> Tensor:
    """Returns a loss whose gradient moves sampled actions toward higher Q-values.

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
    qvalue = target.action_value(target.represent(inputs.observation), probe, discount)
    (slope,) = torch.autograd.grad(qvalue.sum(), probe)
    direction = slope / (slope.square().mean().sqrt() + 1e-8)
    gain = (action * direction).sum(-1)
    gain = gain + target.entropy_bonus * entropy(target.spec.actions, policy)
    return -(inputs.weight * gain).mean()
