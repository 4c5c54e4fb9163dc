"""A learner step in plain PyTorch, as the baseline of `bench_learner.py --against torch`.

It trains the same network in float32 with autograd, `clip_grad_norm_` and `Adam`, and without the
fused kernels.
"""

from copy import deepcopy

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.config.learner import LearnerConfig
from muzero.network.base import MuZeroNetwork
from muzero.network.chance import StochasticNetwork
from muzero.network.step_norm import shared_statistics
from muzero.replay.batch import Batch


class PlainLearner:
    """Trains a copy of a network."""

    def __init__(self, network: MuZeroNetwork, config: LearnerConfig) -> None:
        self.network = deepcopy(network).to(memory_format=torch.contiguous_format).train()
        self._config = config
        self._optimizer = torch.optim.Adam(
            self.network.parameters(), config.learning_rate, weight_decay=config.weight_decay
        )

    def step(self, batch: Batch) -> float:
        """Trains on a batch and returns the loss."""
        with shared_statistics(self.network, len(batch.weight)):
            loss = self.loss(batch)
        self._optimizer.zero_grad()
        loss.backward()
        torch.nn.utils.clip_grad_norm_(
            self.network.parameters(), self._config.max_gradient_norm or float("inf")
        )
        self._optimizer.step()
        return loss.item()

    def loss(self, batch: Batch) -> Tensor:
        """Computes the policy, value, reward and chance losses with the learner's weights."""
        config, network = self._config, self.network
        action, reward, value, policy = (
            torch.from_numpy(np.ascontiguousarray(array.swapaxes(0, 1)))
            for array in (batch.action, batch.reward, batch.value, batch.policy)
        )
        reward_mask, value_mask, policy_mask = (
            torch.from_numpy(mask).mT
            for mask in (batch.reward_mask, batch.value_mask, batch.policy_mask)
        )
        observation = torch.from_numpy(batch.observation)
        if isinstance(network, StochasticNetwork):
            is_seen = torch.from_numpy(batch.observation_mask).mT.float()
            following = torch.from_numpy(batch.next_observation).transpose(0, 1)
            following = following * is_seen.view(*is_seen.shape, *[1] * (following.dim() - 2))
            unrolled = network.unroll_codes(observation, action, following)
        else:
            unrolled = network.unroll(observation, action)
        scale = torch.full((len(value), 1), 1.0 / len(action))
        scale[0] = 1.0
        scale = scale * torch.from_numpy(batch.weight)

        def weighted(logits: Tensor, target: Tensor, scale: Tensor) -> Tensor:
            losses = F.cross_entropy(logits.flatten(0, 1), target.flatten(0, 1), reduction="none")
            return (losses * scale.flatten()).sum() / scale.shape[1]

        value, reward = network.value_support.two_hot(value), network.reward_support.two_hot(reward)
        edges = scale[1:] * reward_mask
        loss = (
            config.policy_loss_weight
            * weighted(unrolled.policy_logits, policy, scale * policy_mask)
            + config.value_loss_weight * weighted(unrolled.value_logits, value, scale * value_mask)
            + config.reward_loss_weight * weighted(unrolled.reward_logits, reward, edges)
        )
        if unrolled.chance is None:
            return loss
        chance_logits, value_logits, embedding, code = unrolled.chance
        moved = edges * torch.cat((torch.ones_like(is_seen[:1]), is_seen[:-1]))
        commitment = (moved * (code - embedding).square().sum(-1)).sum(0).mean()
        return (
            loss
            + config.afterstate_value_loss_weight
            * weighted(value_logits, value[:-1], edges * value_mask[:-1])
            + config.chance_loss_weight * weighted(chance_logits, code, edges)
            + config.commitment_loss_weight * commitment
        )
