"""Cross-entropies of heads with distributions. Letters: `...` positions, `S` atoms or actions."""

from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.accel.training.cross_entropy import FusedCrossEntropy, fuses_cross_entropy
from muzero.network.support import Support


class Part(NamedTuple):
    """A part of the loss, over the steps and samples of a batch."""

    total: Tensor
    """Scalar to minimise: the scaled sum."""
    each: Tensor
    """`[K+1, B]`, or `[K, B]` of edges, before masks and weights; without gradient, for metrics."""
    mask: Tensor
    """Of the same shape: what metrics are means over."""


def cross_entropy(logits: Tensor, target: Tensor, scale: Tensor) -> tuple[Tensor, Tensor]:
    """Logits and targets `[..., S]` in float32, and `[...]` -> the scaled sum of the cross-entropies, and these `[...]`.

    Gradients flow from the sum into the logits, and nowhere else.
    """
    if fuses_cross_entropy(logits):
        return FusedCrossEntropy.apply(logits, target, scale, None)
    losses = -(target * F.log_softmax(logits, -1)).sum(-1)
    return scaled_sum(losses, scale)


def two_hot_cross_entropy(
    logits: Tensor, scalar: Tensor, scale: Tensor, support: Support
) -> tuple[Tensor, Tensor]:
    """`cross_entropy` of logits `[..., S]` with the two-hot distributions of scalars `[...]`."""
    if fuses_cross_entropy(logits):
        return FusedCrossEntropy.apply(logits, scalar, scale, support)
    index, share = support.locate(scalar)
    log_probability = F.log_softmax(logits, -1)
    lower = log_probability.gather(-1, index.unsqueeze(-1)).squeeze(-1)
    upper = log_probability.gather(-1, index.unsqueeze(-1) + 1).squeeze(-1)
    return scaled_sum(-torch.lerp(lower, upper, share), scale)


def scaled_sum(losses: Tensor, scale: Tensor) -> tuple[Tensor, Tensor]:
    """Losses `[...]` and scales `[...]` -> the scaled sum, and the losses without gradient."""
    return torch.dot(losses.flatten(), scale.flatten()), losses.detach()
