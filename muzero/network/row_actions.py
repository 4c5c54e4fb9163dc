"""Networks for actions that are rows of numbers: what dynamics read of them, and what a policy's numbers mean.

Letters: `B` positions, `D` numbers of an action, `P` numbers of a policy, `W` columns, `...` any axes.
"""

import math

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.envs.actions import ActionSpec
from muzero.network.layers import Planes

LARGEST_MEAN = 3.0
"""Of a coordinate before tanh, which takes it to 0.995 of the bound."""
LOWEST_LOG_STD, HIGHEST_LOG_STD = -3.0, 0.5
"""A policy can neither collapse on a point, where its density has no end, nor on the bounds of the box."""
SATURATION = 1e-6
"""As `mcts.sampled_box` has it: sampled actions keep this distance from the bounds."""
_NODES, _WEIGHTS = np.polynomial.hermite_e.hermegauss(16)
_LOG_2PI = math.log(2.0 * math.pi)


class RowInput(nn.Linear):
    """What an action adds to a layer of `W` units: a row for each choice, or for each coordinate in proportion."""

    offsets: Tensor

    def __init__(self, actions: ActionSpec, num_columns: int):
        super().__init__(num_inputs(actions), num_columns, bias=False)
        self.num_choices = len(actions.choices)
        first = np.cumsum([0, *actions.choices[:-1]])
        self.register_buffer("offsets", torch.from_numpy(first), persistent=False)

    def forward(self, action: Tensor) -> Tensor:
        """Actions `[B, D]` -> `[B, W]`."""
        if self.num_choices == 0:
            return F.linear(action.to(self.weight.dtype), self.weight)
        return F.embedding(action.long() + self.offsets, self.weight.t()).sum(1)


class RowPlanes(Planes):
    """A constant plane for each coordinate, as high as that is; or for each option of each choice, 1 or 0."""

    def __init__(self, actions: ActionSpec, shape: tuple[int, int]):
        super().__init__(shape)
        self._choices, self.num_planes = actions.choices, num_inputs(actions)

    def heights(self, action: Tensor) -> Tensor:
        """Actions `[B, D]` -> how high each plane is, `[B, num_planes]` float32."""
        if not self._choices:
            return action.float()
        columns = zip(action.long().unbind(1), self._choices, strict=True)
        return torch.cat([F.one_hot(column, count) for column, count in columns], 1).float()

    def squares(self, action: Tensor) -> Tensor:
        """See `Planes.squares`."""
        return self.heights(action)[:, None].expand(-1, math.prod(self._shape), -1)


def num_inputs(actions: ActionSpec) -> int:
    """Numbers that say all of an action that is a row: its coordinates, or one for each option of each choice."""
    return sum(actions.choices) or actions.num_coordinates


def read_policy(actions: ActionSpec, outputs: Tensor) -> Tensor:
    """The policy's numbers `[..., P]` of a head's outputs: logits as they are; mean and ln of the deviation within bounds.

    Outputs of 0 are a policy that covers the box nearly evenly.
    """
    if not actions.num_coordinates:
        return outputs
    mean, log_std = outputs.chunk(2, -1)
    span = HIGHEST_LOG_STD - LOWEST_LOG_STD
    start = math.log(-LOWEST_LOG_STD / HIGHEST_LOG_STD)  # where the deviation is 1
    return torch.cat(
        (
            LARGEST_MEAN * torch.tanh(mean / LARGEST_MEAN),
            LOWEST_LOG_STD + span * torch.sigmoid(log_std + start),
        ),
        -1,
    )


def log_density(actions: ActionSpec, policy: Tensor, rows: Tensor) -> Tensor:
    """`[..., K]` ln of the probability, or density, that the policy `[..., P]` gives to the actions `rows` `[..., K, D]`."""
    policy = policy.unsqueeze(-2)
    if actions.choices:
        total = torch.zeros(rows.shape[:-1], device=rows.device)
        for choice, logits in enumerate(policy.split(actions.choices, -1)):
            log_policy = F.log_softmax(logits, -1).expand(*rows.shape[:-1], -1)
            total = total + log_policy.gather(-1, rows[..., choice, None].long()).squeeze(-1)
        return total
    mean, log_std = policy.chunk(2, -1)
    squashed = rows.clamp(SATURATION - 1.0, 1.0 - SATURATION)
    scaled = (torch.atanh(squashed) - mean) * torch.exp(-log_std)
    normal = -0.5 * (scaled.square() + _LOG_2PI) - log_std
    # The slope of tanh is a factor in each dimension, so its ln is summed over them.
    return (normal - torch.log1p(-squashed.square())).sum(-1)


def entropy(actions: ActionSpec, policy: Tensor) -> Tensor:
    """`[...]` entropy of the policy `[..., P]`; in a box it is relative to the even one and never above 0."""
    if not actions.num_coordinates:
        parts = policy.split(actions.choices, -1) if actions.choices else (policy,)
        logs = [F.log_softmax(logits, -1) for logits in parts]
        return torch.stack([-(log.exp() * log).sum(-1) for log in logs]).sum(0)
    mean, log_std = policy.chunk(2, -1)
    node, weight = (
        torch.tensor(part, dtype=policy.dtype, device=policy.device)
        for part in (_NODES, _WEIGHTS / _WEIGHTS.sum())
    )
    drawn = mean.unsqueeze(-1) + torch.exp(log_std).unsqueeze(-1) * node
    # ln(1 - tanh(u)^2), in a form that does not underflow.
    log_slope = 2.0 * (math.log(2.0) - drawn - F.softplus(-2.0 * drawn))
    gaussian = log_std + 0.5 * (1.0 + _LOG_2PI)
    return (gaussian + (log_slope * weight).sum(-1) - math.log(2.0)).sum(-1)
