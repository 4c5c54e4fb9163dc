"""A local run saves its last consistent state before it raises an error."""

import shlex

import pytest
import torch

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.metrics import strip_timing
from muzero.runtime.callbacks import Callback, Callbacks
from muzero.runtime.child import ChildDied
from muzero.runtime.players import open_checkpoint
from tests.runtime import faulty_env
from tests.runtime.runs import make_run

RARELY = ("runtime.checkpoint_interval=1000", "evaluation.interval=0")


def assert_same_learner(left, right) -> None:
    ours, theirs = (open_checkpoint(each).tensors("learner") for each in (left, right))
    torch.testing.assert_close(ours, theirs, rtol=0, atol=0)


def fail_from(step: int, runtime, owner, name: str, monkeypatch) -> None:
    """Makes a method raise after it has done its work, from a learner step on."""
    method = getattr(owner, name)

    def failing(*arguments):
        result = method(*arguments)
        if runtime.learner_step >= step:
            raise KeyError("rare bug")
        return result

    monkeypatch.setattr(owner, name, failing)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("method", "error"),
    [("on_log", KeyError), ("on_evaluation", SystemExit), ("on_checkpoint", KeyError)],
)
def test_run_resumes_exactly_after_an_error_in_a_callback(tmp_path, method, error):
    def fail(*_):
        raise error("rare bug")

    settings = ("runtime.checkpoint_interval=8", "evaluation.interval=7")
    make_run(tmp_path / "whole", *settings).train()
    runtime = make_run(tmp_path / "run", *settings)
    with pytest.raises(error, match="rare bug"):
        runtime.train(Callbacks([type("Failing", (Callback,), {method: fail})()]))
    assert 0 < open_checkpoint(tmp_path / "run").step == runtime.learner_step < 20
    make_run(tmp_path / "run", *settings).train()
    assert_same_learner(tmp_path / "run", tmp_path / "whole")


@pytest.mark.medium
@pytest.mark.parametrize("interval", [7, 0], ids=["periodic", "final"])
def test_failed_evaluation_is_repeated_by_the_resumed_run(tmp_path, monkeypatch, interval):
    settings = (*RARELY, f"evaluation.interval={interval}")
    expected = make_run(tmp_path / "whole", *settings).train()
    runtime = make_run(tmp_path / "run", *settings)
    fail_from(0, runtime, runtime.evaluations._evaluation._worker, "evaluate", monkeypatch)
    with pytest.raises(KeyError, match="rare bug"):
        runtime.train()
    saved = open_checkpoint(tmp_path / "run")
    assert saved.json("state")["evaluations_due"] == [saved.step] == [interval or 20]
    found = make_run(tmp_path / "run", *settings).train()
    assert strip_timing(found) == strip_timing(expected) != {}
    assert_same_learner(tmp_path / "run", tmp_path / "whole")


def test_interrupted_move_costs_only_the_unfinished_episodes(tmp_path, monkeypatch, caplog):
    runtime = make_run(tmp_path, *RARELY, "league=past")
    fail_from(9, runtime, runtime.collector.selfplay.env, "step", monkeypatch)
    with pytest.raises(KeyError, match="rare bug"):
        runtime.train()

    resumed = make_run(tmp_path, *RARELY, "league=past")
    assert "begins new episodes" in caplog.text
    assert resumed.learner_step == runtime.learner_step >= 9
    assert resumed.totals == runtime.totals
    assert resumed.replay.size == runtime.replay.size
    torch.testing.assert_close(
        resumed.learner.state()[0], runtime.learner.state()[0], rtol=0, atol=0
    )
    assert "league" in open_checkpoint(tmp_path).json("selfplay_state")
    resumed.train()
    assert resumed.learner_step == 20


@pytest.mark.parametrize("fault", ["half an update", "NaN or infinite"])
def test_damaged_learner_is_not_saved(tmp_path, monkeypatch, caplog, fault):
    class Overflow(Callback):
        def on_log(self, step, metrics):
            if step == 10:
                next(runtime.learner.network.parameters()).data.fill_(torch.nan)
                raise KeyError("rare bug")

    runtime = make_run(tmp_path, *RARELY, "runtime.checkpoint_interval=6")
    if fault == "half an update":
        fail_from(9, runtime, runtime.learner._optimizer, "step", monkeypatch)
    with pytest.raises(KeyError, match="rare bug"):
        runtime.train(Callbacks([Overflow()]))
    assert runtime.checkpoints.steps() == [6]
    assert fault in caplog.text


def test_failed_save_does_not_hide_the_error(tmp_path, monkeypatch, caplog):
    runtime = make_run(tmp_path, *RARELY)
    fail_from(9, runtime, runtime.collector.selfplay.env, "step", monkeypatch)
    monkeypatch.setattr(CheckpointManager, "_write", lambda *_: 1 / 0)
    with pytest.raises(KeyError, match="rare bug"):
        runtime.train()
    assert "was not saved: division by zero" in caplog.text


@pytest.mark.medium
@pytest.mark.parametrize(
    ("setting", "fault", "message"),
    [
        ("runtime.overlap=true", "raise", "rare bug"),
        ("runtime.overlap=true", "exit", "exit code 7"),
        ("learner.replicas=2", "raise", "rare bug"),
    ],
)
def test_printed_command_resumes_a_run_with_several_processes(tmp_path, setting, fault, message):
    switch = faulty_env.Switch(tmp_path / "switch", fault)
    with pytest.raises((ValueError, RuntimeError), match=message) as raised:
        muzero.train(*faulty_env.settings(tmp_path), setting, callbacks=[switch])
    assert 5 <= open_checkpoint(tmp_path / "run").step < 20

    (tmp_path / "switch").unlink()
    resume = shlex.split(raised.value.__notes__[0].splitlines()[-1])[-1]
    run = muzero.train(resume, "runtime.overlap=false", "learner.replicas=1")
    assert open_checkpoint(run.folder).step == 20


def test_final_evaluation_that_keeps_dying_is_an_error(tmp_path, monkeypatch):
    def die(*, waits):
        if evaluation.due:
            evaluation._working = None
            raise ChildDied("the evaluation's process died")

    runtime = make_run(tmp_path, *RARELY, "learner.num_steps=3")
    evaluation = runtime.evaluations._evaluation
    monkeypatch.setattr(evaluation, "take", die)
    with pytest.raises(ChildDied, match="final evaluation's process has died 2 times"):
        runtime.train()
    assert runtime.checkpoints.steps() == [3]
