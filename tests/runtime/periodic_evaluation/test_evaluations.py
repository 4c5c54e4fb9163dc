"""Background evaluations of a local run do not block training, and no result is lost."""

import errno
import os
import signal
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from muzero.checkpoint import CheckpointManager
from muzero.config.compose import compose
from muzero.metrics import read_rows
from muzero.runtime.assembly.components import Builder
from muzero.runtime.child import ChildDied
from muzero.runtime.collection import LocalCollector
from muzero.runtime.periodic_evaluation.evaluator import RunEvaluator, as_metrics, objective
from muzero.runtime.periodic_evaluation.outcomes import Evaluations
from muzero.runtime.periodic_evaluation.worker import (
    BackgroundEvaluation,
    BlockingEvaluation,
    Evaluated,
    Task,
)
from muzero.runtime.players import open_checkpoint
from muzero.weights import to_arrays
from tests.runtime.runs import SMOKE, make_run

SMALL = (
    "experiment=tictactoe",
    "evaluation.opponents=[random]",
    "evaluation.exhaustive=false",
    "evaluation.games=10",
    "runtime.log_interval=5",
    "runtime.checkpoints_kept=1",
)


def report(wins: int) -> dict:
    return {
        "opponent": "random",
        "games": 10,
        "games_played": 10,
        "wins": wins,
        "draws": 0,
        "losses": 10 - wins,
        "simulations_per_move": 2.0,
    }


class LateEvaluation:
    """Fake evaluation: a result arrives every twelfth poll, and the first is the best."""

    def __init__(self, builder: Builder) -> None:
        self.tasks: list[Task] = []
        self.looks = 0
        self.begun: list[int] = []

    @property
    def due(self) -> list[int]:
        return [task.step for task in self.tasks]

    def prepare(self) -> None:
        pass

    def begin(self, task: Task) -> int | None:
        lost = self.tasks.pop(1).step if len(self.tasks) > 1 else None
        self.tasks.append(task)
        self.begun.append(task.step)
        return lost

    def take(self, *, waits: bool = False):
        self.looks += bool(self.tasks)
        if not self.tasks or not (waits or self.looks % 12 == 0):
            return None
        step = self.tasks.pop(0).step
        return step, Evaluated([report(9 if step <= 10 else 5)], None)

    def close(self) -> None:
        pass


@pytest.fixture
def late(monkeypatch):
    """Returns the fakes that runs have created, oldest first."""
    made = []
    monkeypatch.setattr(
        "muzero.runtime.periodic_evaluation.outcomes.BlockingEvaluation",
        lambda builder: made.append(LateEvaluation(builder)) or made[-1],
    )
    return made


def outcomes(run_dir: Path) -> list[tuple[int, float]]:
    """Learner step and win rate of every row that has an evaluation."""
    return [
        (int(row["evaluation/learner_step"]), row["evaluation/random/win_rate"])
        for row in read_rows(run_dir / "metrics.jsonl")
        if "evaluation/learner_step" in row
    ]


@pytest.mark.medium
def test_late_result_is_logged_with_its_step_and_can_be_the_best(tmp_path, late):
    """One checkpoint is kept, and newer ones come while the oldest is evaluated."""
    settings = ("learner.num_steps=40", "evaluation.interval=10")
    runtime = make_run(tmp_path, *SMALL, *settings, "runtime.checkpoint_interval=2")
    runtime.train()
    assert outcomes(tmp_path) == [(10, 0.9), (20, 0.5), (30, 0.5), (40, 0.5)]
    row = next(
        row for row in read_rows(tmp_path / "metrics.jsonl") if "evaluation/learner_step" in row
    )
    assert row["learner_step"] == 21  # the twelfth poll
    manager = CheckpointManager(tmp_path / "checkpoints", owner=False)
    assert manager.best_step == 10
    assert manager.steps() == [10, 40]


def begin_one(tmp_path, checkpoints: CheckpointManager) -> tuple[Evaluations, list]:
    """Learner step 10 is evaluated, and its checkpoint being written."""
    logged: list[str] = []
    found = Evaluations(
        compose([*SMALL, *SMOKE]).evaluation,
        tmp_path,
        checkpoints,
        SimpleNamespace(shows_images=False),
        lambda text, _: logged.append(text),
        LateEvaluation(None),
        lambda _: 0.0,
    )
    found.begin(10, {})
    checkpoints.save(10, {"state": {}}, background=True)
    return found, logged


def test_result_may_arrive_before_its_checkpoint_is_written(tmp_path, monkeypatch):
    """A large replay takes longer to write than a few short games to play."""
    write = CheckpointManager._write

    def write_slowly(*arguments) -> None:
        time.sleep(0.3)
        write(*arguments)

    monkeypatch.setattr(CheckpointManager, "_write", write_slowly)
    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        found, _ = begin_one(tmp_path, checkpoints)
        assert found.take(11, waits=True) is not None
        assert checkpoints.best_step == 10


def test_full_disk_while_marking_the_best_does_not_end_the_run(tmp_path, monkeypatch):
    def fail(*_) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with CheckpointManager(tmp_path / "checkpoints") as checkpoints:
        found, logged = begin_one(tmp_path, checkpoints)
        checkpoints.wait()
        monkeypatch.setattr("muzero.checkpoint.manager.replace_file", fail)
        assert found.take(11, waits=True) is not None
    assert "step 10 cannot be marked as the best" in logged[-1] and "No space left" in logged[-1]


def test_only_the_newest_task_is_queued(tmp_path, late, caplog):
    caplog.set_level("INFO")
    runtime = make_run(tmp_path, *SMALL, "learner.num_steps=14", "evaluation.interval=2")
    runtime.train()
    assert outcomes(tmp_path) == [(2, 0.9), (12, 0.5), (14, 0.5)]
    lost = [r.message for r in caplog.records if "evaluations take longer" in r.message]
    assert [int(text.split()[2]) for text in lost] == [4, 6, 8, 10]


def test_resumed_run_finishes_pending_evaluations(tmp_path, late):
    settings = ("learner.num_steps=30", "evaluation.interval=10")
    runtime = make_run(tmp_path, *SMALL, *settings)
    runtime.stop_after(14)
    runtime.train()
    assert outcomes(tmp_path) == []
    assert open_checkpoint(tmp_path).json("state")["evaluations_due"] == [10]
    resumed = make_run(tmp_path, *SMALL, *settings)
    assert late[-1].begun == [10]
    (task,) = late[-1].tasks
    saved = CheckpointManager(tmp_path / "checkpoints", owner=False).load(10).tensors("acting")
    assert all((task.weights[name] == value.numpy()).all() for name, value in saved.items())
    resumed.train()
    assert [step for step, _ in outcomes(tmp_path)] == [10, 20, 30]
    assert CheckpointManager(tmp_path / "checkpoints", owner=False).best_step == 10


@pytest.mark.medium
def test_background_and_blocking_evaluation_agree(tmp_path):
    settings = ("runtime.overlap=true", "learner.num_steps=40", "evaluation.interval=20")
    runtime = make_run(tmp_path, *SMALL, *settings, "runtime.checkpoint_keep_interval=10")
    last = runtime.train()
    builder = Builder.of(runtime.config)
    found = outcomes(tmp_path)
    assert len(found) == 2 and found[1][0] == 40
    for step, win_rate in found:
        weights = (
            CheckpointManager(tmp_path / "checkpoints", owner=False).load(step).tensors("acting")
        )
        expected = as_metrics(RunEvaluator(builder).evaluate(weights, step))
        assert expected["evaluation/random/win_rate"] == win_rate
    assert last["evaluation/learner_step"] == 40
    assert (tmp_path / "evaluation" / "step_00000040").is_dir()
    assert runtime.evaluations._evaluation.child._process.poll() is not None  # it has ended


def test_opponent_runs_with_the_same_name_get_separate_metrics():
    results = {"runs/a/best": 3, "runs/b/best": 1, "random": 4}
    reports = [
        {"opponent": name, "games": 4, "wins": wins, "draws": 0, "losses": 4 - wins}
        for name, wins in results.items()
    ]
    metrics = as_metrics(reports)
    rates = {name: rate for name, rate in metrics.items() if name.endswith("/win_rate")}
    assert rates == {
        "evaluation/best_0/win_rate": 0.75,
        "evaluation/best_1/win_rate": 0.25,
        "evaluation/random/win_rate": 1.0,
    }
    assert objective(metrics) == pytest.approx(2 / 3)
    none = dict.fromkeys(("games", "wins", "draws", "losses"), 0)
    assert as_metrics([{"opponent": "random", "optimal_move_rate": 0.5, **none}]) == {
        "evaluation/random/distinct_games": 0,
        "evaluation/optimal_move_rate": 0.5,
    }


@pytest.mark.medium
def test_a_killed_process_costs_one_evaluation(tmp_path):
    config = compose([*SMALL, *SMOKE, "evaluation.games=500"])
    builder = Builder.of(config)
    weights = to_arrays(builder.network().state_dict())

    def task(step: int) -> Task:
        return Task(step, weights, tmp_path / str(step), False)

    background, here = BackgroundEvaluation(config), BlockingEvaluation(builder)
    try:
        background.prepare()
        assert background.begin(task(1)) is None
        # so that it cannot be done before it is killed
        os.kill(background.child.pid, signal.SIGSTOP)
        assert background.take() is None and background.due == [1]
        assert background.begin(task(2)) is None and background.begin(task(3)) == 2
        assert background.due == [1, 3]
        os.kill(background.child.pid, signal.SIGKILL)
        with pytest.raises(ChildDied, match=r"evaluation's process died \(exit code -9\)"):
            background.take(waits=True)
        assert background.due == [3]
        step, evaluated = background.take(waits=True)
        here.begin(task(3))
        assert (step, evaluated) == here.take()
        assert background.due == [] and background.take(waits=True) is None
    finally:
        background.close()


@pytest.mark.medium
def test_received_result_survives_the_death_of_the_process(tmp_path):
    """The process dies after its response and before the queued task."""
    config = compose([*SMALL, *SMOKE])
    weights = to_arrays(Builder.of(config).network().state_dict())
    background = BackgroundEvaluation(config)
    try:
        background.prepare()
        for step in (1, 2):
            background.begin(Task(step, weights, tmp_path / str(step), False))
        assert background.child._pipe.poll(60)  # the first answer is there
        os.kill(background.child.pid, signal.SIGKILL)
        os.waitid(os.P_PID, background.child.pid, os.WEXITED | os.WNOWAIT)
        step, _ = background.take(waits=True)
        assert step == 1 and background.due == [2]
        with pytest.raises(ChildDied):
            background.take(waits=True)
        assert background.due == []
    finally:
        background.close()


@pytest.mark.medium
def test_unsupported_opponent_is_rejected_before_training(tmp_path, monkeypatch):
    def collect_here(config) -> LocalCollector:  # self-play's process would only be waited for
        return LocalCollector(Builder.of(config))

    monkeypatch.setattr("muzero.runtime.local.ProcessCollector", collect_here)
    settings = ("env=othello", "evaluation.opponents=[perfect]", "network=mlp")
    with pytest.raises(ValueError, match="perfect"):
        make_run(tmp_path, *SMALL, "runtime.overlap=true", *settings)
    assert not (tmp_path / "metrics.jsonl").exists() or not read_rows(tmp_path / "metrics.jsonl")
