"""A fleet survives killed processes, reports what it loses, and cleans up."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest

from muzero.metrics import read_rows
from tests.runtime.fleet.chaos import (
    ENDLESS,
    FLEET,
    ROLES,
    SMALL,
    back,
    end_in,
    kill,
    make,
    train_with,
)

pytestmark = FLEET


def have_normal_priority(runtime) -> bool:
    """Roles keep the normal priority, because other jobs would starve them otherwise."""
    actors = [actor for actor in runtime.actors.all() if actor.serves]
    own = os.getpriority(os.PRIO_PROCESS, 0)
    assert {os.getpriority(os.PRIO_PROCESS, actor.process_id) for actor in actors} <= {own}
    return len(actors) >= len(ROLES)


@pytest.mark.medium
def test_run_survives_the_kill_of_every_role(tmp_path):
    runtime = make(tmp_path / "run", *ENDLESS, "runtime.checkpoint_interval=100")
    steps = [step for role in ROLES for step in (kill(role, at_step=110), back(role))]
    train_with(runtime, have_normal_priority, *steps, end_in(100))
    assert runtime.scheduler.account.lost == 0  # the insert log restored the shard
    rows = read_rows(tmp_path / "run" / "metrics.jsonl")
    assert rows[-1]["fleet/restarts"] == len(ROLES)
    logged_steps = [row["learner_step"] for row in rows]
    assert logged_steps == sorted(logged_steps)


@pytest.mark.slow
def test_shard_without_a_log_reports_the_data_lost_since_its_checkpoint(tmp_path):
    runtime = make(
        tmp_path / "run",
        *ENDLESS,
        "runtime.log_inserts=false",
        "runtime.num_replay_shards=2",
        "runtime.checkpoint_interval=1000",
    )
    shard = "replay shard"
    train_with(runtime, kill(shard, at_step=60, index=1), back(shard, index=1), end_in(100))
    assert runtime.scheduler.account.lost > 0


@pytest.mark.slow
def test_an_environment_that_always_fails_ends_the_run_with_its_own_error(tmp_path):
    module = tmp_path / "broken_game.py"
    module.write_text(
        "import gymnasium, ray\n"
        "class Broken(gymnasium.Env):\n"
        "    observation_space = gymnasium.spaces.Box(-1, 1, (2,))\n"
        "    action_space = gymnasium.spaces.Discrete(2)\n"
        "    def reset(self, *, seed=None, options=None):\n"
        "        super().reset(seed=seed)\n"
        "        self.steps = 0\n"
        "        return self.observation_space.sample(), {}\n"
        "    def step(self, action):\n"
        "        self.steps += 1\n"
        "        if self.steps == 5 and ray.is_initialized():  # not in the probe before the run\n"
        "            raise ArithmeticError('the seventh seal')\n"
        "        return self.observation_space.sample(), 0.0, self.steps == 9, False, {}\n"
        "gymnasium.register('Broken-v0', Broken)\n"
    )
    environment = {**os.environ, "PYTHONPATH": str(tmp_path)}
    settings = [part for part in SMALL if not part.startswith("experiment")]
    finished = subprocess.run(
        [
            sys.executable,
            "-m",
            "muzero.train",
            "env=gym",
            "env.id=broken_game:Broken-v0",
            "env.return_bounds=[-1,1]",
            *settings,
            "runtime.max_failures=2",
            f"run_dir={tmp_path / 'run'}",
        ],
        env=environment,
        capture_output=True,
        text=True,
        timeout=180,
        check=False,
    )
    assert finished.returncode == 1
    for part in (
        "search worker 0",
        "ArithmeticError",
        "the seventh seal",
        "broken_game.py",
        "seed",
    ):
        assert part in finished.stderr
    assert "runtime.max_failures=2" in finished.stderr


def start_command(*settings: str) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-m", "muzero.train", *settings],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )


def wait_for_step(run_dir: Path, step: int, process: subprocess.Popen[str]) -> None:
    deadline = time.monotonic() + 400
    while time.monotonic() < deadline:
        assert process.poll() is None, process.communicate()
        path = run_dir / "checkpoints" / f"step_{step:08d}"
        if any(folder.name >= path.name for folder in run_dir.glob("checkpoints/step_????????")):
            return
        time.sleep(0.1)
    raise AssertionError(f"no checkpoint of step {step} after 400 s")


def leftovers(processes: list[psutil.Process]) -> list[psutil.Process]:
    deadline = time.monotonic() + 90
    while time.monotonic() < deadline:
        alive = [p for p in processes if p.is_running() and p.status() != psutil.STATUS_ZOMBIE]
        if not alive:
            return []
        time.sleep(0.2)
    return alive


def shared_files(processes: list[psutil.Process]) -> set[Path]:
    """Returns the shared-memory files that these processes map; other tests have their own."""
    found = set()
    for process in processes:
        with contextlib.suppress(psutil.NoSuchProcess):
            found |= {
                Path(area.path)
                for area in process.memory_maps()
                if area.path.startswith("/dev/shm/")
            }
    return found


@pytest.mark.medium
def test_killed_run_cleans_up_and_resumes_from_its_checkpoint(tmp_path):
    """Sends SIGKILL to the command, then resumes it and sends SIGTERM."""
    run_dir = tmp_path / "run"
    settings = [*SMALL, "learner.num_steps=100000", "runtime.checkpoint_interval=100"]
    process = start_command(*settings, f"run_dir={run_dir}")
    wait_for_step(run_dir, 200, process)
    killed = psutil.Process(process.pid).children(recursive=True)
    shared = shared_files(killed)
    process.kill()
    process.communicate(timeout=60)
    assert leftovers(killed) == []
    assert len(killed) >= 5  # Ray's own processes, and the roles
    assert shared  # Ray's object store

    process = start_command(f"resume={run_dir}")
    saved = max(int(p.name[5:]) for p in run_dir.glob("checkpoints/step_????????"))
    wait_for_step(run_dir, saved + 100, process)
    family = psutil.Process(process.pid).children(recursive=True)
    process.send_signal(signal.SIGTERM)
    output, errors = process.communicate(timeout=120)
    assert process.returncode == 0, errors
    logged = json.loads(output.splitlines()[-1])
    assert logged["learner_step"] >= saved + 100
    assert f"resume:    muzero-train resume={run_dir}" in output
    assert leftovers(family) == []
    assert [path for path in shared if path.exists()] == []

    rows = read_rows(run_dir / "metrics.jsonl")
    steps = [row["learner_step"] for row in rows]
    assert steps == sorted(steps)
    games = [row["selfplay/env_steps"] for row in rows]
    assert games == sorted(games)
    assert rows[-1]["replay/size"] > 200
    assert rows[-1]["replay/repeated_inserts"] == 0
