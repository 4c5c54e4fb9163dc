"""Imports the user's modules that settings name."""

import importlib
import importlib.util
import os
import re
import sys
from pathlib import Path


def import_user_module(module: str, setting: str) -> None:
    """Imports a module, searching the working directory last.

    Installed commands do not have the working directory on their path by default.

    Args:
        setting: The setting that names the module, for error messages.

    Raises:
        ValueError: The module cannot be imported.
    """
    here = os.getcwd()
    if "" not in sys.path and here not in sys.path:
        sys.path.append(here)
    importlib.invalidate_caches()
    if _is_running_script(module):
        sys.modules[module] = sys.modules["__main__"]  # do not run the script twice
    try:
        importlib.import_module(module)
    except ModuleNotFoundError as error:
        missing = error.name or module
        if module != missing and not module.startswith(f"{missing}."):
            raise ValueError(
                f"{setting}: cannot import {module}, which needs {missing}: pip install "
                f"{missing.partition('.')[0]}"
            ) from error
        raise ValueError(
            f"{setting}: cannot import {module}: No module named {missing!r}, neither installed "
            f"nor in the working directory, {here}; change to the directory that has "
            f"{missing.partition('.')[0]}.py, or add it to PYTHONPATH"
        ) from error


def is_unguarded_script(module: str) -> bool:
    """Returns whether `module` is the running script and lacks a main guard.

    Importing such a script would start another training run.
    """
    main = sys.modules["__main__"]
    if sys.modules.get(module) is not main and not _is_running_script(module):
        return False
    source = Path(str(main.__file__)).read_bytes()
    return re.search(rb"^\s*if\b.*__name__", source, re.MULTILINE) is None


def _is_running_script(module: str) -> bool:
    script = getattr(sys.modules["__main__"], "__file__", None)
    if script is None or not os.path.isfile(script):  # interactive, or `python -`
        return False
    if module in sys.modules or "." in module:
        return False
    found = importlib.util.find_spec(module)
    origin = None if found is None else found.origin  # `built-in` is not a file
    return origin is not None and os.path.isfile(origin) and os.path.samefile(origin, script)
