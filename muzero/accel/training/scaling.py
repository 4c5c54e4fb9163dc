"""Fused `scale_latent`, with one pass forward and one backward."""

from typing import Any

import numpy as np
import torch
from torch import Tensor

from muzero.accel.training.fusing import as_rows, empty_channels_last
from muzero.accel.training.kernels import scale_rows, scale_rows_backward


class FusedScaling(torch.autograd.Function):
    """Min-max scales each latent of a batch to [0, 1]. The output is channels-last."""

    @staticmethod
    def forward(ctx: Any, x: Tensor) -> Tensor:
        """Return the scaled latents."""
        y, size = empty_channels_last(*x.shape), x.shape[1:].numel()
        ctx.spread = np.empty(len(x), np.float32)
        scale_rows(as_rows(x, size), as_rows(y, size), ctx.spread)
        ctx.save_for_backward(y)
        return y

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> Tensor:
        """Return the gradient of the unscaled latents."""
        (y,) = ctx.saved_tensors
        to_x, size = empty_channels_last(*y.shape), y.shape[1:].numel()
        scale_rows_backward(
            as_rows(gradient, size), as_rows(y, size), ctx.spread, as_rows(to_x, size)
        )
        return to_x
