"""`muzero.algorithms.action_values.policy_iteration` on arrays, with the gradients of its losses.

Shapes: `B` batch size, `E` ensemble size, `A` size of an encoded action.
"""

import math
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from mcts.base import BoolArray
from muzero.accel.training.kernels import Array
from muzero.algorithms.action_values.kernels.critics import (
    FusedContinuousCritic,
    FusedDiscreteCritic,
    barrier,
    mean,
    sigmoid,
)
from muzero.algorithms.action_values.kernels.network import FusedActionValues
from muzero.algorithms.action_values.policy_iteration import (
    ACTION_NOISE,
    ENTROPY_RATE,
    GREEDY_MARGIN,
    TARGET_ENTROPY,
)
from muzero.config.learner import LearnerConfig
from muzero.network.row_actions import LARGEST_MEAN, LOG_STD_SPAN, LOWEST_LOG_STD


class Improvement(NamedTuple):
    """The forward pass of a critic and its policy."""

    values: Array
    """`[E, B]` of the given actions."""
    policy_loss: float
    backward: Callable[[Array, float], list[Array]]
    """Maps the gradients of `values` and `policy_loss` to those of the critic's parameters."""


class QLearning:
    """For discrete and multi-discrete actions."""

    def __init__(self, critic: FusedDiscreteCritic, target: FusedDiscreteCritic) -> None:
        self._critic, self._target = critic, target
        self.parameters = critic.values.parameters

    def evaluate(
        self, latent: Array, legal: BoolArray | None, noise: Array, *, explores: bool
    ) -> tuple[Array, Array]:
        """Returns the values of the greedy actions, and those actions or, if `explores`, others."""
        value, advantage, legal_logits = self._target.mean_outputs(latent)
        excluded = barrier(legal_logits, legal)
        action = self._target.best(advantage + excluded)
        value = value + (advantage * action).sum(1)
        if explores:
            action = np.where(noise[0, :, :1] < 0.0, self._target.best(noise[1] + excluded), action)
        return value, action

    def is_greedy(self, latent: Array, action: Array, legal: BoolArray | None) -> BoolArray:
        """Returns whether each action's value is within `GREEDY_MARGIN` of the best, as `[B]`."""
        _, advantage, legal_logits = self._target.mean_outputs(latent)
        best = self._target.best(advantage + barrier(legal_logits, legal))
        gap: Array = (advantage * (best - action)).sum(1)
        return gap <= GREEDY_MARGIN

    def improve(
        self, latent: Array, action: Array, legal: Array | None, noise: Array
    ) -> Improvement:
        """The only loss of the policy is that of predicting the legal actions."""
        assert legal is not None
        critic, size = self._critic, self._critic.action_size
        done = critic.values.forward(latent)
        value, advantage, logits = critic.split(done.outputs)
        logits = np.ascontiguousarray(logits[:, : len(legal)])

        def backward(of_values: Array, of_loss: float) -> list[Array]:
            gradient = np.zeros_like(done.outputs)
            gradient[..., 0] = of_values
            gradient[..., 1 : 1 + size] = of_values[..., None] * (action - mean(action, 1)[:, None])
            gradient[:, : len(legal), 1 + size :] = (sigmoid(logits) - legal) * (
                of_loss / logits.size
            )
            return critic.values.gradients(done, gradient)

        loss = float(mean(cross_entropy(logits, legal)))
        return Improvement(value + (advantage * action).sum(-1), loss, backward)


def cross_entropy(logits: Array, target: Array) -> Array:
    """Returns the binary cross-entropy of each entry."""
    loss: Array = np.maximum(logits, 0.0) - logits * target + np.log1p(np.exp(-np.abs(logits)))
    return loss


class ActorCritic:
    """For continuous actions."""

    def __init__(
        self, critic: FusedContinuousCritic, target: FusedContinuousCritic, *, is_clipped: bool
    ) -> None:
        self._is_clipped = is_clipped
        self._critic, self._target = critic, target
        self.parameters = critic.values.parameters + critic.actor.parameters

    def evaluate(
        self, latent: Array, legal: BoolArray | None, noise: Array, *, explores: bool
    ) -> tuple[Array, Array]:
        """Returns the value of a sampled action, and that action; noisy if `explores`."""
        center, log_std = self._critic.read_policy(self._critic.actor(latent))
        action = np.tanh(center + np.exp(log_std) * noise[0])
        values = self._target.action_values(latent, action)
        value = values.min(0) if self._is_clipped else mean(values, 0)
        if explores:
            action = np.minimum(np.maximum(action + ACTION_NOISE * noise[1], -1.0), 1.0)
        return value, action

    def improve(
        self, latent: Array, action: Array, legal: Array | None, noise: Array
    ) -> Improvement:
        """Improves the policy at every other state, and adjusts the entropy weight."""
        critic, states = self._critic, latent[::2]
        acted = critic.actor.forward(states)
        center, log_std = critic.read_policy(acted.outputs)
        deviation = np.exp(log_std) * noise[::2]
        sampled = np.tanh(center + deviation)
        probed = critic.values.forward(np.concatenate([states, sampled], 1))
        slope = critic.values.input_gradient(probed, np.ones_like(probed.outputs), latent.shape[1])
        direction = slope / (math.sqrt(mean(slope * slope)) + 1e-8)
        square = sampled * sampled
        density = (1.0 + 1e-6) - square
        entropy = float(mean(log_std + np.log(density)))
        weight = float(np.exp(critic.log_entropy_weight))
        lacking = TARGET_ENTROPY - 0.5 * math.log(2.0 * math.pi * math.e) - entropy
        critic.log_entropy_weight += ENTROPY_RATE * min(max(lacking, -1.0), 1.0)
        done = critic.values.forward(np.concatenate([latent, action], 1))

        def backward(of_values: Array, of_loss: float) -> list[Array]:
            of_center = ((2.0 * weight) * sampled / density - direction) * (1.0 - square)
            fraction = (log_std - LOWEST_LOG_STD) / LOG_STD_SPAN
            of_outputs = (
                of_center * (1.0 - np.square(center / LARGEST_MEAN)),
                (of_center * deviation - weight) * (LOG_STD_SPAN * fraction * (1.0 - fraction)),
            )
            gradient = np.concatenate(of_outputs, 1, dtype=np.float32)[None]
            gradient *= of_loss / len(states)
            of_critics = critic.values.gradients(done, of_values.reshape(done.outputs.shape))
            return of_critics + critic.actor.gradients(acted, gradient)

        loss = -critic.action_size * (weight * entropy + float(mean(sampled * direction)))
        return Improvement(done.outputs[..., 0], loss, backward)


def make_policy_iteration(
    network: FusedActionValues, target: FusedActionValues, config: LearnerConfig
) -> QLearning | ActorCritic:
    """Returns the method for a network's type of action."""
    own, delayed = network.critic, target.critic
    if isinstance(own, FusedDiscreteCritic) and isinstance(delayed, FusedDiscreteCritic):
        return QLearning(own, delayed)
    assert isinstance(own, FusedContinuousCritic) and isinstance(delayed, FusedContinuousCritic)
    return ActorCritic(own, delayed, is_clipped=config.clipped_double_q is not False)
