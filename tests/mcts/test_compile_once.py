"""Processes that need the same compiled function wait for the first, with a timeout."""

import threading
from types import SimpleNamespace

import pytest

from mcts import compile_once
from mcts.compile_once import SharedCache


class Disk:
    """Minimal stand-in for Numba's cache of one function."""

    _impl = SimpleNamespace(filename_base="twice-7.py311")

    def __init__(self, folder, kept: dict) -> None:
        self.cache_path, self._kept = str(folder), kept

    def load_overload(self, signature, _):
        return self._kept.get(signature)

    def save_overload(self, signature, code) -> None:
        self._kept[signature] = code


@pytest.fixture
def caches(tmp_path) -> list[SharedCache]:
    kept: dict = {}
    return [SharedCache(Disk(tmp_path / "new", kept)) for _ in range(2)]


def test_second_process_loads_code_compiled_by_first(caches):
    first, second = caches
    assert first.load_overload("int64", None) is None
    found: list = []
    waiting = threading.Thread(target=lambda: found.append(second.load_overload("int64", None)))
    waiting.start()
    waiting.join(0.3)
    assert waiting.is_alive() and found == []
    first.save_overload("int64", "code")
    waiting.join(10)
    assert found == ["code"]
    # Both locks are released, so either process can compile another signature.
    assert second.load_overload("float64", None) is None
    second.save_overload("float64", "other code")
    assert first.load_overload("float64", None) == "other code"


def test_waiting_for_lock_times_out(caches, monkeypatch):
    monkeypatch.setattr(compile_once, "_TIMEOUT_SECONDS", 0.2)
    first, second = caches
    assert first.load_overload("int64", None) is None  # never releases the lock
    assert second.load_overload("int64", None) is None
    second.save_overload("int64", "code")
    assert first.load_overload("int64", None) == "code"


def test_unwritable_cache_directory_is_tolerated(tmp_path):
    (tmp_path / "file").touch()
    cache = SharedCache(Disk(tmp_path / "file" / "folder", {}))
    assert cache.load_overload("int64", None) is None
