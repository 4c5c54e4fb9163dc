"""Cached kernels are reused until any source file they depend on changes."""

import importlib.util
import shutil
import sys
import tempfile
import time
from pathlib import Path

import pytest
from numba.core import caching

from mcts import jit
from muzero.accel.inference import emit, functions, tiles


def load(path):
    spec = importlib.util.spec_from_file_location(path.stem, path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def digest_in(folder):
    """Return the digest that a new process would compute with `folder` as its `mcts`."""
    copy = load(folder / "jit.py")
    return copy.sources_beside(copy.keep)


def test_kernel_is_recompiled_when_sources_change(tmp_path, monkeypatch):
    path = tmp_path / "some_kernel.py"
    path.write_text(
        "from mcts.jit import kernel\n\n\n@kernel\ndef twice(number):\n    return 2 * number\n"
    )

    def hits_and_misses():
        function = load(path).twice
        assert function(21) == 42
        return sum(function.stats.cache_hits.values()), sum(function.stats.cache_misses.values())

    assert hits_and_misses() == (0, 1)
    assert hits_and_misses() == (1, 0)
    monkeypatch.setattr(jit, "sources_beside", lambda _: "another digest")
    assert hits_and_misses() == (0, 1)
    assert hits_and_misses() == (1, 0)


def test_kernel_follows_a_helper_from_another_directory(tmp_path, monkeypatch):
    (tmp_path / "helpers").mkdir()
    helper, user = tmp_path / "helpers/some_helper.py", tmp_path / "some_user.py"
    user.write_text(
        "from mcts.jit import kernel\nfrom some_helper import factor\n\n\n"
        "@kernel\ndef scaled(number):\n    return factor() * number\n"
    )
    for factor in (2, 30):
        helper.write_text(
            f"from mcts.jit import inlined\n\n\n@inlined\ndef factor():\n    return {factor}\n"
        )
        monkeypatch.setitem(sys.modules, "some_helper", load(helper))
        jit._sources_in.cache_clear()
        assert load(user).scaled(7) == 7 * factor


@pytest.mark.parametrize(
    ("name", "is_watched"),
    [
        ("layout", True),
        ("vectors", True),
        ("reductions", True),
        ("jit", True),
        ("puct_choice", True),
        ("records", True),
        ("forced", True),
        ("export", False),
    ],
)
def test_digest_covers_all_files_with_kernels(tmp_path, name, is_watched):
    for path in Path(jit.__file__).parent.glob("*.py"):
        shutil.copy(path, tmp_path)
    before = digest_in(tmp_path)
    assert before == jit.sources_beside(jit.keep)
    with (tmp_path / f"{name}.py").open("a") as file:
        file.write("# changed\n")
    assert (digest_in(tmp_path) != before) == is_watched


@pytest.mark.parametrize(
    ("name", "is_watched"),
    [
        ("emit", True),
        ("records", True),
        ("runs", True),
        ("functions", True),
        ("executor", True),
        ("vector_latents", True),
        ("image_latents", True),
        ("mlp", False),
    ],
)
def test_inference_digest_covers_all_files_with_kernels(tmp_path, name, is_watched):
    for path in Path(emit.__file__).parent.glob("*.py"):
        shutil.copy(path, tmp_path)
    before = load(tmp_path / "emit.py").sources_digest()
    with (tmp_path / f"{name}.py").open("a") as file:
        file.write("# changed\n")
    assert (load(tmp_path / "emit.py").sources_digest() != before) == is_watched


def test_inference_kernel_is_recompiled_when_sources_change(tmp_path, monkeypatch):
    path = tmp_path / "some_kernel.py"
    path.write_text(
        "from muzero.accel.inference.emit import kernel\n\n\n"
        "@kernel\ndef twice(number):\n    return 2 * number\n"
    )

    def misses():
        function = load(path).twice
        assert function(21) == 42
        return sum(function.stats.cache_misses.values())

    assert [misses(), misses()] == [1, 0]
    monkeypatch.setattr(emit, "sources_digest", lambda: "another digest")
    assert [misses(), misses()] == [1, 0]


def test_every_kernel_is_in_a_file_covered_by_digest():
    for path in Path(jit.__file__).parent.glob("*.py"):
        source = path.read_text()
        if "@kernel" in source or "@inlined" in source or "njit" in source:
            assert "mcts.jit" in source or path.stem == "jit", path


@pytest.mark.medium
def test_function_pointers_are_recompiled_when_sources_change(tmp_path, monkeypatch):
    monkeypatch.setattr(jit.config, "CACHE_DIR", str(tmp_path))

    def hits():
        functions._compile(
            tiles.run_layer,
            functions._scale_floats,
            functions._scale_floats,
            functions._bounds_of_floats,
        )
        return [function._cache_hits for function in functions._COMPILED[-4:]]

    hits()
    assert hits() == [1, 1, 1, 1]
    monkeypatch.setattr(functions, "sources_digest", lambda: f"another digest {time.time()}")
    assert hits() == [0, 0, 0, 0]


def test_compiled_function_is_recompiled_when_sibling_file_changes(tmp_path):
    (tmp_path / "numbers_used.py").write_text("# for mcts.jit\nFACTOR = 2\n")
    path = tmp_path / "some_function.py"
    path.write_text(
        "from mcts.jit import compiled\n\n\n"
        "@compiled()\ndef twice(number):\n    return 2 * number\n"
    )

    def misses():
        jit._sources_in.cache_clear()
        function = load(path).twice
        assert function(21) == 42
        return sum(function.stats.cache_misses.values())

    assert [misses(), misses()] == [1, 0]
    (tmp_path / "numbers_used.py").write_text("# for mcts.jit\nFACTOR = 3\n")
    assert [misses(), misses()] == [1, 0]


def test_no_module_uses_numba_cache_directly():
    root = Path(jit.__file__).parents[1]
    for path in [*root.glob("mcts/*.py"), *root.glob("muzero/**/*.py")]:
        assert "cache=True" not in path.read_text(encoding="utf-8"), path


@pytest.mark.parametrize("can_write", [True, False])
def test_cache_falls_back_to_private_temp_directory_or_is_disabled(
    tmp_path, monkeypatch, can_write
):
    def fail(*_):
        raise PermissionError("read-only")

    monkeypatch.setattr(caching.InTreeCacheLocator, "ensure_cache_path", fail)
    monkeypatch.setattr(caching.UserWideCacheLocator, "ensure_cache_path", fail)
    monkeypatch.setattr(jit.config, "CACHE_DIR", "")
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / ("" if can_write else "none")))
    jit._private_folder.cache_clear()
    try:
        path = tmp_path / "some_kernel.py"
        path.write_text("from mcts.jit import kernel\n\n\n@kernel\ndef one():\n    return 1\n")
        assert load(path).one() == 1
        assert len(list(tmp_path.rglob("*.nbi"))) == can_write
        for folder in tmp_path.glob("muzero-compiled-*"):
            folder.chmod(0o777)  # any user could put code there
            jit._private_folder.cache_clear()
            assert jit._private_folder() is None
    finally:
        jit._private_folder.cache_clear()
