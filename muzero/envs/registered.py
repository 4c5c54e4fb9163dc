"""Environments that a script or notebook has registered itself, for the other processes of its run, which do not execute it."""

import sys
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec

import cloudpickle

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.user_modules import is_unguarded_script

_RECEIVED: dict[str, bytes] = {}
"""Script name -> its registration, which this process passes on to its own children."""


def registration(config: EnvConfig) -> bytes | None:
    """How this process makes the environment; None if every process knows.

    A class of the main script or of a notebook is in it with its source; one of a module is imported from there.

    Raises:
        ValueError: It holds what cannot be sent, such as a lock.
    """
    if not isinstance(config, GymConfig) or config.factory is not None:
        return None
    module, _, environment_id = config.id.rpartition(":")
    if module and module in _RECEIVED:
        return _RECEIVED[module]
    if module and not is_unguarded_script(module):
        return None
    import gymnasium  # other games need none
    from gymnasium.envs.registration import find_highest_version, get_env_id, parse_env_id

    namespace, name, version = parse_env_id(environment_id)
    if version is None:  # as gymnasium.make understands it
        version = find_highest_version(namespace, name)
    spec = gymnasium.registry.get(get_env_id(namespace, name, version))
    if spec is None or str(spec.entry_point).startswith("gymnasium."):
        return None
    try:
        known: bytes = cloudpickle.dumps((module, spec))
    except Exception as error:  # whatever the class refers to may raise anything
        raise ValueError(
            f"env.id={config.id} was registered by this script or notebook, and cannot be sent to the run's other processes ({error}); "
            f"move it to a module of its own, such as my_games.py, and give env.id=my_games:{environment_id}"
        ) from error
    return known


def register(known: bytes | None) -> None:
    """Make this process know what `registration` told in another one."""
    if known is None:
        return
    import gymnasium

    script, spec = cloudpickle.loads(known)
    if script:  # counts as imported: running it would start another training run
        sys.modules.setdefault(script, module_from_spec(ModuleSpec(script, None)))
        _RECEIVED[script] = known
    gymnasium.registry.setdefault(spec.id, spec)
