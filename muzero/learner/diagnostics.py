"""The report of a learner step, and diagnostics for diverged runs. Shapes: `B` batch size."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

from muzero.learner.inputs import Inputs
from muzero.network.base import MuZeroNetwork


class TrainingDiverged(RuntimeError):
    """Too many consecutive steps had a NaN or infinite loss or gradient. None was applied."""


@dataclass(frozen=True, slots=True)
class LearnerReport:
    """The result of a learner step."""

    metrics: dict[str, float]
    """Metrics by name.

    `loss`, `gradient_norm` and `learning_rate` are present at every step. The losses by term and
    the diagnostics are present every `metrics_interval` steps.
    """
    priorities: npt.NDArray[np.float32]
    """`[B]` new replay priorities: `|value - value target|` at the root, before the update."""
    skipped: bool
    """Whether the loss or gradient was not finite. If so, ignore `priorities`; nothing changed."""


def pack_results(scalars: Mapping[str, Tensor], priorities: Tensor) -> Tensor:
    """Returns the scalars followed by the new priorities `[B]`, for one transfer to the host."""
    return torch.cat([torch.stack(list(scalars.values())), priorities])


def read_results(names: Sequence[str], numbers: npt.NDArray[np.float32]) -> LearnerReport:
    """Unpacks the result of `pack_results`, whose scalars are called `names`."""
    metrics = dict(zip(names, numbers[: len(names)].tolist(), strict=True))
    is_finite = math.isfinite(metrics["loss"]) and math.isfinite(metrics["gradient_norm"])
    return LearnerReport(metrics, numbers[len(names) :], skipped=not is_finite)


def divergence_report(network: MuZeroNetwork, inputs: Inputs, metrics: Mapping[str, float]) -> str:
    """Lists the non-finite gradients and weights, and the range of each input."""
    lines = [f"  loss {metrics['loss']:g}, gradient norm {metrics['gradient_norm']:g}"]
    for name, parameter in network.named_parameters():
        if parameter.grad is not None and not bool(parameter.grad.isfinite().all()):
            lines.append(f"  gradient of {name} is not finite")
        if not bool(parameter.detach().isfinite().all()):
            lines.append(f"  weights of {name} are not finite")
    for name in ("observation", "reward", "value", "policy", "weight"):
        tensor: Tensor = getattr(inputs, name)
        low, high = tensor.float().min().item(), tensor.float().max().item()
        lines.append(f"  {name} from {low:g} to {high:g}")
    return "\n".join(lines)
