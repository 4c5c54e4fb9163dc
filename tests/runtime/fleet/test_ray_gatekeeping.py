"""Gatekeeping in a real fleet: workers use only accepted weights, whichever role dies."""

import pytest
import torch

from muzero.metrics import read_rows
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet.supervisor import FleetRuntime
from muzero.runtime.players import open_checkpoint
from tests.runtime.fleet.chaos import ENDLESS, FLEET, back, end_in, kill, make, train_with

pytestmark = [*FLEET, pytest.mark.slow]

REJECTS = (
    "gatekeeping.interval=20",
    "gatekeeping.games=40",
    "gatekeeping.threshold=1",
    "gatekeeping.num_simulations=16",
    "runtime.checkpoint_interval=100000",
)
ACCEPTS = (
    "gatekeeping.interval=20",
    "gatekeeping.games=2",
    "gatekeeping.threshold=0",
    "gatekeeping.num_simulations=0",
    "runtime.publish_seconds=0.05",
)


def kill_while_judging(runtime: FleetRuntime) -> bool:
    return runtime.gatekeeping.candidates.is_playing and kill("gatekeeper")(runtime)


def judged(count: int):
    """Returns a step that waits until this many matches have been played."""

    def step(runtime: FleetRuntime) -> bool:
        report = runtime.gatekeeping.report()
        played = report.get("gatekeeping/accepted", 0) + report.get("gatekeeping/rejected", 0)
        return played >= count

    return step


def behaviour_versions(checkpoint) -> set[int]:
    return set(checkpoint.arrays("replay")["behaviour_version"].tolist()) - {-1}


def test_rejected_weights_are_never_used_even_after_failures(tmp_path):
    run_dir = tmp_path / "run"
    runtime = make(run_dir, *ENDLESS, *REJECTS)
    store = "weight store"
    steps = [kill_while_judging, back("gatekeeper"), kill(store), back(store), judged(2)]
    train_with(runtime, *steps, end_in(20))
    checkpoint = open_checkpoint(run_dir)
    assert checkpoint.step > 40
    state = checkpoint.json("gatekeeping")
    assert state["version"] == state["accepted"] == 0 and state["rejected"] >= 2
    weights, newest = checkpoint.tensors("weights"), checkpoint.tensors("acting")
    for name, value in Builder.of(runtime.config).learner().acting_weights().items():
        assert torch.equal(value, weights[name]), name
    assert any(not torch.equal(value, newest[name]) for name, value in weights.items())
    assert behaviour_versions(checkpoint) == {0}
    row = read_rows(run_dir / "metrics.jsonl")[-1]
    assert row["gatekeeping/version"] == row["gatekeeping/accepted"] == 0
    # A match may finish between the last checkpoint and the last log record.
    assert 0 <= row["gatekeeping/rejected"] - state["rejected"] <= 1
    assert row["fleet/restarts"] == 2
    scores = [
        r["gatekeeping/score"]
        for r in read_rows(run_dir / "metrics.jsonl")
        if "gatekeeping/score" in r
    ]
    assert scores and all(0 <= score < 1 for score in scores)


def test_resume_restores_the_accepted_weights(tmp_path):
    run_dir = tmp_path / "run"
    make(run_dir, "learner.num_steps=45", *REJECTS).train()
    before = open_checkpoint(run_dir)
    make(run_dir, "learner.num_steps=90", *REJECTS, resumes=True).train()
    after = open_checkpoint(run_dir)
    assert (before.step, after.step) == (45, 90)
    for checkpoint in (before, after):
        assert checkpoint.json("gatekeeping")["version"] == 0
        assert behaviour_versions(checkpoint) == {0}
    for name, value in before.tensors("weights").items():
        assert torch.equal(value, after.tensors("weights")[name]), name
    newest = after.tensors("acting")
    assert any(
        not torch.equal(value, newest[name]) for name, value in before.tensors("weights").items()
    )


@pytest.mark.parametrize("inference", ["local", "central"])
def test_workers_play_only_with_accepted_weights(tmp_path, inference):
    run_dir, logged = tmp_path / "run", []
    settings = ("reanalyze=on", "reanalyze.fresh_fraction=0.5", f"runtime.inference={inference}")
    runtime = make(run_dir, *ENDLESS, *ACCEPTS, *settings)
    runtime.gatekeeping._log = logged.append
    train_with(runtime, judged(4), end_in(60))
    checkpoint = open_checkpoint(run_dir)
    accepted = {int(text.split()[1]) for text in logged}
    assert len(accepted) == len(logged) >= 4 and all("accepted" in text for text in logged)
    state = checkpoint.json("gatekeeping")
    assert state["version"] in accepted and state["rejected"] == 0
    assert 4 <= state["accepted"] <= len(logged)
    used = behaviour_versions(checkpoint)
    assert used <= accepted | {0} and max(used) > 0
    targets = set(checkpoint.arrays("replay")["target_version"].tolist()) - {-1}
    assert targets <= accepted | {0}
    rows = read_rows(run_dir / "metrics.jsonl")
    versions = [row["gatekeeping/version"] for row in rows if "gatekeeping/version" in row]
    assert versions == sorted(versions) and versions[-1] in accepted
