"""A step of `torch.optim.AdamW`, on that optimizer's own state."""

import math
from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from mcts.jit import compiled
from muzero.accel.training.kernels import ONE, Array

_MOMENTS = "exp_avg", "exp_avg_sq"


class FusedAdamW:
    """Updates some of the parameters of `optimizer`, until that loads another state."""

    def __init__(self, optimizer: torch.optim.Optimizer, parameters: Sequence[Tensor]) -> None:
        groups = {p: group for group in optimizer.param_groups for p in group["params"]}
        self._entries = []
        for parameter in parameters:
            state = optimizer.state[parameter]
            state.setdefault("step", torch.zeros(()))
            moments = (state.setdefault(x, torch.zeros_like(parameter)) for x in _MOMENTS)
            weight, mean, square = (x.detach().view(-1).numpy() for x in (parameter, *moments))
            self._entries.append((groups[parameter], state["step"].numpy(), (weight, mean, square)))

    def step(self, gradients: Sequence[Array], factor: float, rate: float) -> None:
        """Applies `factor` times the gradients, with the learning rate `rate`."""
        for (group, count, arrays), gradient in zip(self._entries, gradients, strict=True):
            count[()] = steps = count.item() + 1.0
            first, second = group["betas"]
            _update(
                *arrays,
                gradient.reshape(-1),
                (factor, 1.0 - rate * group["weight_decay"], rate / (1.0 - first**steps)),
                (1.0 - first, 1.0 - second, 1.0 / math.sqrt(1.0 - second**steps), group["eps"]),
            )


@compiled(error_model="numpy", fastmath={"contract"})
def _update(
    weight: Array,
    mean: Array,
    square: Array,
    gradient: Array,
    step: tuple[float, float, float],
    moments: tuple[float, float, float, float],
) -> None:
    factor, kept, size = np.float32(step[0]), np.float32(step[1]), np.float32(step[2])
    mean_rate, square_rate = np.float32(moments[0]), np.float32(moments[1])
    correction, epsilon = np.float32(moments[2]), np.float32(moments[3])
    for i in range(len(weight)):
        each = factor * gradient[i]
        mean[i] += mean_rate * (each - mean[i])
        square[i] = (ONE - square_rate) * square[i] + square_rate * each * each
        weight[i] = kept * weight[i] - size * mean[i] / (np.sqrt(square[i]) * correction + epsilon)


@compiled(fastmath={"reassoc", "contract"})
def squared_norm(x: Array) -> float:
    """Returns the sum of the squares of a flat array."""
    total = np.float32(0.0)
    for i in range(len(x)):
        total += x[i] * x[i]
    return float(total)
