import os
import subprocess
import sys
from types import SimpleNamespace

import pytest

from mcts import precompile
from mcts.jit import kernel

TRAIN_AND_LIST_COMPILATIONS = """
import runpy
from mcts import compile_time, precompile
compile_time.logger.debug = lambda message, name: print(message % name)
precompile.announce_compilation = lambda: print("second process")
runpy.run_module("muzero.train", run_name="__main__")
"""


def fresh_kernel(tmp_path):
    source, names = tmp_path / "fresh.py", {"kernel": kernel, "__name__": "fresh"}
    if not source.exists():
        source.write_text("@kernel\ndef doubled(x):\n    return 2 * x\n")
    exec(compile(source.read_text(), str(source), "exec"), names)
    return names["doubled"]


def test_no_process_starts_for_kernels_that_another_run_has_cached(tmp_path, monkeypatch):
    fresh_kernel(tmp_path)(1)
    monkeypatch.setattr(precompile, "step_gumbel", fresh_kernel(tmp_path))
    assert precompile.compile_in_background("gumbel") is None


def test_no_process_starts_without_a_cache_directory(monkeypatch):
    uncached = SimpleNamespace(signatures=[], stats=SimpleNamespace(cache_path=None))
    monkeypatch.setattr(precompile, "step_puct", uncached)
    assert precompile.compile_in_background("puct") is None


def test_failure_is_reported_and_a_users_module_is_not_imported(tmp_path, monkeypatch, caplog):
    (tmp_path / "mcts.py").write_text("raise SystemExit('the module of the user')")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", ["", *sys.path])
    monkeypatch.setattr(precompile, "step_puct", fresh_kernel(tmp_path))
    precompile.compile_in_background("minimax").join()
    assert "failed" in caplog.text and "minimax" in caplog.text


@pytest.mark.slow
def test_run_compiles_no_search_kernel_again(tmp_path):
    def python(*arguments):
        environment = os.environ | {"NUMBA_CACHE_DIR": str(tmp_path)}
        return subprocess.check_output([sys.executable, *arguments], env=environment, text=True)

    python("-c", "from mcts.precompile import *; compile_in_background('gumbel').join()")
    log = python("-c", TRAIN_AND_LIST_COMPILATIONS, "debug=smoke", f"run_dir={tmp_path / 'run'}")
    assert "compiling unroll_targets" in log
    assert "_gumbel" not in log and "init_roots" not in log and "second process" not in log
