"""Checkpoints that fall due by time change neither training nor which others are kept."""

import pytest
import torch

from muzero.checkpoint import CheckpointManager
from muzero.config.runtime import RuntimeConfig
from muzero.metrics import read_rows, strip_timing
from muzero.runtime import base
from muzero.runtime.callbacks import Callback, Callbacks
from muzero.runtime.intervals import is_overdue
from muzero.runtime.players import open_checkpoint
from tests.runtime.runs import make_run

PARTS = {"state": {"a": 1}}


@pytest.mark.parametrize(
    ("settings", "write_seconds", "period"),
    [
        ({}, 1.0, 300.0),
        ({}, 60.0, 1200.0),
        ({"checkpoint_time_fraction": 0.02}, 10.0, 500.0),
        ({"checkpoint_seconds": 30.0}, 0.0, 30.0),
    ],
)
def test_period_is_five_minutes_unless_saving_is_slow(settings, write_seconds, period):
    runtime = RuntimeConfig(**settings)
    assert not is_overdue(runtime, period - 1, write_seconds)
    assert is_overdue(runtime, period + 1, write_seconds)
    assert not is_overdue(RuntimeConfig(checkpoint_seconds=None), 1e9, write_seconds)


def test_interim_checkpoints_displace_no_others(tmp_path):
    def save(*steps: int, interim: bool) -> list[int]:
        for step in steps:
            # A new manager each time, as after a resume.
            CheckpointManager(tmp_path, 2, keep_interval=25).save(step, PARTS, interim=interim)
        return CheckpointManager(tmp_path).steps()

    assert save(10, 20, interim=False) == [10, 20]
    assert save(20, 22, 26, 28, interim=True) == [10, 20, 26, 28]
    assert save(30, interim=False) == [20, 30]
    assert save(40, 45, 48, interim=False) == [30, 45, 48]


@pytest.mark.medium
def test_interim_checkpoints_do_not_change_training(tmp_path, monkeypatch):
    class Steps(Callback):
        def on_checkpoint(self, step, path):
            saved.add(step)

    def is_due(runtime) -> bool:
        runtime.checkpoints.wait()
        return runtime.learner_step % 3 == 0

    saved: set[int] = set()
    settings = ("reanalyze.fresh_fraction=0.9", "reanalyze.max_target_age=4", "replay.min_size=16")
    plain = make_run(tmp_path / "plain", *settings)
    plain.train()
    monkeypatch.setattr(base.Runtime, "_is_save_overdue", property(is_due))
    timed = make_run(tmp_path / "timed", *settings)
    timed.train(Callbacks([Steps()]))

    assert saved == {0, 3, 6, 9, 10, 12, 15, 18, 20}
    assert timed.checkpoints.steps() == plain.checkpoints.steps() == [10, 20]
    weights, rows = [], []
    for run in (plain, timed):
        weights.append(open_checkpoint(run.run_dir).tensors("learner"))
        rows.append(list(map(strip_timing, read_rows(run.run_dir / "metrics.jsonl"))))
    torch.testing.assert_close(*weights, rtol=0, atol=0)
    assert rows[0] == rows[1]


def test_run_is_saved_once_its_last_checkpoint_is_five_minutes_old(tmp_path):
    class Age(Callback):
        def on_log(self, step, metrics):
            if step == 5:
                runtime.checkpoints.began_at -= 300.0

        def on_checkpoint(self, step, path):
            saved.append(step)

    saved: list[int] = []
    runtime = make_run(tmp_path, "runtime.checkpoint_interval=1000", "evaluation.games=0")
    runtime.train(Callbacks([Age()]))
    assert saved == [5, 20]
