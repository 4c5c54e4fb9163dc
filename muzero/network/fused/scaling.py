"""`scale_latent` as one pass forward and one back. Letters: `B` positions, `*L` latent shape."""

from typing import Any

import numpy as np
import torch
from torch import Tensor

from muzero.network.fused.fusing import as_rows, empty_channels_last
from muzero.network.fused.kernels import scale_rows, scale_rows_backward


class FusedScaling(torch.autograd.Function):
    """`[B, *L]` -> each position from 0 to 1, channels last."""

    @staticmethod
    def forward(ctx: Any, x: Tensor) -> Tensor:
        """See the class."""
        y, size = empty_channels_last(*x.shape), x.shape[1:].numel()
        ctx.spread = np.empty(len(x), np.float32)
        scale_rows(as_rows(x, size), as_rows(y, size), ctx.spread)
        ctx.save_for_backward(y)
        return y

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> Tensor:
        """See the class."""
        (y,) = ctx.saved_tensors
        to_x, size = empty_channels_last(*y.shape), y.shape[1:].numel()
        scale_rows_backward(
            as_rows(gradient, size), as_rows(y, size), ctx.spread, as_rows(to_x, size)
        )
        return to_x
