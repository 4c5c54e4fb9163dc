"""Creates a run's replay buffer. Avoids importing torch, which replay shards do not load."""

import numpy as np

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.replay.buffer import ReplayBuffer


def make_replay(
    config: Config,
    spec: EnvSpec,
    *,
    with_next_observation: bool = False,
    insert_quantum: int,
    seed: np.random.SeedSequence,
) -> ReplayBuffer:
    """Returns an empty replay buffer.

    Args:
        with_next_observation: `Builder.needs_next_observation`.
        insert_quantum: Maximum number of positions inserted at once.
    """
    return ReplayBuffer(
        spec,
        config.replay,
        config.targets,
        num_unroll_steps=config.learner.num_unroll_steps,
        with_next_observation=with_next_observation,
        batch_size=config.learner.batch_size,
        insert_quantum=insert_quantum,
        generator=np.random.default_rng(seed),
    )
