import builtins
import importlib.util
import json
import math
import os
import shutil
import struct
import sys
import tracemalloc
from pathlib import Path
from unittest import mock

import pytest

from muzero.config.compose import compose
from muzero.config.schema import LoggerConfig
from muzero.config.store import save_config
from muzero.metrics import (
    MetricsLogger,
    read_rows,
    strip_timing,
    writers,
)
from muzero.metrics import file as metrics_file
from muzero.metrics.file import newest_row
from tests.clock import Clock

JSON_ONLY = LoggerConfig(tensorboard=False)


@pytest.fixture(autouse=True)
def fast_disk(monkeypatch):
    """Disables fsync, which would make these tests as slow as the disk."""
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)


def lines_of(run_dir: Path) -> list[dict]:
    return [json.loads(line) for line in (run_dir / "metrics.jsonl").read_text().splitlines()]


def test_every_reduction(tmp_path):
    clock = Clock(100.0)
    with MetricsLogger(tmp_path, JSON_ONLY, clock=clock) as metrics:
        metrics.mean("learner/loss", 1.0)
        metrics.mean("learner/loss", 4.0, weight=2)
        metrics.maximum("selfplay/search_depth", -3)
        metrics.maximum("selfplay/search_depth", -5)
        metrics.last("replay/size", 10)
        metrics.last("replay/size", 20)
        metrics.total("selfplay/games", 3)
        metrics.rate("selfplay/env_steps_per_second", 30)
        metrics.rate("selfplay/env_steps_per_second", 10)
        clock.now += 4
        first = metrics.write(5, 40)
        metrics.total("selfplay/games")
        clock.now += 2
        second = metrics.write(6, 41)
    assert first == {
        "learner_step": 5,
        "env_steps": 40,
        "learner/loss": 3.0,
        "replay/size": 20,
        "selfplay/env_steps_per_second": 10.0,
        "selfplay/games": 3,
        "selfplay/search_depth": -3.0,
        "metrics/nonfinite_values": 0,
        "time/elapsed_seconds": 4.0,
    }
    assert second == {
        "learner_step": 6,
        "env_steps": 41,
        "selfplay/env_steps_per_second": 0.0,
        "selfplay/games": 4,
        "metrics/nonfinite_values": 0,
        "time/elapsed_seconds": 6.0,
    }
    assert lines_of(tmp_path) == [first, second] == read_rows(tmp_path / "metrics.jsonl")


def test_many_values_can_be_added_at_once(tmp_path):
    metrics = MetricsLogger(tmp_path, JSON_ONLY)
    metrics.means({"learner/loss": 1.0, "learner/value_loss": 2.0})
    metrics.means({"learner/loss": 3.0}, weight=3)
    metrics.lasts({"replay/size": 7})
    row = metrics.write(1, 1)
    assert (row["learner/loss"], row["learner/value_loss"], row["replay/size"]) == (2.5, 2.0, 7)
    metrics.close()


def test_one_name_has_one_reduction(tmp_path):
    with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
        metrics.mean("learner/loss", 1)
        with pytest.raises(TypeError, match="learner/loss is a mean and cannot be a total"):
            metrics.total("learner/loss", 1)


@pytest.mark.parametrize("value", [math.nan, math.inf, -math.inf])
def test_nonfinite_values_are_null_and_counted(tmp_path, value):
    with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
        metrics.mean("learner/loss", value)
        metrics.last("learner/value_mean", value)
        metrics.write(1, 1)
        metrics.mean("learner/loss", 2.0)
        metrics.write(2, 2)
    text = (tmp_path / "metrics.jsonl").read_text()
    assert "NaN" not in text and "Infinity" not in text
    first, second = lines_of(tmp_path)
    assert first["learner/loss"] is None and first["learner/value_mean"] is None
    assert first["metrics/nonfinite_values"] == second["metrics/nonfinite_values"] == 2
    assert second["learner/loss"] == 2.0


def test_no_rate_is_logged_without_an_interval(tmp_path):
    with MetricsLogger(tmp_path, JSON_ONLY, clock=Clock(100.0)) as metrics:
        metrics.rate("learner/steps_per_second", 5)
        assert "learner/steps_per_second" not in metrics.write(1, 1)


def drive(metrics: MetricsLogger, clock: Clock, steps: range) -> None:
    for step in steps:
        clock.now += 1
        metrics.mean("learner/loss", 1 / step)
        metrics.total("selfplay/games", 2)
        metrics.maximum("selfplay/search_depth", step % 5)
        metrics.rate("learner/steps_per_second", 1)
        if step % 3 == 0:
            metrics.write(step, 10 * step)


@pytest.mark.parametrize("saved_at", [6, 7, 8])
@pytest.mark.parametrize("killed_at", [8, 9, 14])
def test_a_resumed_file_equals_the_uninterrupted_one(tmp_path, saved_at, killed_at):
    clock = Clock(100.0)
    with MetricsLogger(tmp_path / "whole", JSON_ONLY, clock=clock) as metrics:
        drive(metrics, clock, range(1, 20))
    broken = tmp_path / "broken"
    clock = Clock(100.0)
    with MetricsLogger(broken, JSON_ONLY, clock=clock) as metrics:
        drive(metrics, clock, range(1, saved_at + 1))
        state = json.loads(json.dumps(metrics.state()))
        drive(metrics, clock, range(saved_at + 1, killed_at + 1))
    with (broken / "metrics.jsonl").open("ab") as file:
        file.write(b'{"learner_step": 9, "learner/lo')
    clock = Clock(100.0)
    with MetricsLogger(broken, JSON_ONLY, clock=clock) as metrics:
        metrics.restore(state, saved_at)
        drive(metrics, clock, range(saved_at + 1, 20))
    whole, resumed = lines_of(tmp_path / "whole"), lines_of(broken)
    assert [strip_timing(row) for row in resumed] == [strip_timing(row) for row in whole]
    assert resumed[-1]["time/elapsed_seconds"] == whole[-1]["time/elapsed_seconds"] == 18
    assert not list(broken.glob("*.tmp"))


def test_record_at_the_checkpoint_step_is_not_written_twice(tmp_path):
    with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
        metrics.write(10, 1)
        state = metrics.state()
        metrics.write(10, 1)  # an evaluation after the checkpoint
        metrics.write(11, 1)
    with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
        metrics.restore(state, 10)
        metrics.write(10, 2)
    assert [(row["learner_step"], row["env_steps"]) for row in lines_of(tmp_path)] == [
        (10, 1),
        (10, 2),
    ]


def test_restarted_run_drops_all_records(tmp_path):
    with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
        metrics.write(0, 0)
        metrics.write(1, 0)
    with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
        metrics.rewind(0, 0)
        assert lines_of(tmp_path) == []
        metrics.write(0, 5)
    assert [row["env_steps"] for row in lines_of(tmp_path)] == [5]


def test_kill_at_any_byte_loses_at_most_one_record(tmp_path):
    with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
        for step in (1, 2):
            metrics.write(step, step)
    path = tmp_path / "metrics.jsonl"
    whole = path.read_bytes()
    starts = [0, *(index + 1 for index, byte in enumerate(whole) if byte == ord("\n"))]
    for size in range(len(whole) + 1):
        path.write_bytes(whole[:size])
        num_whole = sum(start <= size for start in starts[1:])
        complete_but_for_newline = size + 1 in starts
        expected = num_whole + complete_but_for_newline
        assert len(read_rows(path)) == expected
        with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
            metrics.write(9, 9)
        assert [row["learner_step"] for row in lines_of(tmp_path)] == [*[1, 2][:expected], 9]


def test_garbage_after_a_power_cut_is_dropped(tmp_path, caplog):
    (tmp_path / "metrics.jsonl").write_bytes(b'{"learner_step": 1}\n\0\0\0\n[1]\n\xff\n')
    with MetricsLogger(tmp_path, JSON_ONLY) as metrics:
        metrics.write(2, 2)
    assert [row["learner_step"] for row in lines_of(tmp_path)] == [1, 2]
    assert "dropped 3 torn line(s)" in caplog.text


def test_records_are_flushed_immediately(tmp_path):
    metrics = MetricsLogger(tmp_path, JSON_ONLY)
    metrics.write(1, 1)
    assert len(lines_of(tmp_path)) == 1
    metrics.close()


def test_full_disk_loses_records_but_does_not_stop_the_run(tmp_path, caplog):
    class FullDisk:
        def __init__(self, file):
            self.file = file
            self.full = True

        def write(self, line):
            if not self.full:
                return self.file.write(line)
            self.file.write(line[:7])
            if len(line) % 2:
                raise OSError(28, "No space left on device")
            return 7

        def __getattr__(self, name):
            return getattr(self.file, name)

    metrics = MetricsLogger(tmp_path, JSON_ONLY)
    metrics.write(1, 1)
    disk = metrics._file._file = FullDisk(metrics._file._file)
    metrics.write(2, 2)
    metrics.write(3, 33)
    assert [record.levelname for record in caplog.records] == ["WARNING"]
    disk.full = False
    metrics.write(4, 4)
    metrics.close()
    assert [row["learner_step"] for row in lines_of(tmp_path)] == [1, 4]


def read_events(folder: Path) -> list:
    """Parse the record format by hand: length, checksum, event, checksum."""
    from tensorboard.compat.proto.event_pb2 import Event

    events = []
    for path in sorted(folder.iterdir()):
        content = path.read_bytes()
        while content:
            (length,) = struct.unpack("<Q", content[:8])
            events.append(Event.FromString(content[12 : 12 + length]))
            content = content[12 + length + 4 :]
    return events


def test_tensorboard_shows_the_records_and_purges_stale_ones_on_resume(tmp_path):
    pytest.importorskip("tensorboard")
    with MetricsLogger(tmp_path, LoggerConfig()) as metrics:
        metrics.last("learner/loss", 0.5)
        metrics.last("learner/value_mean", math.nan)
        metrics.write(7, 70)
        state = metrics.state()
        metrics.write(8, 80)
    with MetricsLogger(tmp_path, LoggerConfig(tensorboard=True)) as metrics:
        metrics.restore(state, 7)
        metrics.write(8, 81)
    events = read_events(tmp_path / "tensorboard")
    assert [event.file_version for event in events if event.file_version] == ["brain.Event:2"] * 2
    scalars = [
        (event.step, value.tag, value.simple_value)
        for event in events
        for value in event.summary.value
    ]
    assert (7, "learner/loss", 0.5) in scalars
    assert [value for _, tag, value in scalars if tag == "env_steps"] == [70, 80, 81]
    assert not any(tag == "learner/value_mean" for _, tag, _ in scalars)
    assert [event.step for event in events if event.session_log.status] == [8]
    assert "tensorflow" not in sys.modules

    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

    reader = EventAccumulator(str(tmp_path / "tensorboard"))
    reader.Reload()
    assert [(item.step, item.value) for item in reader.Scalars("env_steps")] == [
        (7, 70.0),
        (8, 81.0),
    ]


def test_missing_tensorboard_package_is_a_config_error(tmp_path, monkeypatch):
    monkeypatch.setattr(writers.importlib.util, "find_spec", lambda name: None)
    with pytest.raises(
        ValueError, match=r"logger\.tensorboard=true.*pip install.*logger\.tensorboard=false"
    ):
        MetricsLogger(tmp_path, LoggerConfig(tensorboard=True))
    with pytest.raises(ValueError, match=r"logger\.wandb=true.*pip install .\.\[wandb\]"):
        MetricsLogger(tmp_path, LoggerConfig(wandb=True))
    with MetricsLogger(tmp_path, LoggerConfig()) as metrics:
        metrics.write(1, 1)
    assert not (tmp_path / "tensorboard").exists()


def test_a_failing_writer_is_switched_off_with_one_warning(tmp_path, monkeypatch, caplog):
    class Failing:
        def write(self, row, learner_step):
            raise RuntimeError("server gone")

        def close(self):
            raise AssertionError("never closed, as it was switched off")

    monkeypatch.setattr(writers, "TensorBoardWriter", lambda *_: Failing())
    with MetricsLogger(tmp_path, LoggerConfig(tensorboard=None)) as metrics:
        for step in range(3):
            metrics.write(step, step)
    assert len(lines_of(tmp_path)) == 3
    assert [record.getMessage() for record in caplog.records] == [
        "tensorboard is switched off, training goes on: RuntimeError('server gone')"
    ]


def test_a_writer_that_cannot_open_or_close_is_a_warning(tmp_path, monkeypatch, caplog):
    pytest.importorskip("tensorboard")
    (tmp_path / "tensorboard").write_text("a file where the directory should be")
    with MetricsLogger(tmp_path, LoggerConfig(tensorboard=True)) as metrics:
        metrics.write(1, 1)
        metrics.write(2, 1)
    assert len(caplog.records) == 1
    monkeypatch.setattr(
        writers.TensorBoardWriter, "close", lambda self: (self._file.close(), 1 / 0)
    )
    with MetricsLogger(tmp_path / "other", LoggerConfig(tensorboard=True)) as metrics:
        metrics.write(1, 1)
    assert "ZeroDivisionError" in caplog.text


@pytest.fixture
def wandb(monkeypatch):
    module = mock.Mock(__spec__=importlib.util.spec_from_loader("wandb", None))
    monkeypatch.setitem(sys.modules, "wandb", module)
    return module


def log_to_wandb(wandb, run_dir, resumed_at=None) -> str:
    """Writes one record and returns the W&B id that was used."""
    with MetricsLogger(run_dir, LoggerConfig(tensorboard=False, wandb=True)) as metrics:
        if resumed_at is not None:
            metrics.rewind(resumed_at)
        metrics.last("learner/loss", 0.25)
        metrics.write(3, 1)
    return wandb.init.call_args.kwargs["id"]


def test_wandb_gets_the_settings_and_learner_steps_and_is_offline_by_default(tmp_path, wandb):
    save_config(compose(["learner.num_steps=777"]), tmp_path)
    log_to_wandb(wandb, tmp_path)
    options, run = wandb.init.call_args.kwargs, wandb.init.return_value
    assert (options["mode"], options["project"]) == ("offline", "muzero")
    assert run.config.update.call_args.args[0]["learner"]["num_steps"] == 777
    (row,), keywords = run.log.call_args
    assert (row["learner_step"], row["learner/loss"], keywords) == (3, 0.25, {})
    run.finish.assert_called_once()


def test_wandb_id_is_new_for_a_reused_directory_and_kept_on_resume(tmp_path, wandb):
    run_dir = tmp_path / "hex" / "mine"
    first = log_to_wandb(wandb, run_dir)
    assert log_to_wandb(wandb, run_dir, resumed_at=2) == first
    shutil.rmtree(run_dir)
    assert log_to_wandb(wandb, run_dir) != first
    (run_dir / "wandb_id.txt").unlink()
    (run_dir / "wandb").mkdir()  # as earlier versions left a run
    assert log_to_wandb(wandb, run_dir, resumed_at=2) == "hex-mine"


def test_wandb_mode_is_checked(tmp_path):
    with pytest.raises(ValueError, match=r"logger\.wandb_mode=disabeld"):
        MetricsLogger(tmp_path, LoggerConfig(tensorboard=False, wandb_mode="disabeld"))


def test_metrics_import_neither_torch_nor_tensorboard(monkeypatch):
    real_import = builtins.__import__

    def guarded_import(name, *args, **kwargs):
        assert name.split(".")[0] not in ("torch", "tensorboard", "wandb", "tensorflow"), name
        return real_import(name, *args, **kwargs)

    monkeypatch.setattr(builtins, "__import__", guarded_import)
    for name in ("logger", "file", "stopwatch", "writers"):
        spec = importlib.util.find_spec(f"muzero.metrics.{name}")
        spec.loader.exec_module(importlib.util.module_from_spec(spec))
    assert metrics_file.finite_or_none(True) is True


@pytest.mark.medium
def test_records_of_a_long_run_are_streamed(tmp_path):
    """`resume=` and `muzero-inspect` never hold all records in memory."""
    path = tmp_path / "metrics.jsonl"
    row = {f"learner/loss_{number}": number / 7 for number in range(100)}
    with path.open("w") as file:
        for step in range(3_000):
            file.write(json.dumps({"learner_step": step, "env_steps": step, **row}) + "\n")
    tracemalloc.start()
    try:
        assert newest_row(path)["learner_step"] == 2_999
        with MetricsLogger(tmp_path, JSON_ONLY) as logger:
            logger.rewind(2_000)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert newest_row(path)["learner_step"] == 2_000
    assert peak < path.stat().st_size / 4
