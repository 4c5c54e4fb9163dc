"""Fused softmax cross-entropy for small heads. Shapes: `S` atoms or actions."""

from typing import Any

import numpy as np
import torch
from torch import Tensor

from muzero.accel.training.fusing import allows_kernels
from muzero.accel.training.kernels import cross_entropy_rows, two_hot_cross_entropy_rows
from muzero.network.support import Support

MAX_KERNEL_SIZE = 64
"""Largest `S` for the kernel. Above it, PyTorch's vectorized exponential is faster."""


def fuses_cross_entropy(logits: Tensor) -> bool:
    """Return whether `FusedCrossEntropy` should be used for float32 logits `[..., S]`."""
    return allows_kernels() and logits.is_cpu and logits.shape[-1] <= MAX_KERNEL_SIZE


class FusedCrossEntropy(torch.autograd.Function):
    """Computes the losses and their gradients in one pass.

    PyTorch's softmax takes tens of nanoseconds per distribution, even for a few entries.
    """

    @staticmethod
    def forward(
        ctx: Any, logits: Tensor, target: Tensor, scale: Tensor, support: Support | None
    ) -> tuple[Tensor, Tensor]:
        """Return the sum of the losses weighted by `scale`, and the losses without gradient.

        `logits` is `[..., S]`. `target` is `[..., S]`, or scalars `[...]` if `support` is given.
        """
        rows = logits.reshape(-1, logits.shape[-1]).numpy()
        losses, gradient = np.empty(len(rows), np.float32), np.empty(rows.shape, np.float32)
        scales = scale.reshape(-1).numpy()
        if support is None:
            dense = target.reshape(rows.shape).numpy()
            total = cross_entropy_rows(rows, dense, scales, losses, gradient)
        else:
            total = two_hot_cross_entropy_rows(
                rows,
                target.reshape(-1).numpy(),
                scales,
                support.atom_width,
                support.transform,
                losses,
                gradient,
            )
        ctx.save_for_backward(torch.from_numpy(gradient).view(logits.shape))
        each = torch.from_numpy(losses).view(logits.shape[:-1])
        ctx.mark_non_differentiable(each)
        return torch.tensor(total, dtype=torch.float32), each

    @staticmethod
    def backward(ctx: Any, *gradients: Tensor) -> tuple[Tensor, None, None, None]:
        """Return the gradient of the logits."""
        (gradient,) = ctx.saved_tensors
        return gradient * gradients[0], None, None, None
