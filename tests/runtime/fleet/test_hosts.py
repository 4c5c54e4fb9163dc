"""The trainer on a real multi-host cluster, started by hand as in docs/scaling.md."""

import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from muzero.metrics import read_rows
from muzero.runtime.players import open_checkpoint
from tests.runtime.fleet.chaos import ENDLESS, FLEET, SMALL
from tests.runtime.fleet.hosts import HEAD, HEAD_ADDRESS, Hosts

pytestmark = [*FLEET, pytest.mark.slow]
DEADLINE = 20


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[Hosts]:
    try:
        hosts = Hosts(private=tmp_path)
    except OSError as error:
        pytest.skip(f"network namespaces are unavailable (Linux and root are needed): {error}")
    yield hosts
    hosts.close()


class Trainer:
    """The training command on the head, observed through its log and its metrics."""

    def __init__(self, hosts: Hosts, directory: Path) -> None:
        self.run_dir, self._log = directory / "run", directory / "output.txt"
        settings = (
            *SMALL,
            *ENDLESS,
            "reanalyze=sampled",
            "learner.target_network_interval=10",
            "replay.samples_per_insert=0.5",  # so that there is work for every worker
            "runtime.log_interval=5",
            "runtime.checkpoint_interval=200",
            "runtime.controller_seconds=2",
            f"runtime.address={HEAD_ADDRESS}",
            f"runtime.deadline_seconds={DEADLINE}",
            f"run_dir={self.run_dir}",
        )
        command = hosts.command(HEAD, sys.executable, "-m", "muzero.train", *settings)
        with self._log.open("w") as log:
            self.process = subprocess.Popen(command, env=hosts.environment, stdout=log, stderr=log)

    @property
    def output(self) -> str:
        return self._log.read_text()

    def rows(self) -> list[dict]:
        path = self.run_dir / "metrics.jsonl"
        return read_rows(path) if path.exists() else []

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + 400
        while not condition():
            assert self.process.poll() is None, f"ended before {what}:\n{self.output}"
            assert time.monotonic() < deadline, f"timed out before {what}:\n{self.output}"
            time.sleep(1.0)

    def trains_with(self, workers: int, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Waits for a stretch of learning and self-play with this many workers."""
        first = len(self.rows())

        def has_progressed() -> bool:
            meanwhile()
            rows = self.rows()[first:][-8:]
            is_steady = len(rows) == 8 and all(row["fleet/workers"] == workers for row in rows)
            return is_steady and rows[-1]["env_steps"] > rows[0]["env_steps"]

        self.wait(f"training with {workers} worker(s)", has_progressed)


def test_training_survives_a_late_host_a_partition_and_a_lost_host(hosts, tmp_path) -> None:
    """The head's only core goes to the learner, so all searching happens on other hosts."""
    hosts.start(HEAD)
    hosts.start(2)
    trainer = Trainer(hosts, tmp_path)
    try:
        trainer.trains_with(1)
        assert any(trainer.run_dir.glob("replay_log/shard_0/*.log"))  # the shard is on the head

        hosts.start(3)
        trainer.trains_with(2)

        hosts.set_connected(2, False)
        time.sleep(2 * DEADLINE)
        assert "search worker 0 is lost" in trainer.output
        trainer.trains_with(1)
        hosts.set_connected(2, True)

        def restart_ray_if_it_has_exited() -> None:
            if not hosts.runs_ray(2):  # it does so when it learns that it was declared dead
                hosts.kill(2)
                hosts.start(2)

        trainer.trains_with(2, meanwhile=restart_ray_if_it_has_exited)

        hosts.set_connected(3, False)  # a host that loses power closes no connections
        hosts.kill(3)
        trainer.trains_with(1)

        trainer.process.send_signal(signal.SIGTERM)
        assert trainer.process.wait(300) == 0, trainer.output
    finally:
        trainer.process.kill()
        trainer.process.wait()
        print(trainer.output)
    assert "without authentication" not in trainer.output
    assert "learner 0 is lost" not in trainer.output and "shard 0 is lost" not in trainer.output
    last = trainer.rows()[-1]
    assert last["fleet/lost_positions"] == 0 and last["fleet/lost_leases"] >= 2
    assert last["replay/repeated_inserts"] < 10  # only resends, not the work of returning workers
    assert open_checkpoint(trainer.run_dir).step == last["learner_step"]
