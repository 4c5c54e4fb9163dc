"""Batch sizes that leave out no environment of a batched simulator."""

from contextlib import closing

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.base import EnvSpec


def simulator_size(config: EnvConfig, spec: EnvSpec) -> int:
    """Returns the fewest environments that can be stepped: 1, unless a factory fixes the number."""
    if not spec.is_batched:
        return 1
    from muzero.envs.gym.creation import make_simulator  # needs gymnasium

    assert isinstance(config, GymConfig)
    with closing(make_simulator(config, 1).env) as env:
        return int(env.num_envs)


def whole_batch(wanted: int, size: int) -> int:
    """Rounds a number of environments up to whole simulators of this size."""
    return -(-wanted // size) * size
