"""The gains of the model, reanalyze and the search on grids and tables, in the suite's own runs."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[2] / "scripts" / "bench_suite.py"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("task", "measure", "least"), [("Sokoban", "solved", 0.75), ("Snake", "score", 20.0)]
)
def test_the_default_learns_a_grid_in_20000_steps(task, measure, least, tmp_path):
    arguments = task, "--agents", "muzero", "--seeds", "4", "--to", str(tmp_path)
    subprocess.run([sys.executable, SCRIPT, *arguments], check=True)
    result = json.loads((tmp_path / "steps" / task / "muzero_4.json").read_text())
    assert result[measure] >= least
    assert result[measure] > result[f"{measure}_without_search"]


@pytest.mark.slow
@pytest.mark.parametrize("task", ["Jobs", "IndependentSet"])
def test_the_default_beats_the_simple_rule_of_a_table(task, tmp_path):
    arguments = task, "--agents", "muzero", "simple_rule", "--seeds", "3", "--to", str(tmp_path)
    subprocess.run([sys.executable, SCRIPT, *arguments], check=True)
    trainer, rule = (
        json.loads((tmp_path / "3min" / task / f"{agent}_3.json").read_text())["score"]
        for agent in ("muzero", "simple_rule")
    )
    assert trainer > rule
