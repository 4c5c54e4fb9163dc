"""Compares the learner's kernels with PyTorch, by one step of throwaway learners on a batch."""

from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import NamedTuple

from torch import Tensor

from muzero.accel.verification import Results, find_difference, report_mismatch
from muzero.learner.diagnostics import LearnerReport
from muzero.network.base import MuZeroNetwork

_GRADIENTS = "exp_avg", "momentum_buffer"
"""After its first step, an optimizer holds a multiple of the gradient under one of these names."""


class Kernels(NamedTuple):
    """The kernels of a trial step. By default, it has none."""

    layers: Collection[type] | None = None
    """The classes of modules that `TrainingKernels` replace. Even none turns on the losses'."""
    is_fused: bool = False
    """Whether `FusedStep` takes the step."""


Trial = Callable[[Kernels, MuZeroNetwork], Results]
"""Trains a copy of a network for one step."""


def verify_layer_kernels(
    trial: Trial, network: MuZeroNetwork, layers: Collection[type], backend: str
) -> bool:
    """Returns whether `TrainingKernels` reproduce a step, and names the culprit if they do not."""
    difference = _difference(trial, network, Kernels(layers))
    if difference is None:
        return True

    # The first suspect has no kernel: a custom network or loss may fail by itself.
    name = type(network).__name__
    suspects = {name: Kernels(), "the cross-entropy losses or their Support": Kernels(())}
    suspects |= {kind.__name__: Kernels([kind]) for kind in layers}
    culprits = (each for each, only in suspects.items() if _difference(trial, network, only))
    report_mismatch(next(culprits, name), difference, "learner", backend)
    return False


def verify_fused_step(trial: Trial, network: MuZeroNetwork, name: str, backend: str) -> bool:
    """Returns whether `FusedStep` reproduces a step, and reports the classes `name` if not."""
    difference = _difference(trial, network, Kernels(is_fused=True))
    if difference is not None:
        report_mismatch(name, difference, "learner", backend)
    return difference is None


def step_results(
    report: LearnerReport, statistics: Mapping[str, Tensor], optimizer: Mapping[str, Tensor]
) -> Results:
    """Returns what is compared of a first step, given the result of `optimizer_tensors`."""
    losses = {name: x for name, x in report.metrics.items() if name.endswith("loss")}
    arrays = {name: x.detach().double().numpy() for name, x in statistics.items()}
    gradients = {
        key.rpartition("/")[0]: x.numpy()
        for key, x in optimizer.items()
        if key.endswith(_GRADIENTS)
    }
    return Results({**losses, "the mean priority": report.priorities.mean(), **arrays}, gradients)


def _difference(trial: Trial, network: MuZeroNetwork, kernels: Kernels) -> str | None:
    return find_difference(network, partial(trial, kernels), partial(trial, Kernels()))
