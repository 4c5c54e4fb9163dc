"""The learner: loss, schedule, optimiser, weights that act."""

from muzero.learner.auxiliary import AuxiliaryLoss, AuxiliaryOutput
from muzero.learner.diagnostics import LearnerReport, TrainingDiverged
from muzero.learner.learner import Learner

__all__ = ["AuxiliaryLoss", "AuxiliaryOutput", "Learner", "LearnerReport", "TrainingDiverged"]
