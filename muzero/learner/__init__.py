"""The learner: losses, optimizer, schedules and weight averaging. Start with `step.py`."""

from muzero.learner.auxiliary import AuxiliaryLoss, AuxiliaryOutput
from muzero.learner.diagnostics import LearnerReport, TrainingDiverged
from muzero.learner.learner import Learner

__all__ = ["AuxiliaryLoss", "AuxiliaryOutput", "Learner", "LearnerReport", "TrainingDiverged"]
