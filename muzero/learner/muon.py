"""Muon (Jordan et al., 2024): momentum whose updates of each matrix are orthogonalized.

It learns the rare directions of a layer as fast as the common ones. PyTorch's own class takes no
convolutions, and cannot skip a step on the device.
"""

import inspect
from collections import defaultdict
from typing import Any

import torch
from torch import Tensor

MOMENTUM, NUM_ITERATIONS = 0.9, 4
COEFFICIENTS = 3.4445, -4.775, 2.0315
"""Of the polynomial that moves all singular values toward 1."""
WIDE_RATIO = 1.5
"""Above this ratio of its sides, a matrix takes fewer operations in `_iterate_on_gram`."""
UPDATE_SIZE = 0.33
"""Root mean square of an update at a learning rate of 1, near Adam's (Liu et al., 2025)."""


class Muon(torch.optim.AdamW):
    """Trains the first parameter group, of matrices and kernels, by Muon and the rest by AdamW."""

    @torch.no_grad()
    def step(self, closure: Any = None) -> None:  # type: ignore[override]
        """Takes a step, unless the attribute `found_inf` is 1; see `step_on_device`."""
        groups = self.param_groups
        self._step_matrices(groups[0])
        self.param_groups = groups[1:]
        try:
            inspect.unwrap(torch.optim.AdamW.step)(self)
        finally:
            self.param_groups = groups

    def _step_matrices(self, group: dict[str, Any]) -> None:
        by_shape = defaultdict(list)  # batched, since small matrices cost little more than a call
        for weight in group["params"]:
            if weight.grad is not None:
                by_shape[weight.shape].append(weight)
        skips, rate = getattr(self, "found_inf", None), group["lr"]
        decay: Tensor | float = MOMENTUM
        if skips is not None:
            rate, decay = rate * (1.0 - skips), MOMENTUM + (1.0 - MOMENTUM) * skips
        for weights in by_shape.values():
            directions = []
            for weight in weights:
                state, gradient = self.state[weight], weight.grad
                if skips is not None:
                    gradient = torch.where(skips > 0.0, 0.0, gradient)
                if not state:
                    state["momentum_buffer"] = torch.zeros_like(weight)
                momentum = state["momentum_buffer"].mul_(decay).add_(gradient)
                directions.append(gradient.add(momentum, alpha=MOMENTUM).flatten(1))  # Nesterov
            updates = orthogonalize(torch.stack(directions))
            updates = updates * (rate * UPDATE_SIZE * max(updates.shape[1:]) ** 0.5)
            for weight, update in zip(weights, updates, strict=True):
                weight.mul_(1.0 - rate * group["weight_decay"]).sub_(update.reshape(weight.shape))

    def __setstate__(self, state: dict[str, Any]) -> None:
        torch.optim.Optimizer.__setstate__(self, state)  # Adam's expects a step count everywhere


def orthogonalize(matrices: Tensor) -> Tensor:
    """Moves the singular values of `[n, rows, columns]` toward 1 (Newton-Schulz iteration)."""
    is_tall = matrices.shape[1] > matrices.shape[2]
    x = matrices.mT if is_tall else matrices
    x = x / (torch.linalg.vector_norm(x, dim=(1, 2), keepdim=True) + 1e-12)
    x = (_iterate_on_gram if x.shape[2] > WIDE_RATIO * x.shape[1] else _iterate)(x)
    return x.mT if is_tall else x


def _iterate(x: Tensor) -> Tensor:
    for _ in range(NUM_ITERATIONS):
        x = _factor(x @ x.mT) @ x
    return x


def _iterate_on_gram(x: Tensor) -> Tensor:
    """Computes the same with only two matrix multiplications along the longer side."""
    gram = x @ x.mT
    total = factor = _factor(gram)
    for _ in range(NUM_ITERATIONS - 1):
        gram = factor @ gram @ factor
        factor = _factor(gram)
        total = factor @ total
    return total @ x


def _factor(gram: Tensor) -> Tensor:
    """Returns the symmetric matrices by which one iteration multiplies `x`, given `x @ x.mT`."""
    a, b, c = COEFFICIENTS
    factor = gram.baddbmm(gram, gram, beta=b, alpha=c)
    factor.diagonal(dim1=1, dim2=2).add_(a)
    return factor
