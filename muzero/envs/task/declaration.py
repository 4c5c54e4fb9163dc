"""Reads what an environment declares about its task, in `metadata["muzero"]`."""

from contextlib import closing
from typing import Any

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.task.description import METADATA_KEY, merged_declarations


def declaration(config: EnvConfig) -> dict[str, Any]:
    """Returns the declared properties of the task, and the entries for layouts.

    Raises:
        ValueError: The declaration is not a dict, or an entry is outside of it.
    """
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel.loading import load_game  # only it needs OpenSpiel

        return checked_declarations(config.name, [load_game(config)])
    if not isinstance(config, GymConfig):
        return {}
    from muzero.envs.gym.creation import make_gym  # other environments need no Gymnasium
    from muzero.envs.gym.declaration import declaring_layers

    with closing(make_gym(config)) as env:
        return checked_declarations(config.name, declaring_layers(env))


def checked_declarations(name: str, owners: list[Any]) -> dict[str, Any]:
    """Merges the declarations for a new run. Raises ValueError if an entry is in another place."""
    declared = merged_declarations(name, owners)
    misplaced = {}
    for owner in owners:
        if (getattr(owner, "metadata", None) or {}).get("table") is not None:
            misplaced["table"] = 'metadata["table"]'
        if getattr(owner, "action_layout", None) is not None:
            misplaced["action_layout"] = "the attribute action_layout"

    # Ignoring such an entry would train on a guess instead of what the author stated.
    for key, place in misplaced.items():
        if key not in declared:
            raise ValueError(
                f'{name}: {place} is not read; move it to metadata["{METADATA_KEY}"]["{key}"], or '
                "rename it if it means something else"
            )
    return declared
