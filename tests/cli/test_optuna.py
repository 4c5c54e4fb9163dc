"""Sweeps with Optuna, with a task that only returns an objective."""

import importlib.util
import json
import math
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

pytestmark = pytest.mark.skipif(
    importlib.util.find_spec("optuna") is None, reason="needs the extra `sweep`"
)

PROGRAM = """
from muzero.cli.hydra_main import hydra_main

def task(config):
    print("trained")
    return None if config.seed == 2 else float(config.seed)

hydra_main(task)
"""
STORED = "hydra.sweeper.storage=sqlite:///study.db", "hydra.sweeper.study_name=study"


def python(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        [sys.executable, "-c", *arguments], cwd=folder, capture_output=True, text=True
    )
    assert "Traceback" not in done.stderr, done.stderr
    return done


def sweep(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    common = "hydra/sweeper=optuna", "hydra.sweep.dir=sweep", "experiment=tictactoe"
    return python(folder, PROGRAM, "-m", *common, *arguments)


@pytest.mark.slow
def test_stored_study_is_maximized_and_survives_a_failed_run(tmp_path):
    done = sweep(tmp_path, *STORED, "hydra/sweeper/sampler=grid", "seed=choice(1,2,3)")
    assert done.returncode == 1 and "1 of 3 runs of the sweep failed" in done.stderr
    best = yaml.safe_load((tmp_path / "sweep" / "optimization_results.yaml").read_text())
    assert (best["best_params"], best["best_value"]) == ({"seed": 3}, 3.0)
    read = (
        "import json, optuna; "
        "study = optuna.load_study(study_name='study', storage='sqlite:///study.db'); "
        "print(json.dumps(sorted(trial.value for trial in study.trials)))"
    )
    assert json.loads(python(tmp_path, read).stdout) == [-math.inf, 1.0, 3.0]


@pytest.mark.medium
@pytest.mark.parametrize(
    "setting",
    ["evaluation.games=0", pytest.param("evaluation.opponents=[]", marks=pytest.mark.slow)],
)
def test_sweep_without_evaluation_is_rejected_before_training(tmp_path, setting):
    done = sweep(tmp_path, setting, "seed=choice(1,3)")
    assert done.returncode == 2 and "trained" not in done.stdout
    assert done.stderr.count(f"last evaluation, but {setting.partition('=')[0]}") == 1
    assert not list(tmp_path.iterdir())
