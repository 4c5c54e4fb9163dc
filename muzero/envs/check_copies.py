"""The import path of release 7aa07f9."""

from muzero.envs.gym.check_copies import check_copies

__all__ = ["check_copies"]
