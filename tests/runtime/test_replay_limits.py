"""Runs with limits on the reuse and the age of positions never deadlock."""

import pytest

from muzero.metrics import read_rows
from tests.runtime.runs import make_run

BASE = (
    "evaluation.games=0",
    "runtime.log_interval=20",
    "learner.num_steps=120",
    "learner.batch_size=16",
    "replay.min_size=32",
    "replay.samples_per_insert=4",
    "selfplay.num_games=4",
)


BOTH = ("replay.max_behaviour_age=1", "replay.max_times_sampled=4")


@pytest.mark.medium
@pytest.mark.parametrize(
    ("limits", "counter"),
    [
        (("replay.max_behaviour_age=2",), "replay/expired"),
        (("replay.max_times_sampled=4",), "replay/used_up"),
        (BOTH, "replay/expired"),
        (("runtime.overlap=true", *BOTH), "replay/expired"),
    ],
    ids=str,
)
def test_run_with_tight_limits_finishes(tmp_path, limits, counter):
    runtime = make_run(tmp_path / "run", *BASE, *limits)
    sampled_ages, sample = [], runtime.replay.sample

    def watched(batch_size):
        batch = sample(batch_size)
        sampled_ages.append(int((runtime.learner_step - batch.behaviour_version).max()))
        return batch

    runtime.replay.sample = watched
    runtime.train()
    last = read_rows(tmp_path / "run" / "metrics.jsonl")[-1]
    assert last["learner_step"] == 120
    assert last[counter] > 0
    age = runtime.config.replay.max_behaviour_age
    if age is not None:
        assert max(sampled_ages) <= age
    if runtime.config.replay.max_times_sampled is not None:
        assert last["replay/reuse"] <= 4 + 1  # a batch may hold a position more than once
