"""Runs the tests with the marker `gpu` on the simulated GPU, which needs its own process."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
import torch

ROOT = Path(__file__).parents[2]

pytestmark = pytest.mark.skipif(torch.cuda.is_available(), reason="`make test-gpu` uses the GPU")


def run_python(*arguments: str) -> str:
    done = subprocess.run([sys.executable, *arguments], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-3000:]
    return done.stdout


@pytest.mark.medium
@pytest.mark.parametrize(
    ("path", "marker"),
    [
        ("tests/device", "gpu and not slow"),
        pytest.param("tests/device", "gpu and slow", marks=pytest.mark.slow),
        pytest.param("tests/accel/test_graph.py", "gpu", marks=pytest.mark.slow),
    ],
)
def test_gpu_tests_pass(path, marker):
    plugins = "-p", "tests.device.plugin", "-p", "no:cacheprovider"
    output = run_python("-m", "pytest", "-q", "--tb=short", *plugins, "-m", marker, path)
    assert " passed" in output
    assert "needs a CUDA device" not in output and "needs the simulated GPU" not in output


@pytest.mark.slow
@pytest.mark.atari
@pytest.mark.parametrize(("frames_on_device", "max_upload_mb"), [("null", 2), ("false", 100)])
def test_atari_100k_stays_within_its_budgets(frames_on_device, max_upload_mb):
    overrides = "experiment=atari_100k", f"learner.frames_on_device={frames_on_device}"
    result = json.loads(run_python("scripts/bench_device.py", *overrides).splitlines()[-1])
    assert result["upload_mb"] <= max_upload_mb
    assert result["syncs"] <= 2
    assert result["launches"] <= 50 < result["graph_kernels"]
