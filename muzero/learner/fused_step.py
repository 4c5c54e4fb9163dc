"""The interface of a kernel that takes a whole learner step on a CPU, without autograd."""

from pkgutil import resolve_name
from typing import Any, Protocol

import numpy.typing as npt
import torch

from muzero.config.algorithms import own_network
from muzero.learner.diagnostics import LearnerReport
from muzero.learner.objective import Objective
from muzero.replay.batch import Batch


class FusedStep(Protocol):
    """Trains the network of `objective`, and keeps the state of `optimizer` up to date."""

    replaces: str
    """The classes whose results it reproduces, for messages."""

    def __init__(self, objective: Any, optimizer: torch.optim.Optimizer) -> None: ...

    def accepts(self, batch: Batch) -> bool:
        """Returns whether a batch has everything that the step reads."""

    def step(
        self, batch: Batch, weight: npt.NDArray[Any], step: int, rate: float, *, all_metrics: bool
    ) -> LearnerReport | None:
        """Takes a step. Returns None, and changes nothing, if its result is not finite."""


def fused_step_for(objective: Objective[Any], optimizer: torch.optim.Optimizer) -> FusedStep | None:
    """Returns the step that the table of algorithms has for a network and its settings, or None."""
    own = own_network(type(objective.network))
    if own is None or own.fused_step is None:
        return None
    step: FusedStep | None = resolve_name(own.fused_step)(objective, optimizer)
    return step
