"""Registry of the custom classes and functions that a config names, such as `network.target`.

Other processes cannot import what a script or a notebook defines. Such objects are stored here and
pickled by value with the config section that names them. They are never written to disk.
"""

import dataclasses
import traceback
from typing import Any

_OBJECTS: dict[str, Any] = {}
_SERIALIZED: dict[str, bytes] = {}
_RECEIVED: set[str] = set()
_MODULES: set[str] = set()


def serialize(target: Any) -> bytes:
    """Pickles a class or function; those that cannot be imported are pickled by value.

    Raises:
        ValueError: It refers to something that cannot be pickled, such as a lock.
    """
    import cloudpickle  # the commands import this module before they handle Ctrl-C

    try:
        serialized: bytes = cloudpickle.dumps(target)
    except Exception as error:  # pickling the objects it refers to can raise any exception
        raise ValueError(
            f"{target!r} cannot be sent to the run's other processes ({error}); "
            "define it at the top level of a module of its own"
        ) from error
    return serialized


def remember(name: str, target: Any) -> None:
    """Registers `target` as `name`, in this process and in any that receives a config with it."""
    if _OBJECTS.get(name) is not target:
        _SERIALIZED[name], _OBJECTS[name] = serialize(target), target


def was_received(name: str) -> bool:
    """Returns whether another process has sent the definition of `name`."""
    return name in _RECEIVED


def recall(name: str) -> Any:
    """Returns the object that was registered or received as `name`, or None."""
    if name not in _OBJECTS and name in _SERIALIZED:
        import cloudpickle

        # Unpickled lazily: a network imports torch, which replay shards do not need.
        _OBJECTS[name] = cloudpickle.loads(_SERIALIZED[name])
    return _OBJECTS.get(name)


def section_state(section: Any, name: str | None) -> tuple[dict[str, Any], dict[str, bytes]]:
    """Implements `__getstate__` for a config section.

    Returns:
        Its settings, and the pickled definition of `name` if that is registered.
    """
    settings = {field.name: getattr(section, field.name) for field in dataclasses.fields(section)}
    return settings, {name: _SERIALIZED[name]} if name in _SERIALIZED else {}


def restore_section(section: Any, state: tuple[dict[str, Any], dict[str, bytes]]) -> None:
    """Implements `__setstate__` for a config section, given the result of `section_state`."""
    settings, definitions = state
    for setting, value in settings.items():
        setattr(section, setting, value)
    for name, serialized in definitions.items():
        if name not in _SERIALIZED:
            _SERIALIZED[name] = serialized
            _RECEIVED.add(name)


def note_module(module: str) -> None:
    """Marks a module as user code, for `passed_through_user_code`."""
    if module.partition(".")[0] not in ("muzero", "torch"):
        _MODULES.add(module)


def passed_through_user_code(error: BaseException) -> bool:
    """Returns whether the traceback of `error` has a frame in a module marked as user code."""
    frames = traceback.walk_tb(error.__traceback__)
    return any(frame.f_globals.get("__name__") in _MODULES for frame, _ in frames)
