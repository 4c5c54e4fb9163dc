"""How kernels are compiled, those of this package and of others.

They run without numba's memory management: it would count references to every array at every call between kernels,
several times the work of the call. So nothing can be allocated in them, which numba refuses when it compiles.
"""

import hashlib
import os
import stat
import tempfile
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import Path
from typing import Any, TypeVar, cast

from numba import config, njit, types

from mcts.compile_once import SharedCache

_F = TypeVar("_F", bound=Callable[..., Any])
_OPTIONS: dict[str, Any] = {"error_model": "numpy", "_nrt": False}


def inlined(function: _F) -> _F:
    """Decorate what kernels call: becomes part of each of them."""
    return cast(_F, _with_plain_integers(njit(forceinline=True, **_OPTIONS)(function)))


def _with_plain_integers(compiled: Any) -> Any:
    """Have kernels give `compiled` their integers as int64.

    Numba would compile it for 0, int32 and int64 each, and again what it calls: half of the time until a first search.
    """
    find = compiled.get_call_template

    def find_plain(arguments: Iterable[Any], named: dict[str, Any]) -> Any:
        return find(tuple(map(_plain, arguments)), named)

    compiled.get_call_template = find_plain
    return compiled


def _plain(kind: Any) -> Any:
    kind = types.unliteral(kind)
    return types.int64 if kind in types.signed_domain else kind


def kernel(function: _F) -> _F:
    """Decorate what Python calls, made of files of its own folder: see `compile_kernel`."""
    return compile_kernel(function, sources_beside(function))


def compile_kernel(function: _F, sources: str) -> _F:
    """Compile what Python calls: once, kept on disk as `keep` says, run without the interpreter's lock."""
    compiled = _with_plain_integers(njit(nogil=True, **_OPTIONS)(function))
    keep(compiled, sources)
    return cast(_F, compiled)


def compiled(**options: Any) -> Callable[[_F], _F]:
    """Decorate what may allocate arrays, with numba's `options`; otherwise as `kernel`."""

    def decorate(function: _F) -> _F:
        made = njit(nogil=True, **options)(function)
        keep(made, sources_beside(function))
        return cast(_F, made)

    return decorate


def keep(compiled: Any, sources: str) -> None:
    """Have numba keep on disk what it compiles of `compiled`, as long as `sources` stay the same.

    Numba itself watches only the file that a function stands in, and does not see when another's constants or functions,
    which are part of the compiled code, have changed: `sources` is a digest of all files that it is made of.
    Without a place to write to, code is compiled in each process.
    """
    try:
        compiled.enable_caching()
    except RuntimeError:  # installed read-only, for a user without a home
        folder = _private_folder()
        if folder is None:
            return
        config.CACHE_DIR = folder  # type: ignore[attr-defined]
        compiled.enable_caching()
    cache_file = compiled._cache._cache_file
    cache_file._source_stamp = (cache_file._source_stamp, sources)
    compiled._cache = SharedCache(compiled._cache)


@cache
def _private_folder() -> str | None:
    """A folder for compiled code among the temporary files, the same one for all processes of a user; None if there is none."""
    try:
        folder = Path(tempfile.gettempdir(), f"muzero-compiled-{os.getuid()}")
        folder.mkdir(mode=0o700, exist_ok=True)
        found = folder.lstat()
    except OSError:
        return None
    # Code is loaded from there: nobody else may have made it, or write to it.
    is_ours = stat.S_ISDIR(found.st_mode) and found.st_uid == os.getuid()
    return str(folder) if is_ours and not found.st_mode & 0o022 else None


def digest_of(paths: Iterable[Path]) -> str:
    """A digest of what the files hold, in the order of their names."""
    digest = hashlib.sha256()
    for path in sorted(paths):
        digest.update(path.read_bytes())
    return digest.hexdigest()


def files_with(folder: Path, *marks: bytes) -> list[Path]:
    """The Python files of a folder that hold one of `marks`."""
    files = folder.glob("*.py")
    return [path for path in files if any(mark in path.read_bytes() for mark in marks)]


def sources_beside(function: Callable[..., Any]) -> str:
    """A digest of the files with compiled code in a function's folder."""
    return _sources_in(Path(function.__code__.co_filename).parent)


@cache
def _sources_in(folder: Path) -> str:
    # This file holds the marks, and so is one of those of its package.
    return digest_of(files_with(folder, b"mcts.jit", b"llvmlite"))
