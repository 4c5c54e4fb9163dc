"""The learner step for a GPU, which never waits for the device.

`Learner.step` reads the gradient norm to decide whether to clip or skip. Here tensors make those
decisions, so the host can prepare the next batch meanwhile and a CUDA graph can replay the step.
"""

import logging
from collections.abc import Callable, Sequence

import torch
from torch import Tensor

from muzero.accel.graphed import Graphed
from muzero.config.learner import LearnerConfig
from muzero.learner.averaging import WeightAverage
from muzero.learner.device.transfer import Download
from muzero.learner.diagnostics import LearnerReport, read_results
from muzero.learner.gradient_check import is_builtin
from muzero.learner.inputs import Inputs
from muzero.learner.losses.ownership import OwnershipLoss
from muzero.learner.optimizer import step_on_device
from muzero.network.base import MuZeroNetwork

logger = logging.getLogger(__name__)

Backward = Callable[[Inputs], tuple[dict[str, Tensor], Tensor]]
"""Computes the gradients of a batch. Returns the metrics, and `pack_results` of them."""


def can_capture(network: MuZeroNetwork, config: LearnerConfig, reads_batches: bool) -> bool:
    """Returns whether a CUDA graph would compute the same step, and logs the reason if not."""
    has_custom_loss = any(type(x) is not OwnershipLoss for x in network.auxiliary_losses.values())
    is_custom = not is_builtin(network) or has_custom_loss
    if reads_batches:
        reason = "one of its losses prepares each batch on the host"
    elif config.imagination_interval > 1:
        reason = f"with learner.imagination_interval={config.imagination_interval}, steps differ"
    elif config.compile:
        reason = "learner.compile=true"
    elif is_custom and not config.cuda_graph:
        reason = (
            "a graph would not rerun the Python code of a custom network or loss; set "
            "learner.cuda_graph=true if that code does the same in every step"
        )
    else:
        return True
    logger.info("the learner step runs without a CUDA graph: %s", reason)
    return False


class DeviceStep:
    """Computes, clips and applies the gradients and updates the weight average, all on the device.

    Args:
        finish: Called after the optimizer step.
        gradients: Returns the gradients that `backward` has computed.
        buffers: The network's buffers, which a skipped step restores.
        is_captured: Whether to replay the step as a CUDA graph.
    """

    def __init__(
        self,
        backward: Backward,
        finish: Callable[[], None],
        gradients: Callable[[], list[Tensor]],
        optimizer: torch.optim.Optimizer,
        buffers: Sequence[Tensor],
        average: WeightAverage | None,
        *,
        max_gradient_norm: float,
        device: torch.device,
        is_captured: bool,
    ) -> None:
        self._backward, self._finish, self._gradients = backward, finish, gradients
        self._optimizer, self._buffers = optimizer, buffers
        self._average, self._max_norm, self._device = average, max_gradient_norm, device
        self._metric_names: list[str] = []
        self._run: Callable[..., Tensor] = self._step
        if is_captured:
            self._run = Graphed(self._step, device, "the learner step")

    def launch(
        self, inputs: Inputs, learning_rate: float, step: int
    ) -> Callable[[], LearnerReport]:
        """Starts learner step `step`. Returns a function that waits for its report."""
        average_rate = 0.0 if self._average is None else self._average.rate(step)
        rates = (torch.full((), x, device=self._device) for x in (learning_rate, average_rate))
        download = Download(self._run(inputs, *rates))
        names = self._metric_names  # the next step may have others
        return lambda: read_results(names, download.result())

    def _step(self, inputs: Inputs, rate: Tensor, average_rate: Tensor) -> Tensor:
        saved_buffers = [buffer.clone() for buffer in self._buffers]
        try:
            scalars, results = self._backward(inputs)
            self._metric_names = list(scalars)
            norm = scalars["gradient_norm"]
            is_finite = scalars["loss"].isfinite() & norm.isfinite()
            for buffer, saved in zip(self._buffers, saved_buffers, strict=True):
                buffer.copy_(torch.where(is_finite, buffer, saved))
            if self._max_norm > 0.0:
                torch._foreach_mul_(self._gradients(), (self._max_norm / norm).clamp(max=1.0))
            step_on_device(self._optimizer, rate, is_finite)
            self._finish()
        finally:  # a failed capture leaves gradients that were never computed
            self._optimizer.zero_grad(set_to_none=True)
        if self._average is not None:
            self._average.move(average_rate * is_finite)
        return results
