"""Squared-error loss of the value heads (`learner.value_loss=squared_error`).

Cross-entropy has a gradient of similar size for every sample whose target is not in the predicted
atom, however close it is. The squared error lets the few large errors dominate, such as those of
rare rewards and fatal moves, and spends no capacity on the shape of the distribution.

Shapes: `S` atoms.
"""

import torch
from torch import Tensor

from muzero.learner.losses.cross_entropy import scaled_sum
from muzero.network.support import Support


def target_variance(value: Tensor, mask: Tensor, support: Support) -> Tensor:
    """Returns the variance of the value targets in the support's units, plus one squared atom."""
    position, count = support.to_atoms(value), mask.sum().clamp(min=1.0)
    deviation = position - (position * mask).sum() / count
    return ((deviation.square() * mask).sum() / count + 1.0) * support.atom_width**2


def squared_error(
    logits: Tensor, scalar: Tensor, scale: Tensor, support: Support, *, variance: Tensor
) -> tuple[Tensor, Tensor]:
    """Like `two_hot_cross_entropy`, for the squared error of the distribution's mean.

    Args:
        variance: Divides the errors, so that the loss does not depend on the scale of the rewards.
    """
    atoms = torch.arange(-support.half, support.half + 1, dtype=logits.dtype, device=logits.device)
    target = support.to_atoms(scalar).clamp(-support.half, support.half)
    error = ((logits.softmax(-1) * atoms).sum(-1) - target) * support.atom_width
    return scaled_sum(error.square() / variance, scale)
