"""Finds the code that a run uses, and its commits: the trainer, custom modules and the script."""

import hashlib
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.store import plain_settings
from muzero.envs.named_objects import is_anonymous
from muzero.host import user_code
from muzero.storage.code_record import Source

_TRAINER = ("muzero", "mcts", "reanalyze")
_NAMES_CODE = re.compile(r"(\w+(?:\.\w+)*):\S+")
_GIT_SECONDS = 20.0
_SEEN: dict[ModuleType, tuple[object, Source]] = {}
"""A sweep keeps running the code that it has imported, even if the files are edited meanwhile."""


def sources_of(config: Config) -> dict[str, Source]:
    """Returns the state of the code, by top-level module. Call it after building the run."""
    sources: dict[str, Source] = {}
    for name in ("muzero", *sorted(set(_named_modules(config))), "__main__"):
        module = sys.modules.get(name)
        file = Path(getattr(module, "__file__", None) or "")
        if module is None or file.suffix != ".py" or not file.is_file():
            continue  # a notebook, a command such as muzero-train, or text that names no module
        if name == "__main__" and (_is_installed(module) or _package(module) in _TRAINER):
            continue  # a launcher, such as `python -m ipykernel_launcher`
        sources.setdefault(name.partition(".")[0], source_of(module))
    return sources


def source_of(module: ModuleType) -> Source:
    """Returns the state of a module's top-level package, as of the first run that used it."""
    # `importlib.reload` replaces the spec.
    if module not in _SEEN or _SEEN[module][0] is not module.__spec__:
        _SEEN[module] = module.__spec__, _read_source(module)
    return _SEEN[module][1]


def _read_source(module: ModuleType) -> Source:
    file = Path(str(module.__file__)).resolve()
    version = getattr(sys.modules.get(_package(module)), "__version__", None)
    version = version if isinstance(version, str) else None

    # A file can lie inside a repository without being part of it.
    if not _is_installed(module) and _git(file.parent, "ls-files", "--", file.name):
        commit = _git(file.parent, "rev-parse", "--verify", "HEAD")
        changes = _git(file.parent, "diff-index", "--patch", "--full-index", "HEAD", "--")
        if commit is not None and changes is not None:
            return Source(version, commit.decode().strip(), _digest([changes]) if changes else None)

    packages = _TRAINER if _package(module) == "muzero" else (_package(module),)
    folders = [each for name in packages for each in getattr(sys.modules.get(name), "__path__", ())]
    files = [path for folder in folders for path in sorted(Path(folder).rglob("*.py"))] or [file]
    readable = (path for path in files if os.access(path, os.R_OK) and path.is_file())
    return Source(version, None, _digest(map(Path.read_bytes, readable)))


def _named_modules(config: Config) -> Iterator[str]:
    """Yields the modules that the settings name, as in `network.target=module:Class`."""
    for text in _texts(plain_settings(config)):
        if is_anonymous(text):
            yield getattr(user_code.recall(text), "__module__", "")
        elif found := _NAMES_CODE.fullmatch(text):
            yield found[1]
    if isinstance(config.env, GymConfig) and config.env.factory is None:
        import gymnasium

        spec = gymnasium.registry.get(config.env.id.rpartition(":")[2])
        if entry := spec and (spec.entry_point or spec.vector_entry_point):
            yield entry.partition(":")[0] if isinstance(entry, str) else entry.__module__


def _texts(node: Any) -> Iterator[str]:
    if isinstance(node, str):
        yield node
    elif isinstance(node, dict | list):
        for value in node.values() if isinstance(node, dict) else node:
            yield from _texts(value)


def _full_name(module: ModuleType) -> str:
    """Returns the name of a module, also if `python -m` runs it as `__main__`."""
    return module.__spec__.name if module.__spec__ else module.__name__


def _package(module: ModuleType) -> str:
    return _full_name(module).partition(".")[0]


def _is_installed(module: ModuleType) -> bool:
    """Returns whether an installer has put the module where it is, as its metadata shows."""
    file = Path(str(module.__file__)).resolve()
    depth = _full_name(module).count(".") + (file.name == "__init__.py")
    return any(any(folder.glob("*.dist-info")) for folder in file.parents[: depth + 1])


def _git(folder: Path, *arguments: str) -> bytes | None:
    """Returns the output of a Git command; None without Git, a repository or a commit."""
    # Inside a Git hook, variables such as GIT_DIR point to another repository.
    environment = {name: x for name, x in os.environ.items() if not name.startswith("GIT_")}
    try:
        return subprocess.run(
            ["git", "--literal-pathspecs", *arguments],
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=_GIT_SECONDS,
            check=True,
        ).stdout
    except OSError, subprocess.SubprocessError:
        return None


def _digest(contents: Iterable[bytes]) -> str:
    return hashlib.sha256(b"".join(contents)).hexdigest()[:10]
