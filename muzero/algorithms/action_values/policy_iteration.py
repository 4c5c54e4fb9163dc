"""The parts of action-value learning that depend on the type of action.

Values are standardized, and actions are encoded as by `Critic.encode`.

Shapes: `B` batch size, `E` ensemble size, `L` latent size, `A` size of an encoded action.
"""

import math
from typing import NamedTuple, Protocol

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.algorithms.action_values.critics import (
    ContinuousCritic,
    Critic,
    DiscreteCritic,
    barrier,
)
from muzero.config.learner import LearnerConfig

ACTION_NOISE = 0.3
"""Standard deviation of the noise on imagined continuous actions."""
TARGET_ENTROPY = -1.0
"""Per dimension of a continuous action, as in SAC."""
ENTROPY_RATE = 0.003
GREEDY_MARGIN = 0.1
"""In standard deviations of the returns. Without it, noise would stop a return at every tie."""


class Evaluation(NamedTuple):
    """The policy's actions at some states, and their values under the target network."""

    value: Tensor
    """`[B]`."""
    action: Tensor
    """`[B, A]` the policy's action, or a random deviation from it."""


class PolicyIteration(Protocol):
    """Policy evaluation and improvement. `noise` `[2, B, A]` is standard normal."""

    def evaluate(self, latent: Tensor, legal: Tensor | None, noise: Tensor) -> Evaluation:
        """Returns the values that returns bootstrap from, and the actions to imagine next.

        Args:
            legal: `[B, A]` masks, all False for a predicted state; None if there are none.
        """

    def improve(
        self, latent: Tensor, action: Tensor, legal: Tensor | None, noise: Tensor
    ) -> tuple[Tensor, Tensor]:
        """Returns the values `[E, B]` of `action`, and policy losses for some of the states.

        Args:
            legal: `[n, A]` masks of the first `n` states, which are real; None if continuous.
        """


class QLearning:
    """Q-learning with the mean of the ensemble, which reduces the bias of the maximum."""

    def __init__(self, critic: DiscreteCritic, target: DiscreteCritic) -> None:
        self._critic, self._target = critic, target

    def evaluate(self, latent: Tensor, legal: Tensor | None, noise: Tensor) -> Evaluation:
        """Returns the values of the greedy actions, and actions of which half are random."""
        value, advantage, legal_logits = self._target.mean_outputs(latent)
        excluded = barrier(legal_logits, legal)
        best = self._target.best(advantage + excluded)
        value = value + (advantage * best).sum(-1)
        is_random = noise[0, :, :1] < 0.0
        return Evaluation(
            value, torch.where(is_random, self._target.best(noise[1] + excluded), best)
        )

    def is_greedy(self, latent: Tensor, action: Tensor, legal: Tensor | None) -> Tensor:
        """Returns whether each action's value is within `GREEDY_MARGIN` of the best, as `[B]`."""
        _, advantage, legal_logits = self._target.mean_outputs(latent)
        best = self._target.best(advantage + barrier(legal_logits, legal))
        return (advantage * (best - action)).sum(1) <= GREEDY_MARGIN

    def improve(
        self, latent: Tensor, action: Tensor, legal: Tensor | None, noise: Tensor
    ) -> tuple[Tensor, Tensor]:
        """The policy is greedy, so its only loss is that of predicting the legal actions."""
        assert legal is not None
        value, advantage, logits = self._critic.outputs(latent)
        logits = logits[:, : len(legal)].float()
        loss = F.binary_cross_entropy_with_logits(logits, legal.expand_as(logits), reduction="none")
        return value + (advantage * action).sum(-1), loss.mean((0, 2))


class ActorCritic:
    """Double Q-learning, with a policy that follows the critics' action gradient (SAC).

    The gradient is normalized, so the entropy weight does not depend on the scale of the values.
    Entropy is not part of the returns.
    """

    def __init__(
        self, critic: ContinuousCritic, target: ContinuousCritic, *, is_clipped: bool
    ) -> None:
        self._is_clipped = is_clipped
        self._critic, self._target = critic, target

    def evaluate(self, latent: Tensor, legal: Tensor | None, noise: Tensor) -> Evaluation:
        """Returns the value of a sampled action, and that action with added noise."""
        mean, log_std = self._critic.policy(latent).chunk(2, 1)
        action = torch.addcmul(mean, log_std.exp(), noise[0]).tanh()
        values = self._target.action_values(latent, action)
        value = values.amin(0) if self._is_clipped else values.mean(0)
        return Evaluation(value, action.add(noise[1], alpha=ACTION_NOISE).clamp(-1.0, 1.0))

    def improve(
        self, latent: Tensor, action: Tensor, legal: Tensor | None, noise: Tensor
    ) -> tuple[Tensor, Tensor]:
        """Improves the policy at every other state: it needs fewer samples than the critics."""
        critic, states, noise = self._critic, latent.detach()[::2], noise[0, ::2]
        mean, log_std = critic.policy(states).float().chunk(2, 1)
        sampled = torch.addcmul(mean, log_std.exp(), noise).tanh()
        probe = sampled.detach().requires_grad_()
        (slope,) = torch.autograd.grad(
            critic.action_values(states, probe, frozen=True).sum(), probe
        )
        direction = slope / (slope.square().mean().sqrt() + 1e-8)
        # Up to the entropy of the standard normal distribution.
        entropy = log_std + (1.0 + 1e-6 - sampled.square()).log()
        with torch.no_grad():
            weight = critic.log_entropy_weight.exp()
            lacking = (TARGET_ENTROPY - 0.5 * math.log(2.0 * math.pi * math.e)) - entropy.mean()
            critic.log_entropy_weight.add_(lacking.clamp(-1.0, 1.0), alpha=ENTROPY_RATE)
        loss = -(weight * entropy + sampled * direction).sum(1)
        return critic.action_values(latent, action), loss


def make_policy_iteration(critic: Critic, target: Critic, config: LearnerConfig) -> PolicyIteration:
    """Returns the method for a critic and its counterpart in the target network."""
    if isinstance(critic, DiscreteCritic) and isinstance(target, DiscreteCritic):
        return QLearning(critic, target)
    assert isinstance(critic, ContinuousCritic) and isinstance(target, ContinuousCritic)
    return ActorCritic(critic, target, is_clipped=config.clipped_double_q is not False)
