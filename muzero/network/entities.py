"""What the networks of grids and tables share: MuZero for one player, on predicted observations.

Shapes: `B` batch size, `A` actions, `N` cells or rows, `P` planes or columns, `S` size of a state.
"""

from abc import abstractmethod
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.network.base import ILLEGAL_PENALTY, LEAST_LEGAL_LOGIT, MuZeroNetwork, NetworkSpec
from muzero.network.structured import StructuredSpec
from muzero.network.support import Scalar, Support

FIRST_UNIT = 0.1
COPY_LOGIT = 5.0
"""An untrained transition predicts that nothing changes, with this logit."""
NEGLIGIBLE = 0.002
"""Changes with a lower probability are never sampled, since a state has hundreds of them."""
MEDIAN = 0.5
"""The random number that selects the typical outcome of chance."""


def sampling_offset(chance: Tensor) -> Tensor:
    """Converts uniform random numbers to the offsets of `sample_systematically`."""
    # The margin keeps small errors in a plane's sum from adding or removing an object.
    return 0.03 + 0.94 * chance


def sample_systematically(expected: Tensor, offset: Tensor) -> Tensor:
    """Sets the bits `[B, N, P]` where `offset` `[B]` plus a plane's sum passes an integer."""
    counts = (expected.cumsum(1) + offset[:, None, None]).floor()
    return (counts - F.pad(counts[:, :-1], (0, 0, 1, 0))).clamp(0.0, 1.0)


class Reading(NamedTuple):
    """What the network predicts for states."""

    value: Tensor
    """`[B, 1]`."""
    policy: Tensor
    """`[B, A]` logits."""
    legal: Tensor
    """`[B, A]` logits."""
    advantage: Tensor
    """`[B, A]` what real steps earned with each action, minus the value."""


class Prediction(nn.Module):
    """Maps states `[B, S]` to values `[B, 1]`, and the rest of a `Reading` `[B, A, 3]`."""

    @abstractmethod
    def outputs(self) -> tuple[list[nn.Module | None], list[nn.Module | None]]:
        """Returns the last layers of the value, and those of the actions."""


class EntityNetwork(MuZeroNetwork):
    """Predicts the next state entry by entry, and evaluates it like a real one.

    A model cannot be right if the observation hides state. So the network also learns from real
    steps what each action earns, and an edge mixes that with the model by `model_weight`: an action
    is worth `(1 - w) (value + advantage) + w (reward + discount * next value)`.

    A latent holds the state, the network's `Reading` of it, and a number in (0, 1) that decides
    the outcomes of chance below it. That is `MEDIAN` at a real observation.
    """

    entries: Tensor
    unit: Tensor
    """The value that an output of 1 stands for. It follows the size of the targets (PopArt)."""
    evidence: Tensor
    """The running mean that `model_weight` limits to [0, 1]."""

    def __init__(
        self, spec: NetworkSpec, reward_support: Support, prediction: Prediction, transition: Any
    ) -> None:
        """Takes a `Transition` whose `outcome` also accepts the random numbers of chance."""
        super().__init__()
        entities = spec.entities
        assert entities is not None
        self.spec, self.value_support, self.reward_support = spec, Scalar(), reward_support
        self._parts = entities.size, 1, *[spec.num_actions] * 3, 1
        self.latent_shape = (sum(self._parts),)
        self.prediction, self.transition = prediction, transition
        self.register_buffer("entries", torch.tensor(entities.entries), persistent=False)
        self.register_buffer("unit", torch.tensor(FIRST_UNIT))
        self.register_buffer("evidence", torch.zeros(()))

    @abstractmethod
    def observe(self, observation: Tensor) -> Tensor:
        """Converts observations `[B, *O]` to states `[B, S]`."""

    def numbers(self, observation: Tensor) -> Tensor:
        """Returns the number `[B, S]` in the observations that each entry of a state reads."""
        parts = [observation]
        if isinstance(self.spec, StructuredSpec):
            parts = list(self.spec.unpack(observation).values())
        numbers = torch.cat([part.flatten(1).float() for part in parts], 1)
        return numbers.index_select(1, self.entries)

    def read(self, state: Tensor) -> Reading:
        """Evaluates states `[B, S]`."""
        value, actions = self.prediction(state)
        policy, legal, advantage = actions.unbind(2)
        return Reading(self.unit * value, policy, legal, self.unit * advantage)

    def represent(self, observation: Tensor) -> Tensor:
        """Returns the latents of observations `[B, *O]`."""
        state = self.observe(observation)
        return torch.cat([state, *self.read(state), torch.full_like(state[:, :1], MEDIAN)], 1)

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy logits `[B, A]` and the values `[B, 1]`."""
        _, value, policy, *_ = latent.split(self._parts, 1)
        return policy, value

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, None]:
        """Returns the next latents, and `[B, 3]` for `reward` and `edge`.

        The policy of a predicted state is masked by its predicted legal actions.
        """
        state, value, _, _, advantage, chance = latent.split(self._parts, 1)
        outcome = self.transition.outcome(self.transition(state, None, action), chance[:, 0])
        assert outcome.reward is not None and outcome.continues is not None
        reading = self.read(outcome.state)
        policy = reading.policy - ILLEGAL_PENALTY * (reading.legal < LEAST_LEGAL_LOGIT)
        following = torch.cat([outcome.state, *reading._replace(policy=policy), chance], 1)
        earned = (value + advantage.gather(1, action[:, None]))[:, 0]
        return following, torch.stack([outcome.reward, earned, outcome.continues], 1), None

    def reward(self, latent: Tensor, reward_logits: Tensor) -> Tensor:
        """Returns the rewards `[B]` that the transition predicts."""
        return reward_logits[:, 0]

    def edge(self, latent: Tensor, reward_logits: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the reward and continuation `[B]` whose backup mixes real steps and the model."""
        (reward, earned, continues), trust = reward_logits.unbind(1), self.model_weight()
        return earned + trust * (reward - earned), trust * continues

    def model_weight(self) -> Tensor:
        """Returns the trust: the weight with which the model best predicts one-step returns."""
        return self.evidence.clamp(0.0, 1.0)

    @torch.no_grad()
    def set_unit(self, unit: Tensor) -> None:
        """Changes `unit` without changing any prediction."""
        ratio, scaled = self.unit / unit, (slice(None), slice(2, None, 3))
        for layers, outputs in zip(self.prediction.outputs(), scaled, strict=True):
            for layer in filter(None, layers):
                for parameter in layer.parameters():
                    parameter[outputs].mul_(ratio)
        self.unit.copy_(unit)
