"""Network inputs and policies for vector actions, which are continuous or multi-discrete.

The code calls such an action a row (`ActionSpec.is_row`). A continuous policy is a diagonal
Gaussian squashed by tanh. A multi-discrete policy has one categorical distribution per dimension.

Shapes: `B` batch size, `D` action dimensions, `P` policy outputs, `K` sampled actions, `W`
embedding size.
"""

import math

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.envs.actions import ActionSpec
from muzero.network.layers import Planes

LARGEST_MEAN = 3.0
"""Bound on the Gaussian's mean. After tanh, it is 0.995 of the action bound."""
LOWEST_LOG_STD, HIGHEST_LOG_STD = -3.0, 0.5
"""Bounds that keep a policy from collapsing to a point or onto the action bounds."""
LOG_STD_SPAN = HIGHEST_LOG_STD - LOWEST_LOG_STD
LOG_STD_START = math.log(-LOWEST_LOG_STD / HIGHEST_LOG_STD)
"""Added to an output before its sigmoid, so that 0 gives a standard deviation of 1."""
SATURATION = 1e-6
"""Minimum distance of sampled actions from the bounds, as in `mcts.sampled_box`."""
_NODES, _WEIGHTS = np.polynomial.hermite_e.hermegauss(16)
_NODES_AND_WEIGHTS = _NODES.tolist(), (_WEIGHTS / _WEIGHTS.sum()).tolist()
_QUADRATURES: dict[tuple[torch.dtype, torch.device], Tensor] = {}
_LOG_2PI = math.log(2.0 * math.pi)


class RowInput(nn.Linear):
    """Linear embedding of continuous actions, or of one-hot multi-discrete actions."""

    offsets: Tensor

    def __init__(self, actions: ActionSpec, num_columns: int):
        super().__init__(num_inputs(actions), num_columns, bias=False)
        self.num_choices = len(actions.choices)
        first = np.cumsum([0, *actions.choices[:-1]])
        self.register_buffer("offsets", torch.from_numpy(first), persistent=False)

    def forward(self, action: Tensor) -> Tensor:
        """Embeds actions `[B, D]` as `[B, W]`."""
        if self.num_choices == 0:
            return F.linear(action.to(self.weight.dtype), self.weight)
        return F.embedding(action.long() + self.offsets, self.weight.t()).sum(1)


class RowPlanes(Planes):
    """Encodes vector actions as constant planes: one per coordinate, or one-hot per choice."""

    def __init__(self, actions: ActionSpec, shape: tuple[int, int]):
        super().__init__(shape)
        self._choices, self.num_planes = actions.choices, num_inputs(actions)

    def heights(self, action: Tensor) -> Tensor:
        """Returns the value of each plane, float32 `[B, num_planes]`, for actions `[B, D]`."""
        if not self._choices:
            return action.float()
        columns = zip(action.long().unbind(1), self._choices, strict=True)
        return torch.cat([F.one_hot(column, count) for column, count in columns], 1).float()

    def squares(self, action: Tensor) -> Tensor:
        """Encodes actions `[B, D]` by square, as `[B, H W, num_planes]`."""
        return self.heights(action)[:, None].expand(-1, math.prod(self._shape), -1)


def num_inputs(actions: ActionSpec) -> int:
    """Returns the size of an encoded action: its coordinates, or the options of all choices."""
    return sum(actions.choices) or actions.num_coordinates


def read_policy(actions: ActionSpec, outputs: Tensor) -> Tensor:
    """Converts the outputs `[..., P]` of a policy head into the policy's parameters.

    Logits are returned unchanged. The means and log standard deviations of a continuous policy are
    bounded, and outputs of 0 give a nearly uniform policy.
    """
    if not actions.num_coordinates:
        return outputs
    mean, log_std = outputs.chunk(2, -1)
    return torch.cat(
        (
            LARGEST_MEAN * torch.tanh(mean / LARGEST_MEAN),
            LOWEST_LOG_STD + LOG_STD_SPAN * torch.sigmoid(log_std + LOG_STD_START),
        ),
        -1,
    )


def log_density(actions: ActionSpec, policy: Tensor, rows: Tensor) -> Tensor:
    """Returns the log probability or density `[..., K]` of the actions `rows` `[..., K, D]`."""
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
    # Change of variables for tanh, summed over the dimensions.
    return (normal - torch.log1p(-squashed.square())).sum(-1)


def _quadrature(dtype: torch.dtype, device: torch.device) -> Tensor:
    """Returns the Gauss-Hermite nodes and weights, cached because a CUDA graph cannot upload."""
    if (dtype, device) not in _QUADRATURES:
        with torch.inference_mode(False):
            both = torch.tensor(_NODES_AND_WEIGHTS, dtype=dtype, device=device)
        _QUADRATURES[dtype, device] = both
    return _QUADRATURES[dtype, device]


def entropy(actions: ActionSpec, policy: Tensor) -> Tensor:
    """Returns the entropy `[...]` of policies `[..., P]`.

    For continuous actions it is relative to the uniform policy, so it is at most 0, and it is
    computed by Gauss-Hermite quadrature.
    """
    if not actions.num_coordinates:
        parts = policy.split(actions.choices, -1) if actions.choices else (policy,)
        # On a CPU, `exp` is 50 times slower than `softmax` where illegal actions underflow.
        return torch.stack([-(x.softmax(-1) * x.log_softmax(-1)).sum(-1) for x in parts]).sum(0)
    mean, log_std = policy.chunk(2, -1)
    node, weight = _quadrature(policy.dtype, policy.device)
    pre_tanh = mean.unsqueeze(-1) + torch.exp(log_std).unsqueeze(-1) * node
    # ln(1 - tanh(u)^2), in a form that does not underflow.
    log_slope = 2.0 * (math.log(2.0) - pre_tanh - F.softplus(-2.0 * pre_tanh))
    gaussian = log_std + 0.5 * (1.0 + _LOG_2PI)
    return (gaussian + (log_slope * weight).sum(-1) - math.log(2.0)).sum(-1)
