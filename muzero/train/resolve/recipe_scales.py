"""Finds the scales that a recipe or preset fitted to one task, and a command uses for another."""

import re
from collections.abc import Mapping

from muzero.config.checks.single import value_of
from muzero.config.compose import compose_unchecked
from muzero.config.dependent import SUPPORTS
from muzero.config.schema import Config
from muzero.config.store import config_groups

_FITTED = (
    "env.reward_scale",
    "env.return_bounds",
    "env.action_repeat",
    "env.max_episode_steps",
    *(f"network.{name}" for name in SUPPORTS),
)
"""With null, each of these is chosen for the environment."""


def inherited_scales(config: Config, given: Mapping[str, str]) -> str | None:
    """Returns a warning if `config` keeps scales that were fitted to another environment.

    Args:
        given: The overrides of its command. What they set is not inherited.
    """
    if given.keys().isdisjoint(("env", "env.id", "env.game", "env.factory")):
        return None
    pending = [name for name in _FITTED if name not in given and value_of(config, name) is not None]
    clauses, inherited = [], []
    # The environment's preset comes first: what it has fitted to this task is not inherited.
    for group in ("env", "experiment"):
        option = given.get(group, "").strip("'\"")
        if not pending or option == config.env.kind or option not in config_groups()[group]:
            continue
        origin = compose_unchecked([f"{group}={option}"])
        shared = [name for name in pending if value_of(origin, name) == value_of(config, name)]
        pending = [name for name in pending if name not in shared]
        if shared and _family(origin) != _family(config):
            values = " ".join(f"{name}={value_of(config, name)}" for name in shared)
            clauses.append(f"{group}={option} sets {values} for {_task(origin)}")
            inherited += shared
    if not inherited:
        return None
    return (
        f"{'; '.join(clauses)}. These may not suit {_task(config)}. To have them chosen for it, "
        f"add: {' '.join(f'{name}=null' for name in inherited)}"
    )


def _task(config: Config) -> str:
    return str(value_of(config, "env.id") or value_of(config, "env.game"))


def _family(config: Config) -> str:
    """Returns a name that tasks with the same scales share: a suite, or an id without a version."""
    if config.env.kind == "atari":
        return "atari"  # rewards are clipped
    return re.sub(r"/.*|-v\d+$|\(.*", "", _task(config))
