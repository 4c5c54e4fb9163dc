"""Helpers for running a small fleet while a script kills its processes."""

import os
import signal
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.metrics import read_rows
from muzero.runtime.fleet.supervisor import FleetRuntime
from muzero.runtime.players import open_checkpoint

SMALL = (
    "experiment=tictactoe",
    "debug=smoke",
    "runtime=ray",
    "selfplay.num_games=16",
    "replay.capacity=4000",
    "replay.min_size=200",
    "learner.batch_size=32",
    "evaluation.games=0",
    "evaluation.interval=0",
    "logger.progress=none",
    "logger.tensorboard=false",
    "runtime.log_interval=20",
    "runtime.heartbeat_seconds=0.5",
    "runtime.lease_seconds=0.1",
)


def small_config(run_dir: Path, *overrides: str) -> Config:
    return compose([*SMALL, *overrides], run_dir=str(run_dir))


def make(run_dir: Path, *overrides: str, resumes: bool = False) -> FleetRuntime:
    run_dir.mkdir(exist_ok=resumes)
    checkpoint = open_checkpoint(run_dir) if resumes else None
    return FleetRuntime(small_config(run_dir, *overrides), run_dir, checkpoint)


FLEET = [
    pytest.mark.ray,
    # Ray's own threads and sockets are closed with its processes.
    pytest.mark.filterwarnings("ignore::ResourceWarning"),
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]
"""Marks of tests that start Ray."""
ENDLESS = ("learner.num_steps=100000",)  # until the script stops it
ROLES = ("search worker", "replay shard", "weight store", "learner")
DEADLINE_SECONDS = 900.0
"""Timeout of a script; generous, because test machines may be busy."""

Step = Callable[[FleetRuntime], bool]


class Script(threading.Thread):
    """A thread that executes steps in order while a run trains.

    A step inspects the run and returns whether it is done; otherwise it is called again.
    `assert_done` fails if the run ended with steps left.
    """

    def __init__(self, runtime: FleetRuntime, steps: Sequence[Step]) -> None:
        super().__init__(name="hand", daemon=True)
        self._runtime, self._steps = runtime, list(steps)
        self._ended = threading.Event()
        self._failure: BaseException | None = None

    def run(self) -> None:
        deadline = time.monotonic() + DEADLINE_SECONDS
        try:
            while self._steps and not self._ended.is_set():
                if time.monotonic() > deadline:
                    raise AssertionError(f"{len(self._steps)} steps were not done in time")
                if self._steps[0](self._runtime):
                    self._steps.pop(0)
                time.sleep(0.02)
        except BaseException as failure:
            self._failure = failure
            self._runtime.stop_after(0)

    def assert_done(self) -> None:
        self._ended.set()
        self.join(5.0)
        if self._failure is not None:
            raise self._failure
        assert not self._steps, f"{len(self._steps)} steps were never done"


def train_with(runtime: FleetRuntime, *steps: Step) -> None:
    """Trains while a script executes `steps`, then checks that all positions are accounted for."""
    script = Script(runtime, steps)
    script.start()
    runtime.train()
    script.assert_done()
    assert_accounted(runtime)


def assert_accounted(runtime: FleetRuntime) -> None:
    """Inserted positions equal those that shards confirmed plus those reported lost."""
    account, confirmed = runtime.scheduler.account, runtime.scheduler.confirmed
    assert account.inserted == sum(confirmed.values()) + account.lost == runtime.limiter.inserts
    last = read_rows(runtime.run_dir / "metrics.jsonl")[-1]
    assert last["replay/inserted"] == account.inserted - account.lost
    assert last["fleet/lost_positions"] == account.lost


def kill(role: str, *, at_step: int = 0, index: int = 0) -> Step:
    """Returns a step that sends SIGKILL to a running role after `at_step` learner steps."""

    def step(runtime: FleetRuntime) -> bool:
        actor = runtime.actors.get(role, index)
        if actor is None or runtime.learner_step < at_step:
            return False
        os.kill(actor.process_id, signal.SIGKILL)
        return True

    return step


def back(role: str, *, incarnation: int = 1, index: int = 0) -> Step:
    """Returns a step that waits until a role has restarted."""

    def step(runtime: FleetRuntime) -> bool:
        actor = runtime.actors.get(role, index)
        return actor is not None and actor.incarnation >= incarnation

    return step


def end_in(steps: int) -> Step:
    """Returns a step that stops the run `steps` learner steps later."""

    def step(runtime: FleetRuntime) -> bool:
        runtime.stop_after(runtime.learner_step + steps)
        return True

    return step
