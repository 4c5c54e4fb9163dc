"""Converts between the user's classes or functions and their names in a config, `module:name`."""

import hashlib
import re
import sys
from functools import reduce
from pathlib import Path
from typing import Any

from muzero.envs.user_modules import import_user_module, is_unguarded_script
from muzero.host import user_code

ANONYMOUS = "__local__"
"""Stands for the module of an object that has no importable name, such as a lambda."""


def name_of(target: Any) -> str:
    """Returns the name under which `load_named` finds a class or function.

    Raises:
        ValueError: It can neither be imported nor pickled.
    """
    module, name = getattr(target, "__module__", ""), getattr(target, "__qualname__", "")
    if name and _attribute(sys.modules.get(module), name) is target:
        return f"{_main_name() if module == '__main__' else module}:{name}"
    label = re.sub(r"\W", "", getattr(target, "__name__", type(target).__name__))
    # The digest keeps apart the lambdas of two runs in one process.
    name = f"{ANONYMOUS}:{label}_{hashlib.sha256(user_code.serialize(target)).hexdigest()[:8]}"
    user_code.remember(name, target)
    return name


def is_anonymous(name: str) -> bool:
    """Returns whether only the process that called `name_of`, and its workers, know `name`."""
    return name.startswith(f"{ANONYMOUS}:")


def load_named(name: str, setting: str) -> Any:
    """Returns the class or function `module:name`, importing its module if necessary.

    Args:
        setting: The setting that holds the name, for error messages.

    Raises:
        ValueError: The name is malformed, or nothing has that name.
    """
    if not re.fullmatch(r"\w+(\.\w+)*:\w+(\.\w+)*", name):
        raise ValueError(
            f"{setting}={name} must have the form module:name, such as my_code:MyClass"
        )
    if is_anonymous(name) or user_code.was_received(name):
        target = user_code.recall(name)
    else:
        target = _imported(name, f"{setting}={name}")
    if target is None:
        raise ValueError(
            f"{setting}={name} was a lambda or a local definition, which this process does not "
            "know; "
            "pass it to muzero.train('resume=...') again, or define it at the top level of a "
            "module "
            "and put its module:name into the run's config.yaml"
        )
    user_code.note_module(getattr(target, "__module__", ""))
    return target


def _imported(name: str, setting: str) -> Any:
    module, _, attribute = name.partition(":")
    user_code.note_module(module)
    if module not in sys.modules:
        import_user_module(module, setting)
    target = _attribute(sys.modules[module], attribute)
    if target is None and module == "__main__":
        raise ValueError(
            f"{setting} was defined in a notebook, or in a script without a main guard. Define "
            f"{attribute} "
            "again before loading the run in Python (muzero.load_agent, muzero.export_agent). For "
            "the commands, move it to a module and put its module:name into the run's config.yaml"
        )
    if target is None:
        raise ValueError(f"{setting}: the module {module} has no {attribute}")
    if sys.modules[module] is sys.modules["__main__"]:
        user_code.remember(name, target)  # workers must not run the script again
    return target


def _attribute(module: object, name: str) -> Any:
    return reduce(lambda owner, part: getattr(owner, part, None), name.split("."), module)


def _main_name() -> str:
    """Returns the name by which later commands can import the running script, else `__main__`."""
    main = sys.modules["__main__"]
    script = Path(getattr(main, "__file__", None) or "")
    if script.suffix != ".py" or not script.is_file() or is_unguarded_script("__main__"):
        return "__main__"
    name = script.stem if getattr(main, "__spec__", None) is None else main.__spec__.name  # type: ignore[union-attr]
    if not re.fullmatch(r"\w+(\.\w+)*", name) or sys.modules.setdefault(name, main) is not main:
        return "__main__"
    return name
