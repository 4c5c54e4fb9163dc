"""Sends environments registered by a script or notebook to the other processes of its run."""

import inspect
import sys
from dataclasses import replace
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec
from typing import Any

import cloudpickle

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.user_modules import is_unguarded_script
from muzero.host import user_code

_REGISTERED: set[str] = set()
"""The ids whose registration this process has received and applied."""


def share_registration(config: EnvConfig) -> None:
    """Makes pickled copies of `config` carry its registration. Raises as `registration` does."""
    if isinstance(config, GymConfig) and not user_code.was_received(config.id):
        user_code.remember(config.id, registration(config))


def receive_registration(config: GymConfig) -> None:
    """Applies the registration that came with `config` from another process, if there is one."""
    if user_code.was_received(config.id) and config.id not in _REGISTERED:
        register(user_code.recall(config.id))
        _REGISTERED.add(config.id)


def registration(config: EnvConfig) -> bytes | None:
    """Returns the pickled registration, or None if other processes can find the environment.

    Classes from the main script or a notebook are pickled by value, and others by reference.

    Raises:
        ValueError: The registration holds something that cannot be pickled, such as a lock.
    """
    if (
        not isinstance(config, GymConfig)
        or config.factory is not None
        or config.library != "gymnasium"
    ):
        return None
    module, _, environment_id = config.id.rpartition(":")
    if module and not is_unguarded_script(module):
        return None
    import gymnasium  # not needed by the other adapters
    from gymnasium.envs.registration import (
        find_highest_version,
        get_env_id,
        load_env_creator,
        parse_env_id,
    )

    namespace, name, version = parse_env_id(environment_id)
    if version is None:  # as in gymnasium.make
        version = find_highest_version(namespace, name)
    spec = gymnasium.registry.get(get_env_id(namespace, name, version))
    if spec is None or _is_builtin(spec):
        return None
    if str(spec.entry_point).startswith("__main__:"):  # other processes have another main module
        creator: Any = load_env_creator(str(spec.entry_point))
        spec = replace(spec, entry_point=creator)
    try:
        known: bytes = cloudpickle.dumps((module, spec))
    except Exception as error:  # whatever the class refers to may raise anything
        raise ValueError(
            f"env.id={config.id} was registered by this script or notebook, and cannot be sent to "
            f"the run's other processes ({error}); "
            "move it to a separate module, such as my_games.py, and set "
            f"env.id=my_games:{environment_id}"
        ) from error
    return known


def _is_builtin(spec: Any) -> bool:
    """Returns False for a variant of Gymnasium's own environments that a script has registered."""
    is_own = str(spec.entry_point or spec.vector_entry_point).startswith("gymnasium.")
    return is_own and f'"{spec.id}"' in inspect.getsource(sys.modules["gymnasium.envs"])


def register(known: bytes | None) -> None:
    """Registers the result of `registration` from another process."""
    if known is None:
        return
    import gymnasium

    script, spec = cloudpickle.loads(known)
    if script:  # counts as imported: running it would start another training run
        sys.modules.setdefault(script, module_from_spec(ModuleSpec(script, None)))
    gymnasium.registry[spec.id] = spec
