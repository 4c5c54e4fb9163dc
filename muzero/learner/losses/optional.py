"""The base class of the built-in losses that a weight in `LearnerConfig` turns on."""

from typing import ClassVar

import torch
from torch import Tensor

from muzero.learner.auxiliary import AuxiliaryLoss
from muzero.learner.context import Context
from muzero.learner.inputs import Inputs
from muzero.replay.batch import Batch


class OptionalLoss(AuxiliaryLoss):
    """An `AuxiliaryLoss` in `OPTIONAL_LOSSES`, which can use the parts of the learner.

    It is not registered in the network, so it cannot have trained parameters of its own.
    """

    requires: ClassVar[frozenset[str]] = frozenset()
    """What the learner and the replay buffer must provide; the constants are in `context.py`."""
    trains_projection: ClassVar[bool] = False
    """Whether `network.simsiam` gets a gradient."""
    reads_batches: ClassVar[bool] = False
    """Whether `read_batch` is defined."""

    def __init__(self, weight: float, context: Context) -> None:
        super().__init__(weight)
        self.context = context

    def draw(self, inputs: Inputs, rng: torch.Generator) -> dict[str, Tensor]:
        """Samples random numbers on the host, which `forward` finds in `inputs.draws`."""
        return {}

    def read_batch(self, batch: Batch, inputs: Inputs, step: int) -> None:
        """Prepares the next call of `forward`. Runs without gradients and outside `torch.compile`.

        Args:
            inputs: The batch on the learner's device, before augmentation.
            step: The learner step. Seed any randomness with it, so that resumed runs are identical.
        """
