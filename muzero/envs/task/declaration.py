"""Reads what an environment declares about its task, in `metadata["muzero"]`."""

from contextlib import closing
from typing import Any

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.task.description import merged_declarations


def declaration(config: EnvConfig) -> dict[str, Any]:
    """Returns the declared properties of the task, and the entries for layouts.

    Raises:
        ValueError: The declaration is not a dict.
    """
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel.loading import load_game  # only it needs OpenSpiel

        return merged_declarations(config.name, [load_game(config)])
    if not isinstance(config, GymConfig):
        return {}
    from muzero.envs.gym.creation import make_gym  # other environments need no Gymnasium
    from muzero.envs.gym.declaration import declared_by

    with closing(make_gym(config)) as env:
        return declared_by(config.name, env)
