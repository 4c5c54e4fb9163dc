"""The unrolled loss (MuZero, equation 1; EfficientZero's consistency; Stochastic MuZero's chance loss).

Letters: `B` samples, `K` unrolled steps, `A` actions, `S` atoms, `P` width of the projection, `M` chance codes.
"""

from collections.abc import Callable, Mapping
from functools import reduce
from operator import add
from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.config.learner import LearnerConfig
from muzero.learner.chance_loss import chance_parts, following_observations
from muzero.learner.cross_entropy import Part, two_hot_cross_entropy
from muzero.learner.inputs import Inputs
from muzero.learner.policy_loss import policy_loss
from muzero.network.auxiliary import negative_cosine
from muzero.network.base import ChanceUnrolled, MuZeroNetwork, Unrolled
from muzero.network.stochastic import StochasticNetwork


def loss_weights(config: LearnerConfig) -> dict[str, float]:
    """All parts that a loss may be made of, with their weights; the metric of a part is `<part>_loss`."""
    return {
        "policy": config.policy_loss_weight,
        "value": config.value_loss_weight,
        "reward": config.reward_loss_weight,
        "turn": config.turn_loss_weight,
        "consistency": config.consistency_loss_weight,
        "latent": config.latent_loss_weight,
        "afterstate_value": config.afterstate_value_loss_weight,
        "chance": config.chance_loss_weight,
        "commitment": config.commitment_loss_weight,
    }


class Loss(NamedTuple):
    """The loss, and what metrics and losses beside it need."""

    total: Tensor
    """Scalar to minimise."""
    parts: dict[str, Part]
    """Some of those that `loss_weights` names."""
    unrolled: Unrolled
    """Detached."""
    latent: Tensor
    """`[B, *L]` of the root, with its gradient: for losses that stand beside this one."""
    consistency_spread: Tensor | None
    """Scalar; see `spread`."""
    policy: Tensor | None = None
    """`[B, A]` the policy at the root, with its gradient."""


def step_weights(num_unroll_steps: int, device: torch.device) -> Tensor:
    """`[K+1, 1]`: 1 at the root, 1/K at each unrolled step."""
    weights = torch.full((num_unroll_steps + 1, 1), 1.0 / num_unroll_steps, device=device)
    weights[0] = 1.0
    return weights


def compute_loss(network: MuZeroNetwork, inputs: Inputs, weights: Mapping[str, float]) -> Loss:
    """The loss of a batch: mean over samples of importance weight times the sample's unrolled sum.

    Masked entries add nothing; the mean is over all samples, whatever is masked in them.
    """
    unrolled = _each(_unroll(network, inputs), lambda part: part.float())
    num_steps, batch_size = inputs.reward.shape
    scale = step_weights(num_steps, inputs.weight.device) * (inputs.weight / batch_size)
    edge_scale = scale[1:]
    policy = policy_loss(network, unrolled.policy_logits, inputs.policy, scale * inputs.policy_mask)
    value = two_hot_cross_entropy(
        unrolled.value_logits, inputs.value, scale * inputs.value_mask, network.value_support
    )
    reward = two_hot_cross_entropy(
        unrolled.reward_logits,
        inputs.reward,
        edge_scale * inputs.reward_mask,
        network.reward_support,
    )
    parts = {
        "policy": Part(*policy, inputs.policy_mask),
        "value": Part(*value, inputs.value_mask),
        "reward": Part(*reward, inputs.reward_mask),
    }
    consistency_spread = None
    if unrolled.turn_logits is not None:
        turn = F.binary_cross_entropy_with_logits(
            unrolled.turn_logits, inputs.turn, reduction="none"
        )
        mask = inputs.turn_mask
        parts["turn"] = Part((edge_scale * mask * turn).sum(), turn.detach(), mask)
    if inputs.next_observation is not None and weights["consistency"] > 0.0:
        cosines, target = _consistency(network, unrolled.latents, inputs.next_observation)
        mask = inputs.observation_mask
        consistency_spread = spread(target, mask.flatten())
        parts["consistency"] = Part((edge_scale * mask * cosines).sum(), cosines.detach(), mask)
    if inputs.next_observation is not None and weights.get("latent", 0.0) > 0.0:
        errors = _latent_errors(network, unrolled.latents, inputs.next_observation)
        mask = inputs.observation_mask
        parts["latent"] = Part((edge_scale * mask * errors).sum(), errors.detach(), mask)
    if unrolled.chance is not None:
        parts |= chance_parts(unrolled.chance, inputs, edge_scale, network.value_support)
    return Loss(
        reduce(add, (weights[name] * part.total for name, part in parts.items())),
        parts,
        _each(unrolled, lambda part: part.detach()),
        unrolled.latents[0],
        consistency_spread,
        unrolled.policy_logits[0],
    )


def _unroll(network: MuZeroNetwork, inputs: Inputs) -> Unrolled:
    if not isinstance(network, StochasticNetwork):
        return network.unroll(inputs.observation, inputs.action)
    following = following_observations(inputs)
    return network.unroll_codes(inputs.observation, inputs.action, following)


def _each(unrolled: Unrolled, change: Callable[[Tensor], Tensor]) -> Unrolled:
    """The answer with every tensor changed."""
    *parts, chance = unrolled
    if chance is not None:
        chance = ChanceUnrolled(*map(change, chance))
    return Unrolled(*(None if part is None else change(part) for part in parts), chance)  # type: ignore[arg-type,call-arg]


def _consistency(
    network: MuZeroNetwork, latents: Tensor, next_observation: Tensor
) -> tuple[Tensor, Tensor]:
    """`[K, B]` negative cosines between unrolled latents and those of the observations that really came; those `[K * B, P]`."""
    with torch.no_grad():
        target = network.project(network.represent(next_observation), with_predictor=False)
    prediction = network.project(latents[1:].flatten(0, 1), with_predictor=True)
    steps = (latents.shape[0] - 1, latents.shape[1])
    return negative_cosine(prediction, target).unflatten(0, steps), target


def _latent_errors(network: MuZeroNetwork, latents: Tensor, next_observation: Tensor) -> Tensor:
    """Returns the `[K, B]` squared errors of unrolled latent states against the real encodings.

    Errors are divided by the variance of the encodings over the batch, so that 1 is the error of
    predicting their mean, whatever the scale of the latent state.
    """
    with torch.no_grad():
        target = network.represent(next_observation).float().flatten(1)
        variance = (target - target.mean(0)).square().mean() + 1e-6
    errors = (latents[1:].flatten(0, 1).flatten(1) - target).square().mean(1) / variance
    return errors.unflatten(0, (latents.shape[0] - 1, latents.shape[1]))


def spread(projections: Tensor, mask: Tensor) -> Tensor:
    """How far the directions of projections `[N, P]` differ: 1 if they point anywhere, 0 if they are one (SimSiam, section 4.1).

    Args:
        mask: `[N]`, 0 for those that do not count.
    """
    directions = F.normalize(projections.float(), dim=-1)
    share = (mask / mask.sum().clamp(min=1.0)).unsqueeze(-1)
    mean = (share * directions).sum(0)
    deviation = (share * (directions - mean).square()).sum(0).sqrt()
    return deviation.mean() * directions.shape[-1] ** 0.5
