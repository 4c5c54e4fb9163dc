"""Searches with simulators and frame models work in other processes, and after an export."""

import json
import subprocess
import sys

import pytest

import muzero

pytestmark = pytest.mark.slow

LAKE = ("env=gym", "env.id=FrozenLake-v1", "search.dynamics=rules", "search.num_chance_samples=2")
RAY = ("runtime=ray", "runtime.num_workers=1")


def run(directory, command, *arguments):
    line = [sys.executable, "-m", f"muzero.{command}", *arguments]
    done = subprocess.run(line, cwd=directory, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(done.stdout.strip().splitlines()[-1])


@pytest.mark.parametrize(
    "settings",
    [
        (*LAKE, "runtime.overlap=true"),
        (*LAKE, *RAY),
        ("experiment=2048_rules", *RAY),
        ("experiment=backgammon", "runtime.overlap=true"),
    ],
    ids=["copies with overlap", "copies on ray", "afterstates on ray", "frames with overlap"],
)
def test_run_trains_and_its_export_plays(tmp_path, settings):
    result = run(tmp_path, "train", *settings, "debug=smoke", "run_dir=run")
    assert result["learner_step"] == 20
    exported = run(tmp_path, "cli.export", "run=run", "to=agent")
    agent = muzero.load_agent(tmp_path / exported["folder"])
    choice = agent.choose(*agent.make_env().reset(seed=0))
    assert sum(choice.visits.values()) == 4
