"""Fused forward and backward passes of `MuZeroNetwork.unroll` for MLPs on a CPU.

At these sizes, autograd spends as much time on graph nodes, copies and broadcasts as on matrix
multiplications. Here both passes consist only of matrix multiplications and compiled loops. The
dynamics g runs step by step. The prediction f, and the weight gradients of both, process all steps
at once.

Shapes: `B` batch size, `K` unroll steps, `L` latent size, `H` hidden units, `A` actions, `W`
outputs of a function, `O` observation size.
"""

from typing import Any

import numpy as np
import torch
from torch import Tensor

from muzero.accel.training.kernels import scale_rows, scale_rows_backward
from muzero.accel.training.trunk import FusedTrunk


class FusedUnroll(torch.autograd.Function):
    """Unrolls an MLP network and returns the latents and the outputs of f and g.

    The arguments are the flat observations `[B, O]`, the actions `[K, B]`, whether g is residual,
    the functions h, g and f (sized for `B`, `K B` and `(K+1) B` rows), the action embeddings `[A,
    H]`, and the functions' parameters in the order of `FusedTrunk.parameter_gradients`. The results
    have shapes `[K+1, B, L]`, `[K+1, B, W_f]` and `[K, B, W_g]`.
    """

    @staticmethod
    def forward(
        ctx: Any,
        observation: Tensor,
        action: Tensor,
        residual: bool,
        functions: tuple[FusedTrunk, FusedTrunk, FusedTrunk],
        action_rows: Tensor,
        *parameters: Tensor,
    ) -> tuple[Tensor, Tensor, Tensor]:
        """Run the unroll."""
        h, g, f = functions
        num_steps, batch_size = action.shape
        h_width, g_width, f_width = (function.num_outputs for function in functions)
        latents = torch.empty(num_steps + 1, batch_size, h_width)
        g_outputs = torch.empty(num_steps, batch_size, g_width)
        f_outputs = torch.empty(num_steps + 1, batch_size, f_width)
        x, results, spreads = (
            latents.numpy(),
            g_outputs.numpy(),
            np.empty(latents.shape[:2], np.float32),
        )

        if num_steps > 0 and not 0 <= int(action.min()) <= int(action.max()) < len(action_rows):
            raise IndexError(
                f"actions go from 0 to {len(action_rows) - 1}, but the batch has one out of range"
            )
        outputs = torch.empty(batch_size, h_width).numpy()
        h.forward(observation.numpy(), outputs)
        offsets, index = action_rows.numpy() + g.hidden[0].offsets, action.numpy()
        for k in range(num_steps + 1):
            scale_rows(outputs, x[k], spreads[k])
            if k < num_steps:
                outputs = results[k]
                g.forward(x[k], outputs, k * batch_size, offsets, index[k])
                if residual:
                    outputs[:, :h_width] += x[k]
        f.forward(x.reshape(-1, h_width), f_outputs.flatten(0, 1).numpy())

        ctx.save_for_backward(observation, action, action_rows, latents)
        ctx.functions, ctx.residual, ctx.spreads = functions, residual, spreads
        return latents, f_outputs, g_outputs

    @staticmethod
    def backward(ctx: Any, *gradients: Tensor) -> tuple[Tensor | None, ...]:
        """Return the gradients of the observations, action embeddings and parameters."""
        observation, action, action_rows, latents = ctx.saved_tensors
        h, g, f = ctx.functions
        num_steps, batch_size = action.shape
        latent_size = latents.shape[2]
        to_latents, f_gradient, g_gradient = (gradient.contiguous() for gradient in gradients)
        f_gradients = f_gradient.flatten(0, 1).numpy()
        # Clone both, because the backward pass accumulates into them.
        to_latent, to_outputs = to_latents.clone().numpy(), g_gradient.clone().numpy()
        h_gradient = torch.empty(batch_size, latent_size).numpy()
        x, spreads = latents.numpy(), ctx.spreads

        to_latent += f.to_inputs(f.backward(f_gradients)).reshape(to_latent.shape)
        for k in range(num_steps, -1, -1):
            outputs = to_outputs[k - 1] if k > 0 else h_gradient
            scale_rows_backward(to_latent[k], x[k], spreads[k], outputs)
            if k > 0:
                before = g.to_inputs(g.backward(outputs, (k - 1) * batch_size))
                if ctx.residual:
                    before += outputs[:, :latent_size]
                # Halve the gradient that enters the dynamics function (MuZero, appendix G).
                before *= np.float32(0.5)
                to_latent[k - 1] += before
        to_features = None
        hidden = h.backward(h_gradient)
        if ctx.needs_input_grad[0]:  # the observations come from a convolutional encoder
            to_features = torch.from_numpy(h.to_inputs(hidden))

        inner = torch.from_numpy(g.hidden[0].gradient)
        row_gradients = torch.zeros_like(action_rows).index_add_(0, action.flatten(), inner)
        flat = x.reshape(-1, latent_size)
        parameters = [
            *h.parameter_gradients(observation.numpy(), h_gradient),
            *g.parameter_gradients(flat[:-batch_size], to_outputs.reshape(len(inner), -1)),
            *f.parameter_gradients(flat, f_gradients),
        ]
        return (to_features, None, None, None, row_gradients, *parameters)
