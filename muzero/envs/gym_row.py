"""The import path of release 7aa07f9."""

from muzero.envs.gym.adapter import Row, make_row
from muzero.envs.gym.creation import make_gym

__all__ = ["Row", "make_gym", "make_row"]
