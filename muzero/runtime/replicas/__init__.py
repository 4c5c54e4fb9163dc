"""Data-parallel learners (`learner.replicas`); the first one runs in the runtime's process."""

from muzero.runtime.replicas.base import Finished, Replicas
from muzero.runtime.replicas.make import make_replicas

__all__ = ["Finished", "Replicas", "make_replicas"]
