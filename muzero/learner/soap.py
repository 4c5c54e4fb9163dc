"""SOAP: Adam in the eigenbases of each weight matrix's gradient covariances.

See Vyas et al., "SOAP: Improving and Stabilizing Shampoo using Adam" (2024).
"""

from typing import Any

import torch
from torch import Tensor

from muzero.learner.eager import eager

MAX_SIDE = 320
"""The cost is cubic in a matrix's sides, so larger matrices get plain AdamW."""
REFRESH_INTERVAL = 50
MOMENTUM, VARIANCE_DECAY, EPSILON = 0.9, 0.99, 1e-8

_AdamW: Any = eager(torch.optim.AdamW)


def _is_small_matrix(parameter: Tensor) -> bool:
    """A convolution kernel counts as a matrix `[outputs, the rest]`."""
    return parameter.dim() > 1 and max(len(parameter), parameter.shape[1:].numel()) <= MAX_SIDE


class SOAP(_AdamW):
    """AdamW that preconditions the small matrices.

    It reads its step count on the host, so a CUDA graph cannot capture it.
    """

    @torch.no_grad()
    def step(self) -> None:
        """Updates the parameters that have a gradient, and clears the preconditioned gradients."""
        for group in self.param_groups:
            for parameter in group["params"]:
                if parameter.grad is not None and _is_small_matrix(parameter):
                    direction = _direction(self.state[parameter], parameter.grad.flatten(1))
                    parameter.mul_(1.0 - group["lr"] * group["weight_decay"])
                    parameter.sub_(direction.view_as(parameter), alpha=group["lr"])
                    parameter.grad = None  # so that AdamW skips it
        super().step()


def _direction(state: dict[str, Tensor], gradient: Tensor) -> Tensor:
    """Updates the state with a gradient `[m, n]`, and returns the direction of ascent."""
    if not state:
        state["step"] = torch.zeros(())
        for name in ("momentum", "variance"):
            state[name] = gradient.new_zeros(gradient.shape)
        for side, size in zip(("left", "right"), gradient.shape, strict=True):
            state[f"{side}_covariance"] = gradient.new_zeros(size, size)
            state[side] = torch.eye(size, dtype=gradient.dtype, device=gradient.device)
    step, left, right = int(state["step"].add_(1)), state["left"], state["right"]
    momentum = left.T @ state["momentum"].lerp_(gradient, 1.0 - MOMENTUM) @ right
    variance = state["variance"].lerp_((left.T @ gradient @ right).square(), 1.0 - VARIANCE_DECAY)
    correction = (1.0 - VARIANCE_DECAY**step) ** 0.5 / (1.0 - MOMENTUM**step)
    direction = left @ (correction * momentum / (variance.sqrt() + EPSILON)) @ right.T
    state["left_covariance"].addmm_(gradient, gradient.T, beta=VARIANCE_DECAY)
    state["right_covariance"].addmm_(gradient.T, gradient, beta=VARIANCE_DECAY)
    if step % REFRESH_INTERVAL == 0 or step == REFRESH_INTERVAL // 5:
        _refresh(state)
    return direction


def _refresh(state: dict[str, Tensor]) -> None:
    """Recomputes the bases, and converts the variances as if their entries were uncorrelated."""
    left, right = (_eigenvectors(state[f"{side}_covariance"]) for side in ("left", "right"))
    before, after = (left.T @ state["left"]).square(), (state["right"].T @ right).square()
    state.update(left=left, right=right, variance=before @ state["variance"] @ after)


def _eigenvectors(covariance: Tensor) -> Tensor:
    # Dead units make the matrix singular, and in float32 the solver may then fail to converge.
    matrix = covariance.cpu().double()
    matrix = matrix / matrix.max().clamp(min=1e-30) + 1e-7 * torch.eye(len(matrix))
    return torch.linalg.eigh(matrix).eigenvectors.to(covariance).contiguous()
