"""Numba decorators and on-disk caching for the kernels of this and other packages.

Kernels run without Numba's reference counting, which would update every array's count on every call
between kernels and cost several times as much as the call itself. As a result, kernels cannot
allocate arrays; Numba rejects any that try at compile time.
"""

import hashlib
import os
import stat
import tempfile
from collections.abc import Callable, Iterable
from functools import cache, cached_property
from pathlib import Path
from typing import Any, cast

from numba import config, njit, types
from numba.core.registry import CPUDispatcher

from mcts.compile_once import SharedCache

_OPTIONS: dict[str, Any] = {"error_model": "numpy", "_nrt": False, "no_cfunc_wrapper": True}


def inlined[F: Callable[..., Any]](function: F) -> F:
    """Compile a helper that is inlined into the kernels that call it."""
    options = {"nopython": True, "forceinline": True, "no_cpython_wrapper": True, **_OPTIONS}
    return cast(F, _with_plain_integers(_Helper(function, targetoptions=options)))


class _Helper(CPUDispatcher):
    """Function without an entry point for Python, which takes longer to compile than its body."""

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        return self._for_python(*arguments, **named)

    @cached_property
    def _for_python(self) -> Any:
        return njit(**_OPTIONS)(self.py_func)


def _with_plain_integers(compiled: Any) -> Any:
    """Make kernels pass all signed integers to `compiled` as int64.

    Otherwise Numba compiles it, and everything it calls, separately for literals, int32 and int64,
    which doubles the time until the first search.
    """
    find = compiled.get_call_template

    def find_plain(arguments: Iterable[Any], named: dict[str, Any]) -> Any:
        return find(tuple(map(_plain, arguments)), named)

    compiled.get_call_template = find_plain
    return compiled


def _plain(kind: Any) -> Any:
    kind = types.unliteral(kind)
    return types.int64 if kind in types.signed_domain else kind


def kernel[F: Callable[..., Any]](function: F) -> F:
    """Apply `compile_kernel` to a function whose dependencies `sources_beside` finds."""
    return compile_kernel(function, sources_beside(function))


def compile_kernel[F: Callable[..., Any]](function: F, sources: str) -> F:
    """Compile an entry point that releases the GIL and is cached on disk (see `keep`)."""
    compiled = _with_plain_integers(njit(nogil=True, **_OPTIONS)(function))
    keep(compiled, sources)
    return cast(F, compiled)


def compiled[F: Callable[..., Any]](**options: Any) -> Callable[[F], F]:
    """Like `kernel`, but allows array allocation and passes `options` to Numba."""

    def decorate(function: F) -> F:
        settings: dict[str, Any] = {"no_cfunc_wrapper": True, **options}
        made = njit(nogil=True, **settings)(function)
        keep(made, sources_beside(function))
        return cast(F, made)

    return decorate


def keep(compiled: Any, sources: str) -> None:
    """Enable Numba's disk cache for `compiled`, and invalidate it when `sources` changes.

    Numba only tracks the file that defines a function, so it misses changes to constants and
    helpers from other files. `sources` is a digest of all files the function depends on. If there
    is no writable cache directory, each process compiles the function itself.
    """
    try:
        compiled.enable_caching()
    except RuntimeError:  # read-only installation and no home directory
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
    """Return a per-user cache directory under the temp directory, or None if unavailable."""
    try:
        folder = Path(tempfile.gettempdir(), f"muzero-compiled-{os.getuid()}")
        folder.mkdir(mode=0o700, exist_ok=True)
        found = folder.lstat()
    except OSError:
        return None
    # Code is loaded from this directory, so no other user may own it or write to it.
    is_ours = stat.S_ISDIR(found.st_mode) and found.st_uid == os.getuid()
    return str(folder) if is_ours and not found.st_mode & 0o022 else None


def digest_of(paths: Iterable[Path]) -> str:
    """Return a digest of the files' contents, in sorted path order."""
    digest = hashlib.sha256()
    for path in sorted(paths):
        digest.update(path.read_bytes())
    return digest.hexdigest()


def files_with(folder: Path, *marks: bytes) -> list[Path]:
    """Return the Python files in `folder` that contain any of `marks`."""
    files = folder.glob("*.py")
    return [path for path in files if any(mark in path.read_bytes() for mark in marks)]


def sources_beside(function: Callable[..., Any]) -> str:
    """Return a digest of the files with compiled code in the function's directory.

    It also covers the directories of the compiled helpers that the function's module has imported.
    """
    helpers = (x.py_func for x in function.__globals__.values() if isinstance(x, CPUDispatcher))
    folders = {Path(each.__code__.co_filename).parent for each in (function, *helpers)}
    return "".join(map(_sources_in, sorted(folders)))


@cache
def _sources_in(folder: Path) -> str:
    # This file contains the markers itself, so it is part of its own package's digest.
    return digest_of(files_with(folder, b"mcts.jit", b"llvmlite"))
