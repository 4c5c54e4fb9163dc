"""Cross-entropy losses of the policy, value and reward heads, and the reduction of loss terms.

Shapes: `B` batch size, `K` unroll steps, `S` atoms or actions.
"""

from collections.abc import Callable
from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.accel.training.cross_entropy import FusedCrossEntropy, fuses_cross_entropy
from muzero.learner.inputs import Inputs
from muzero.network.support import Support

ScalarLoss = Callable[[Tensor, Tensor, Tensor, Support], tuple[Tensor, Tensor]]
"""A loss with the signature of `two_hot_cross_entropy`."""


class Part(NamedTuple):
    """One term of the loss, over the steps and samples of a batch."""

    total: Tensor
    """The weighted sum to minimize, a scalar."""
    each: Tensor
    """Detached losses before weights and masks: `[K+1, B]`, or `[K, B]` for transitions."""
    mask: Tensor
    """The entries of `each` that metrics average over."""


def cross_entropy(logits: Tensor, target: Tensor, scale: Tensor) -> tuple[Tensor, Tensor]:
    """Computes the cross-entropies of float32 logits and target distributions `[..., S]`.

    Returns:
        Their sum weighted by `scale` `[...]`, which has a gradient with respect to the logits, and
            the detached cross-entropies `[...]`.
    """
    if fuses_cross_entropy(logits):
        return FusedCrossEntropy.apply(logits, target, scale, None)
    losses = -(target * F.log_softmax(logits, -1)).sum(-1)
    return scaled_sum(losses, scale)


def two_hot_cross_entropy(
    logits: Tensor, scalar: Tensor, scale: Tensor, support: Support
) -> tuple[Tensor, Tensor]:
    """Like `cross_entropy`, with the two-hot encodings of scalars `[...]` as targets."""
    if fuses_cross_entropy(logits):
        return FusedCrossEntropy.apply(logits, scalar, scale, support)
    index, upper_weight = support.locate(scalar)
    log_probability = F.log_softmax(logits, -1)
    lower = log_probability.gather(-1, index.unsqueeze(-1)).squeeze(-1)
    upper = log_probability.gather(-1, index.unsqueeze(-1) + 1).squeeze(-1)
    return scaled_sum(-torch.lerp(lower, upper, upper_weight), scale)


def scaled_sum(losses: Tensor, scale: Tensor) -> tuple[Tensor, Tensor]:
    """Returns the sum of `losses` weighted by `scale`, and the detached losses."""
    return torch.dot(losses.flatten(), scale.flatten()), losses.detach()


def step_weights(inputs: Inputs, root_weight: float) -> Tensor:
    """Returns the `[K+1, 1]` weights of the steps: `root_weight` at the root and 1/K after it."""
    num_steps = len(inputs.reward)
    weights = torch.full((num_steps + 1, 1), 1.0 / num_steps, device=inputs.weight.device)
    weights[0].fill_(root_weight)
    return weights


def masked_mean(values: Tensor, mask: Tensor) -> Tensor:
    """Returns the mean of the `values` whose mask is 1, or 0 if there are none."""
    return (values * mask).sum() / mask.sum().clamp(min=1.0)
