"""Shared test setup: one thread per process, and markers that skip if a dependency is missing."""

import gc
import importlib.util
import logging
import os
import sys
from collections.abc import Iterator
from pathlib import Path

# Set before torch or numpy is imported: tests run in parallel, and each would use every core.
for _name in ("OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS"):
    os.environ.setdefault(_name, "1")

# Otherwise a stray Ray call would start Ray with its defaults, which contact outside addresses.
os.environ["RAY_ENABLE_AUTO_CONNECT"] = "0"

import pytest  # noqa: E402
from hypothesis import HealthCheck, settings  # noqa: E402

from muzero.host.garbage import spare_collections  # noqa: E402
from tests.promises.archives import unpack  # noqa: E402

spare_collections()

# Property tests use fixed examples, so that a failure is caused by the change under test. `make
# test-slow` samples new ones (HYPOTHESIS_PROFILE=fresh).
# A time limit would fail on a busy machine, or when the first example compiles a kernel.
_UNTIMED = settings(deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("fixed", _UNTIMED, derandomize=True)
settings.register_profile("fresh", _UNTIMED, derandomize=False, print_blob=True)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "fixed"))

_WHOLE_RUNS = {"promises", "integration", "runtime"}
_NEEDED_PACKAGES = {"ray": ("ray",), "atari": ("ale_py",), "oracle": ("mctx", "jax")}


def _has_cuda() -> bool:
    import torch

    return torch.cuda.is_available()


@pytest.fixture(autouse=True, scope="module")
def freeze_survivors() -> Iterator[None]:
    """Collects a test module's garbage, and exempts what survives from later collections.

    Imports, compiled kernels and collected tests live until the end. Scanning them again would make
    each full collection take about a second.
    """
    yield
    gc.collect()
    gc.freeze()


def pytest_sessionfinish() -> None:
    gc.unfreeze()  # at exit, Triton would print its frozen objects as leaks


@pytest.fixture(autouse=True)
def keep_denormals() -> Iterator[None]:
    """Restores denormal numbers, which a run flushes to zero in its process."""
    yield
    if "torch" in sys.modules:
        sys.modules["torch"].set_flush_denormal(False)


@pytest.fixture(autouse=True)
def drop_closed_log_handlers() -> None:
    """Removes root handlers that a library attached to an earlier test's captured stream."""
    root = logging.getLogger()
    for handler in list(root.handlers):
        if getattr(getattr(handler, "stream", None), "closed", False):
            root.removeHandler(handler)


@pytest.fixture(autouse=True)
def keep_absl_off_captured_streams() -> None:
    """Keeps absl from closing pytest's stderr when Hydra reconfigures logging under `capsys`."""
    if "absl.logging" in sys.modules:
        sys.modules["absl.logging"].get_absl_handler().python_handler.stream = sys.__stderr__


@pytest.fixture
def released(tmp_path: Path) -> Path:
    """Runs in the first released format, each stopped at learner step 12.

    They are named `tictactoe`, `tictactoe_fleet` and `cartpole`.
    """
    return unpack("format_1.tar.gz", tmp_path / "released")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Skips tests whose marker requires a missing package or device.

    The longest tests, those with Ray or whole runs, go first, so that parallel workers finish at
    about the same time. Tests with JAX go last, because it warns at every later fork, such as the
    start of Ray.
    """
    items.sort(
        key=lambda item: (
            item.get_closest_marker("oracle") is not None,
            _WHOLE_RUNS.isdisjoint(item.path.parts),
            item.get_closest_marker("ray") is None,
        )
    )
    for marker, packages in _NEEDED_PACKAGES.items():
        missing = [name for name in packages if importlib.util.find_spec(name) is None]
        if missing:
            _skip(items, marker, f"needs {', '.join(missing)}")
    if any(item.get_closest_marker("gpu") for item in items) and not _has_cuda():
        _skip(items, "gpu", "needs a CUDA device")


def _skip(items: list[pytest.Item], marker: str, reason: str) -> None:
    for item in items:
        if item.get_closest_marker(marker):
            item.add_marker(pytest.mark.skip(reason=reason))
