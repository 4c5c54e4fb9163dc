"""The network of games with seats: a policy, a value and advantages, without dynamics.

Shapes: `B` batch size, `A` actions, `L` latent size, `F` features of a frame.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn

from muzero.algorithms.seats.inputs import SeatInputs
from muzero.config.networks import MLPConfig
from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.support import Scalar

SMALLEST_UNIT = 0.01
"""Lower limit of the advantages' unit, in standard deviations of the returns."""
ILLEGAL = -1e9
"""Logit of an illegal action. Unlike minus infinity, it gives no NaN when multiplied by 0."""


class Heads(NamedTuple):
    """The outputs at `B` positions, for the seat to move."""

    log_policy: Tensor
    """`[B, A]`."""
    value: Tensor
    """`[B]` expected return."""
    advantages: Tensor
    """`[B, A]` in units of `advantage_unit`, with a mean of 0 under the policy."""


class FactoredHead(nn.Linear):
    """Has an output for each value of each choice, and returns their sums for all combinations.

    Among many thousands of combinations, an output of its own would be trained too rarely.
    """

    def __init__(self, num_inputs: int, factors: tuple[int, ...]) -> None:
        super().__init__(num_inputs, sum(factors))
        self._factors = list(factors)

    def forward(self, latent: Tensor) -> Tensor:
        """Maps `[B, L]` to `[B, A]`, with the first choice most significant."""
        sums, *parts = torch.split(super().forward(latent), self._factors, 1)
        for part in parts:
            sums = (sums[:, :, None] + part[:, None]).flatten(1)
        return sums


class SeatNetwork(MuZeroNetwork):
    """An MLP that all seats share. An action's value is the state's value plus its advantage.

    Args:
        hidden_sizes: Widths of the hidden layers; the last one is the latent state.
    """

    moments: Tensor
    """Running mean and variance of the returns, and the mean square of their errors."""
    num_updates: Tensor
    """Batches that `moments` has seen."""

    def __init__(self, spec: NetworkSpec, hidden_sizes: Sequence[int] = (128, 128)) -> None:
        super().__init__()
        self.spec, self.latent_shape = spec, (hidden_sizes[-1],)
        self.value_support = self.reward_support = Scalar()
        self.inputs = None
        if spec.standardized_features:
            self.inputs = SeatInputs(spec.num_seats, spec.standardized_features)
        self.trunk = nn.Sequential()
        for inputs, outputs in pairwise([*spec.observation_shape, *hidden_sizes]):
            # LayerNorm, because some games put unscaled counts of chips in their tensors.
            norm = nn.LayerNorm(outputs, elementwise_affine=False)
            self.trunk.extend([nn.Linear(inputs, outputs), norm, nn.ReLU()])
        self.policy, self.advantages = (
            FactoredHead(hidden_sizes[-1], spec.action_factors)
            if spec.action_factors
            else nn.Linear(hidden_sizes[-1], spec.num_actions)
            for _ in range(2)
        )
        self.value = nn.Linear(hidden_sizes[-1], 1)
        for head in (self.policy, self.advantages, self.value):
            for parameter in head.parameters():
                nn.init.zeros_(parameter)
        self.register_buffer("moments", torch.tensor([0.0, 1.0, 1.0]))
        self.register_buffer("num_updates", torch.zeros((), dtype=torch.int64))

    def represent(self, observation: Tensor) -> Tensor:
        """Maps frames `[B, F]` to latent states `[B, L]`."""
        if self.inputs is not None:
            observation = self.inputs(observation)
        latent: Tensor = self.trunk(self.scaled(observation, self.value.weight.dtype))
        return latent

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy's logits `[B, A]`, and the mover's expected returns `[B, 1]`."""
        return self.policy(latent), self.moments[0] + self.return_std() * self.value(latent)

    def heads(self, latent: Tensor, is_illegal: Tensor) -> Heads:
        """Returns all outputs for latent states `[B, L]` and masks `[B, A]`."""
        (logits, value), advantages = self.predict(latent), self.advantages(latent)
        log_policy = logits.float().masked_fill(is_illegal, ILLEGAL).log_softmax(1)
        mean = (log_policy.detach().exp() * advantages).sum(1, keepdim=True)
        return Heads(log_policy, value[:, 0], advantages - mean)

    def advantage_unit(self) -> Tensor:
        """Returns the RMS error of the values, which is about what a move's outcome can change."""
        return self.moments[2].sqrt().maximum(SMALLEST_UNIT * self.return_std())

    def return_std(self) -> Tensor:
        """Returns the unit of the value head, which is above 0 even if all returns are equal."""
        mean, std = self.moments[0].abs(), self.moments[1].sqrt()
        # The margin shrinks with tiny returns, which it would otherwise hide.
        return std + (1e-3 * std + 1e-6 * mean).clamp(1e-18, 1e-6)

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, None]:
        """Raises ValueError: a seat's next observation depends on what is hidden from it."""
        raise ValueError("the network of a game with seats has no dynamics, so it cannot search")


def build(config: MLPConfig, spec: NetworkSpec, **_: Any) -> SeatNetwork:
    """Builds the network of a config. It needs no supports."""
    return SeatNetwork(spec, config.hidden_sizes)
