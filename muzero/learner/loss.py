"""The unrolled loss: MuZero's equation 1, plus the turn, auxiliary and chance losses.

Shapes: `B` batch size, `K` unroll steps, `A` policy outputs.
"""

from collections.abc import Callable, Mapping
from functools import partial, reduce
from operator import add
from typing import Any, NamedTuple, cast

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.config.learner import LearnerConfig
from muzero.learner.afterstates import unroll_afterstate
from muzero.learner.auxiliary import AuxiliaryLoss, AuxiliaryOutput, to_part
from muzero.learner.batch_loss import BatchLoss
from muzero.learner.board_losses import board_parts
from muzero.learner.chance_loss import chance_parts, following_observations
from muzero.learner.cross_entropy import Part, ScalarLoss, two_hot_cross_entropy
from muzero.learner.frame_losses import frame_parts
from muzero.learner.inputs import Inputs
from muzero.learner.latent_losses import Consistency, LatentPrediction
from muzero.learner.policy_loss import policy_loss
from muzero.learner.squared_error import squared_error, target_variance
from muzero.network.base import ChanceUnrolled, MuZeroNetwork, Unrolled
from muzero.network.chance.base import StochasticNetwork
from muzero.network.frames.board_model import BoardModel
from muzero.network.frames.frame_model import FrameModel

_BUILTIN = {"consistency": Consistency(), "latent": LatentPrediction()}
"""The stateless built-in auxiliary losses. Their weights are settings."""


def loss_weights(config: LearnerConfig) -> dict[str, float]:
    """Returns the weight of each built-in term. A term is logged as `<name>_loss`."""
    return {
        "policy": config.policy_loss_weight,
        "value": config.value_loss_weight,
        "reward": config.reward_loss_weight,
        "turn": config.turn_loss_weight,
        "consistency": config.consistency_loss_weight,
        "latent": config.latent_loss_weight,
        "contrastive": config.contrastive_loss_weight,
        "afterstate_value": config.afterstate_value_loss_weight,
        "chance": config.chance_loss_weight,
        "commitment": config.commitment_loss_weight,
        # These have exact labels and their own output layers, so they need no balancing.
        "afterstate_frame": 1.0,
        "next_frame": 1.0,
        "frame_legal": 1.0,
        "frame_end": 1.0,
    }


class Loss(NamedTuple):
    """The loss of a batch, with the intermediate results that the learner needs."""

    total: Tensor
    """The scalar to minimize."""
    parts: dict[str, Part]
    """The terms by name: the built-in ones in use, and the auxiliary losses."""
    unrolled: Unrolled
    """The network's outputs, detached."""
    metrics: dict[str, Tensor]
    """Scalars that auxiliary losses report."""
    policy: Tensor | None = None
    """`[B, A]` policy outputs at the root, with gradients."""


def step_weights(num_unroll_steps: int, device: torch.device, root_weight: float = 1.0) -> Tensor:
    """Returns the `[K+1, 1]` weights of the steps: `root_weight` at the root and 1/K after it."""
    weights = torch.full((num_unroll_steps + 1, 1), 1.0 / num_unroll_steps, device=device)
    weights[0].fill_(root_weight)
    return weights


def compute_loss(
    network: MuZeroNetwork,
    inputs: Inputs,
    weights: Mapping[str, float],
    extra_losses: Mapping[str, AuxiliaryLoss] | None = None,
    root_weight: float = 1.0,
    value_loss: str = "cross_entropy",
) -> Loss:
    """Unrolls the network and computes the loss of a batch.

    A sample's loss is the sum over its steps, times its importance weight. Masked entries add
    nothing, and the mean is over all samples regardless of their masks.

    Args:
        weights: The weights of the built-in terms, from `loss_weights`.
        extra_losses: Auxiliary losses to add to those that the network has registered.
        root_weight: Weight of the root step; each unrolled step has 1/K.
        value_loss: The value of `learner.value_loss`.
    """
    unrolled = _map_tensors(_unroll(network, inputs), lambda part: part.float())
    num_steps, batch_size = inputs.reward.shape
    per_step = step_weights(num_steps, inputs.weight.device, root_weight)
    scale = per_step * (inputs.weight / batch_size)
    edge_scale = scale[1:]
    policy = policy_loss(network, unrolled.policy_logits, inputs.policy, scale * inputs.policy_mask)
    scalar_loss: ScalarLoss = two_hot_cross_entropy
    if value_loss == "squared_error":
        variance = target_variance(inputs.value, inputs.value_mask, network.value_support)
        scalar_loss = partial(squared_error, variance=variance)
    value = scalar_loss(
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
    if unrolled.turn_logits is not None:
        turn = F.binary_cross_entropy_with_logits(
            unrolled.turn_logits, inputs.turn, reduction="none"
        )
        mask = inputs.turn_mask
        parts["turn"] = Part((edge_scale * mask * turn).sum(), turn.detach(), mask)
    auxiliary: dict[str, Any] = {
        name: loss
        for name, loss in _BUILTIN.items()
        if inputs.next_observation is not None and weights.get(name, 0.0) > 0.0
    }
    for name, loss in (*network.auxiliary_losses.items(), *(extra_losses or {}).items()):
        auxiliary[name], weights = loss, {**weights, name: cast(AuxiliaryLoss, loss).weight}
    metrics: dict[str, Tensor] = {}
    for name, loss in auxiliary.items():
        output = AuxiliaryOutput(*loss(network, unrolled, inputs))
        unweighted = isinstance(loss, BatchLoss)
        loss_scale = per_step.expand_as(scale) / batch_size if unweighted else scale
        parts[name] = to_part(name, output, loss_scale)
        metrics |= {f"{name}_{key}": x.detach() for key, x in (output.metrics or {}).items()}
    if unrolled.chance is not None:
        parts |= chance_parts(
            unrolled.chance, inputs, edge_scale, network.value_support, scalar_loss
        )
    if isinstance(network, FrameModel):
        parts |= frame_parts(network, unrolled, inputs, edge_scale)
    if isinstance(network, BoardModel):
        parts |= board_parts(network, unrolled, inputs, scale)
    return Loss(
        reduce(add, (weights[name] * part.total for name, part in parts.items())),
        parts,
        _map_tensors(unrolled, lambda part: part.detach()),
        metrics,
        unrolled.policy_logits[0],
    )


def _unroll(network: MuZeroNetwork, inputs: Inputs) -> Unrolled:
    if network.spec.shows_afterstates:
        return unroll_afterstate(network, inputs)
    if not isinstance(network, StochasticNetwork):
        return network.unroll(inputs.observation, inputs.action)
    following = following_observations(inputs)
    return network.unroll_codes(inputs.observation, inputs.action, following)


def _map_tensors(unrolled: Unrolled, change: Callable[[Tensor], Tensor]) -> Unrolled:
    """Returns `unrolled` with `change` applied to every tensor."""
    *parts, chance = unrolled
    if chance is not None:
        chance = ChanceUnrolled(*map(change, chance))
    return Unrolled(*(None if part is None else change(part) for part in parts), chance)  # type: ignore[arg-type,call-arg]
