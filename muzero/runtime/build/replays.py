"""Creates a run's replay buffer. Avoids importing torch, which replay shards do not load."""

import numpy as np

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.replay.buffer import ReplayBuffer


def make_replay(
    config: Config, spec: EnvSpec, *, insert_quantum: int, seed: np.random.SeedSequence
) -> ReplayBuffer:
    """Returns an empty replay buffer.

    Args:
        insert_quantum: Maximum number of positions inserted at once.
    """
    return ReplayBuffer(
        spec,
        config.replay,
        config.targets,
        num_unroll_steps=config.learner.num_unroll_steps,
        with_next_observation=config.learner.uses_next_observation
        or config.network.num_chance_codes > 0
        or getattr(config.network, "action_values", False)
        or getattr(config.network, "transition_size", 0) > 0,
        batch_size=config.learner.batch_size,
        insert_quantum=insert_quantum,
        generator=np.random.default_rng(seed),
    )
