"""The chance loss of Stochastic MuZero (Antonoglou et al., ICLR 2022, section 4).

With afterstate value Q, chance distribution sigma, code c and encoder output e, step k adds:

    l_v(z_{t+k}, Q^k) + CE(c_{t+k+1}, sigma^k) + beta * ||c_{t+k+1} - e_{t+k+1}||^2

Shapes: `B` batch size, `K` unroll steps, `*O` observation shape.
"""

import torch
from torch import Tensor

from muzero.learner.cross_entropy import Part, ScalarLoss, cross_entropy, two_hot_cross_entropy
from muzero.learner.inputs import Inputs
from muzero.network.base import ChanceUnrolled
from muzero.network.support import Support


def following_observations(inputs: Inputs) -> Tensor:
    """Returns the floating-point observations `[K, B, *O]` of steps 1 to K, zero after an end.

    Raises:
        ValueError: If the batch has no next observations.
    """
    if inputs.next_observation is None:
        raise ValueError(
            "the network has chance codes or predicts frames, so it needs the observations of the "
            "unrolled steps: build the replay buffer with with_next_observation=True"
        )
    mask = inputs.observation_mask
    following = inputs.next_observation.to(mask.dtype).unflatten(0, mask.shape)
    return following * mask.reshape(*mask.shape, *[1] * (following.dim() - 2))


def edge_mask(inputs: Inputs) -> Tensor:
    """Returns a `[K, B]` mask of the real transitions, before any termination or truncation."""
    is_position = torch.cat(
        (torch.ones_like(inputs.observation_mask[:1]), inputs.observation_mask[:-1])
    )
    return is_position * inputs.reward_mask


def chance_parts(
    unrolled: ChanceUnrolled,
    inputs: Inputs,
    scale: Tensor,
    value_support: Support,
    scalar_loss: ScalarLoss = two_hot_cross_entropy,
) -> dict[str, Part]:
    """Returns the afterstate value, chance and commitment losses, weighted by `scale` `[K, B]`.

    An afterstate's value is a Q-value. Its target is the value target of the state before the
    action, where the same player was to move. sigma is trained on the observed code without sending
    a gradient to it, and the commitment loss moves the embedding, not the code. Like value and
    reward, Q and sigma are also trained past the end of a game, because searches continue there.
    """
    mask, value_mask = edge_mask(inputs), inputs.value_mask[:-1]
    known = scale * inputs.reward_mask
    value = scalar_loss(
        unrolled.afterstate_value_logits, inputs.value[:-1], known * value_mask, value_support
    )
    commitment = (unrolled.code - unrolled.embedding).square().sum(-1)
    return {
        "afterstate_value": Part(*value, mask * value_mask),
        "chance": Part(*cross_entropy(unrolled.chance_logits, unrolled.code, known), mask),
        "commitment": Part((scale * mask * commitment).sum(), commitment.detach(), mask),
    }
