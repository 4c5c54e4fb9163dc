"""Checkpoints that are written atomically and verified when they are read."""

from muzero.checkpoint.manager import CheckpointManager
from muzero.checkpoint.parts import Part
from muzero.checkpoint.reader import Checkpoint, CheckpointError

__all__ = ["Checkpoint", "CheckpointError", "CheckpointManager", "Part"]
