"""Limits on episodes and on the replay buffer that follow from the kind of observation."""

from math import prod

from muzero.config.environments import AtariConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.train.resolve.command import Settings

FRAME_BYTES = 10**9
"""Limits the replay buffer, which each checkpoint also holds."""
ATARI_LIMITS: Settings = {"env.max_episode_steps": 5_000, "evaluation.max_episode_steps": 27_000}
"""Keeps a stuck game from filling the buffer. Evaluation plays whole games."""


def atari_episodes(config: Config) -> Settings:
    """Returns where the training episodes of an Atari game end."""
    if not isinstance(config.env, AtariConfig):
        return {}
    # Losing a life costs little score, and would be learned late.
    settings: Settings = {"env.episodic_life": True}
    return settings | ATARI_LIMITS if config.env.max_episode_steps is None else settings


def capacity_limit(config: Config, spec: EnvSpec) -> Settings:
    """Returns a lower capacity of the replay buffer, if its frames would take too much memory."""
    affordable = FRAME_BYTES // (prod(spec.frame_shape) * spec.frame_dtype.itemsize)
    capacity = max(affordable, 10 * config.replay.min_size)
    return {"replay.capacity": capacity} if capacity < config.replay.capacity else {}
