"""Auxiliary losses that compare the samples of a batch with each other."""

from abc import abstractmethod

from muzero.learner.auxiliary import AuxiliaryLoss
from muzero.learner.inputs import Inputs
from muzero.replay.batch import Batch


class BatchLoss(AuxiliaryLoss):
    """An `AuxiliaryLoss` that sees each batch before augmentation and has no importance weights.

    Importance weights correct the probability of one sample. They cannot correct a term that also
    depends on which other samples are in the batch.
    """

    @abstractmethod
    def begin_step(self, batch: Batch, inputs: Inputs, step: int) -> None:
        """Prepares the next call of `forward`. Runs without gradients and outside `torch.compile`.

        Args:
            inputs: The batch on the learner's device, before augmentation.
            step: The learner step. Seed any randomness with it, so that resumed runs are identical.
        """
