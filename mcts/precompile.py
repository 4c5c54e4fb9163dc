"""Compiles the search kernels into the disk cache in a second process.

They take half of a first run's compilation, and Numba compiles on only one thread per process. A
process that needs one of them in the meantime waits for it (see `compile_once`).
"""

import atexit
import logging
import os
import subprocess
import sys
import threading
from typing import Any

import numpy as np

from mcts.base import ModelOutput, RootOutput
from mcts.compile_time import announce_compilation
from mcts.policies import SearchSettings
from mcts.search import Search
from mcts.walk import step_gumbel, step_puct

logger = logging.getLogger(__name__)


def compile_in_background(kind: str) -> threading.Thread | None:
    """Start compiling the kernels of a `gumbel` or `puct` search.

    Returns:
        A thread that ends with the process, or None if the kernels are cached or cannot be.
    """
    step: Any = step_gumbel if kind == "gumbel" else step_puct
    if step.signatures or step.stats.cache_path is None or step._cache.has_code():
        return None
    announce_compilation()
    process = subprocess.Popen(
        # Without -P, a user's own mcts.py in the working directory would be imported.
        [sys.executable, "-P", "-m", __name__, kind],
        env=os.environ | {"PYTHONPATH": os.pathsep.join(filter(None, sys.path))},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
    )
    atexit.register(process.kill)
    thread = threading.Thread(target=_report_failure, args=(process,), daemon=True)
    thread.start()
    return thread


def _report_failure(process: subprocess.Popen[str]) -> None:
    _, errors = process.communicate()
    if process.returncode > 0:  # a negative code is a signal, which ends the run too
        reason = errors.strip().rpartition("\n")[2]
        logger.warning("background compilation failed, so the run will do it: %s", reason)


def _search_once(kind: Any) -> None:
    settings = SearchSettings(kind=kind, num_simulations=2, winning_return=1.0)
    search = Search(settings, batch_size=2, num_actions=2)
    zeros, logits = np.zeros(2, np.float32), np.zeros((2, 2), np.float32)
    search.begin(RootOutput(logits, zeros), np.ones((2, 2), np.bool_))
    while search.select() is not None:
        search.update(ModelOutput(zeros, zeros, logits, zeros))
    search.result()


if __name__ == "__main__":
    _search_once(sys.argv[1])
