"""Ensembles of action values with their policies, one for each type of action.

Values are standardized: `ActionValueNetwork` holds their mean and scale.

Shapes: `B` batch size, `E` ensemble size, `L` latent size, `A` policy outputs, `D` action
dimensions.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from itertools import accumulate

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.algorithms.action_values.ensemble import EnsembleMLP
from muzero.envs.actions import ActionSpec
from muzero.network.popart import ValueOutputs
from muzero.network.row_actions import read_policy

ENSEMBLE_SIZE = 2
TEMPERATURE = 0.02
"""Temperature of a discrete policy, in standard deviations of the values."""
ILLEGAL_PENALTY = 10.0
"""Value that an action loses per unit by which its logit of being legal is below 0."""
_INITIAL_LEGAL_LOGIT = 3.0


class Critic(nn.Module, ABC):
    """Action values and a policy, as functions of latent states."""

    values: EnsembleMLP
    action_size: int
    """Size of an encoded action."""
    num_values: int
    """Number of leading outputs of `values` that are in units of value. The first is absolute."""

    @abstractmethod
    def encode(self, action: Tensor, like: Tensor) -> Tensor:
        """Returns `[B, action_size]` for actions `[B]` or `[B, D]`, in the dtype of `like`."""

    @abstractmethod
    def action_values(self, latent: Tensor, encoded: Tensor) -> Tensor:
        """Returns the values `[E, B]` of encoded actions."""

    @abstractmethod
    def predict(self, latent: Tensor, legal: Tensor | None = None) -> tuple[Tensor, Tensor]:
        """Returns the policy's parameters `[B, A]`, and the value `[B]` of its best action.

        Args:
            legal: `[B, A]` masks of real states, as for `barrier`. The caller then also has to mask
                the policy, which otherwise avoids the actions that appear illegal.
        """

    def value_outputs(self) -> ValueOutputs:
        """Returns the parameters that PopArt rescales."""
        *_, weight, bias = self.values.layers()
        scaled = [weight[..., : self.num_values], bias[..., : self.num_values]]
        return ValueOutputs(scaled, shifted=[bias[..., :1]])


class DiscreteCritic(Critic):
    """Dueling Q-networks whose softmax is the policy, for discrete and multi-discrete actions.

    The value of a multi-discrete action is the state's value plus an advantage for each choice.
    The networks also predict which actions are legal, because the values of the others are never
    trained, and a predicted state has no mask.
    """

    offsets: Tensor

    def __init__(
        self, latent_size: int, hidden_sizes: Sequence[int], actions: ActionSpec, num_actions: int
    ) -> None:
        super().__init__()
        self.choices = actions.choices or (num_actions,)
        self.action_size, self.num_values = num_actions, 1 + num_actions
        self.values = EnsembleMLP(ENSEMBLE_SIZE, [latent_size, *hidden_sizes, 1 + 2 * num_actions])
        self.values.zero_output()
        nn.init.constant_(self.values.layers()[-1][..., self.num_values :], _INITIAL_LEGAL_LOGIT)
        first = torch.tensor([0, *accumulate(self.choices[:-1])])
        self.register_buffer("offsets", first, persistent=False)

    def encode(self, action: Tensor, like: Tensor) -> Tensor:
        """Returns the concatenated one-hot encodings of an action's choices."""
        index = action.long().reshape(-1, len(self.choices)) + self.offsets
        return like.new_zeros(index.shape[0], self.action_size).scatter(1, index, 1.0)

    def outputs(self, latent: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Returns state values `[E, B]`, and advantages and logits of being legal `[E, B, A]`."""
        return self._split(self.values(latent))

    def mean_outputs(self, latent: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Returns the means of `outputs` over the ensemble."""
        return self._split(self.values(latent).mean(0))

    def _split(self, outputs: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        value, advantage, legal = outputs.split([1, self.action_size, self.action_size], -1)
        return value.squeeze(-1), advantage - advantage.mean(-1, keepdim=True), legal

    def action_values(self, latent: Tensor, encoded: Tensor) -> Tensor:
        """Returns the values `[E, B]` of encoded actions."""
        value, advantage, _ = self.outputs(latent)
        return value + (advantage * encoded).sum(-1)

    def best(self, scores: Tensor) -> Tensor:
        """Returns the encoded actions `[..., A]` with the highest `scores` in each choice."""
        if len(self.choices) == 1:
            index = scores.argmax(-1, keepdim=True)
        else:
            parts = scores.split(self.choices, -1)
            index = torch.stack([part.argmax(-1) for part in parts], -1) + self.offsets
        return torch.zeros_like(scores).scatter(-1, index, 1.0)

    def predict(self, latent: Tensor, legal: Tensor | None = None) -> tuple[Tensor, Tensor]:
        """Returns logits `[B, A]`, and the value `[B]` of the best legal action."""
        value, advantage, legal_logits = self.mean_outputs(latent)
        scores = advantage + barrier(legal_logits, legal)
        logits = (scores if legal is None else advantage) / TEMPERATURE
        return logits, value + (advantage * self.best(scores)).sum(-1)


def barrier(legal_logits: Tensor, legal: Tensor | None) -> Tensor:
    """Returns a term `[B, A]` that keeps illegal actions from being chosen.

    Args:
        legal: The true masks. The logits decide only where they are unknown: None, or all False.
    """
    penalty = ILLEGAL_PENALTY * legal_logits.clamp(max=0.0)
    if legal is None:
        return penalty
    return torch.where(legal.any(-1, keepdim=True), torch.where(legal, 0.0, -torch.inf), penalty)


class ContinuousCritic(Critic):
    """Q-networks that take the action as an input, and a squashed Gaussian policy."""

    log_entropy_weight: Tensor
    """The learner adjusts it so that the policy keeps a target entropy."""

    def __init__(self, latent_size: int, hidden_sizes: Sequence[int], actions: ActionSpec) -> None:
        super().__init__()
        self.actions, self.action_size, self.num_values = actions, actions.num_coordinates, 1
        self.values = EnsembleMLP(ENSEMBLE_SIZE, [latent_size + self.action_size, *hidden_sizes, 1])
        self.actor = EnsembleMLP(1, [latent_size, *hidden_sizes, 2 * self.action_size])
        self.values.zero_output()
        self.actor.zero_output()
        self.register_buffer("log_entropy_weight", torch.tensor(-3.5))

    def encode(self, action: Tensor, like: Tensor) -> Tensor:
        """Returns the action itself."""
        return action.to(like.dtype)

    def action_values(self, latent: Tensor, encoded: Tensor, *, frozen: bool = False) -> Tensor:
        """Returns the values `[E, B]` of actions. If `frozen`, the weights get no gradient."""
        values: Tensor = self.values(torch.cat([latent, encoded], 1), frozen=frozen)
        return values.squeeze(-1)

    def policy(self, latent: Tensor) -> Tensor:
        """Returns the means and log standard deviations `[B, 2 D]` before squashing."""
        return read_policy(self.actions, self.actor(latent).squeeze(0))

    def predict(self, latent: Tensor, legal: Tensor | None = None) -> tuple[Tensor, Tensor]:
        """Returns the policy's parameters `[B, 2 D]`, and the value `[B]` of its squashed mean."""
        policy = self.policy(latent)
        action = F.tanh(policy[:, : self.action_size])
        return policy, self.action_values(latent, action).mean(0)
