"""The benchmarks of whole runs and of several learners tell what they say they do."""

import importlib
import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from muzero.config.compose import compose
from muzero.runtime.periodic_evaluation.evaluator import as_metrics

SCRIPTS = Path(__file__).parents[2] / "scripts"


def run(script: str, *arguments: str) -> dict[str, Any]:
    done = subprocess.run(
        [sys.executable, str(SCRIPTS / script), *arguments],
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    result: dict[str, Any] = json.loads(done.stdout.splitlines()[-1])
    return result


def test_a_recipe_can_reach_the_score_of_its_workload(monkeypatch: pytest.MonkeyPatch) -> None:
    """The metric is one that the recipe's own evaluations have."""
    monkeypatch.syspath_prepend(SCRIPTS)
    for workload in importlib.import_module("bench_system").WORKLOADS.values():
        config = compose([*workload.settings])
        if config.env.kind == "open_spiel":
            report = {"games": 1, "wins": 1, "draws": 0, "losses": 0}
            if config.evaluation.exhaustive:
                report["losing_lines"] = 0
            opponents = config.evaluation.opponents
            assert workload.metric in as_metrics([{"opponent": o, **report} for o in opponents])
        else:
            assert workload.metric == "evaluation/score_mean"
        assert workload.is_learned({workload.metric: workload.score})


def test_both_curves_are_drawn(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(SCRIPTS)
    draw = importlib.import_module("bench_system").draw
    result = {"curve": [(0.5, 900, 22.0), (1.0, 2000, 500.0)], "sb3": {"curve": [(0.2, 500, 90.0)]}}
    picture = draw("cartpole", result | {"minutes_to_score": 1.0})
    assert "MuZero" in picture and "sb3" in picture and picture.count("<polyline") == 2
    assert draw("cartpole", {"curve": []}) is None


@pytest.mark.slow
def test_a_whole_run_is_measured() -> None:
    small = ("--workload", "tictactoe", "--steps", "30", "runtime.overlap=false")
    figures = run("bench_system.py", *small, "learner.batch_size=32")["tictactoe"]
    for name in ("env_steps_per_second", "simulations_per_second", "learner_steps_per_second"):
        assert figures[name] > 0.0
    assert 0.0 < figures["wait_fraction"] < 1.0
    assert 0.0 <= figures["target_age"] <= figures["behaviour_age"] <= 30.0
    assert figures["memory_bytes"] > 1e8
    assert figures["cpu_seconds_per_million_samples"] > 0.0


@pytest.mark.slow
def test_replicas_are_measured_and_their_messages_counted() -> None:
    options = ("--case", "tictactoe", "--sync", "allreduce", "--seconds", "0.5")
    result = run("bench_replicas.py", *options, "learner.batch_size=32")
    assert result["tictactoe/1"]["bytes_per_step"] == 0
    both = result["tictactoe/2/allreduce"]
    assert both["steps_per_second"] > 0.0
    # Gradients cross once each way; half of the samples do besides.
    assert both["bytes_per_step"] > 2 * 4 * 1000
