"""Modules of the user's that register environments."""

import importlib
import importlib.util
import os
import re
import sys
from pathlib import Path


def import_user_module(module: str, setting: str) -> None:
    """Import a module; the present folder is searched too, behind all others, which commands do not do by themselves.

    Args:
        setting: That names it, for errors.

    Raises:
        ValueError: It cannot be imported.
    """
    here = os.getcwd()
    if "" not in sys.path and here not in sys.path:
        sys.path.append(here)
    importlib.invalidate_caches()
    if _is_running_script(module):
        sys.modules[module] = sys.modules["__main__"]  # its games are registered, once is enough
    try:
        importlib.import_module(module)
    except ModuleNotFoundError as error:
        missing = error.name or module
        if module != missing and not module.startswith(f"{missing}."):
            raise ValueError(
                f"{setting}: cannot import {module}, which needs {missing}: pip install {missing.partition('.')[0]}"
            ) from error
        raise ValueError(
            f"{setting}: cannot import {module}: No module named {missing!r}, neither installed nor in the present folder, {here}; "
            f"go to the folder that has {missing.partition('.')[0]}.py, or name that folder in PYTHONPATH"
        ) from error


def is_unguarded_script(module: str) -> bool:
    """Whether `module` is the running script and has no main guard, so that importing it would train again."""
    main = sys.modules["__main__"]
    if sys.modules.get(module) is not main and not _is_running_script(module):
        return False
    source = Path(str(main.__file__)).read_bytes()
    return re.search(rb"^\s*if\b.*__name__", source, re.MULTILINE) is None


def _is_running_script(module: str) -> bool:
    script = getattr(sys.modules["__main__"], "__file__", None)
    if script is None or not os.path.isfile(script):  # typed in, or `python -`
        return False
    if module in sys.modules or "." in module:
        return False
    found = importlib.util.find_spec(module)
    origin = None if found is None else found.origin  # `built-in` is no file
    return origin is not None and os.path.isfile(origin) and os.path.samefile(origin, script)
