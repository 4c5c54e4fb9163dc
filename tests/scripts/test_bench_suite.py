"""The suite normalizes saved results, and never mixes runs with different settings."""

import json
import subprocess
import sys
from pathlib import Path

SCRIPT = Path(__file__).parents[2] / "scripts" / "bench_suite.py"


def save(directory, task, agent, seed, score):
    point = {"env_steps": 6_000, "seconds": 10.0, "score": score}
    path = directory / "steps" / task / f"{agent}_{seed}.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(point | {"curve": [point], "overrides": []}))


def suite(directory, *arguments):
    command = [sys.executable, SCRIPT, "Acrobot", "--agents", "muzero", "--to", directory]
    return subprocess.run([*command, *arguments], capture_output=True, text=True, check=False)


def test_saved_results_are_reported_without_running_again(tmp_path):
    save(tmp_path, "Acrobot", "random", 0, -500.0)
    for seed, score in {1: -400.0, 2: -200.0, 3: -180.0}.items():
        save(tmp_path, "Acrobot", "muzero", seed, score)
    done = suite(tmp_path)
    assert done.returncode == 0 and "running" not in done.stdout
    assert "normalized  0.75" in done.stdout and "over 1 tasks: 0.60" in done.stdout
    assert "<svg" in (tmp_path / "steps.html").read_text()
    assert "other overrides" in suite(tmp_path, "--set", "seed=0").stderr
