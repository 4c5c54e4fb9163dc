"""A fleet on several nodes, which are processes of this machine."""

import secrets
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import ray
from ray._private.state import actors as ray_actors
from ray.cluster_utils import Cluster

from muzero.metrics import read_rows
from muzero.runtime.fleet import cluster as fleet_cluster
from muzero.runtime.fleet.authentication import configure_authentication
from muzero.runtime.fleet.private_start import without_api_server
from muzero.runtime.fleet.supervisor import FleetRuntime
from tests.runtime.fleet.chaos import ENDLESS, FLEET, end_in, make, train_with

pytestmark = [*FLEET, pytest.mark.slow]
RAY = Path(sys.executable).with_name("ray")


class Nodes(Cluster):
    """A cluster to which other threads can add nodes."""

    def __init__(self) -> None:
        configure_authentication(is_local=False)
        with without_api_server():
            super().__init__(
                initialize_head=True, head_node_args={"num_cpus": 1, "include_dashboard": False}
            )
        self._joined: list[subprocess.Popen[bytes]] = []

    def join(self) -> None:
        """Adds a node with one core."""
        command = [str(RAY), "start", f"--address={self.address}", "--num-cpus=1", "--block"]
        self._joined.append(subprocess.Popen(command, start_new_session=True))

    def lose(self) -> None:
        """Removes a node other than the one that Ray connected this process to."""
        own = ray._private.worker.global_worker.node._raylet_socket_name
        others = [node for node in self.worker_nodes if node._raylet_socket_name != own]
        self.remove_node(others[0], allow_graceful=False)

    def end(self) -> None:
        if ray.is_initialized():
            ray.shutdown()
        for process in self._joined:
            process.terminate()
            process.wait(60)
        self.shutdown()


@pytest.fixture
def nodes(monkeypatch) -> Iterator[Nodes]:
    monkeypatch.setenv("RAY_AUTH_TOKEN", secrets.token_hex(32))
    monkeypatch.setenv("RAY_AUTH_MODE", "token")
    cluster = Nodes()
    yield cluster
    cluster.end()


def fleet_on(nodes: Nodes, run_dir: Path, *settings: str) -> FleetRuntime:
    """Returns an endless run on these nodes, once all of them are up."""
    nodes.wait_for_nodes()
    return make(run_dir, *ENDLESS, f"runtime.address={nodes.address}", *settings)


def test_a_node_with_workers_is_lost_and_another_joins(tmp_path, nodes):
    """The lost node's workers restart where there is room, and a new node is used."""
    for _ in range(2):
        nodes.add_node(num_cpus=1)
    runtime = fleet_on(
        nodes,
        tmp_path / "run",
        "runtime.controller_seconds=1",
        "runtime.deadline_seconds=30",
        "replay.samples_per_insert=0.1",  # with more, one worker would be enough
    )
    assert runtime.actors.all() == []

    def lose_node(run) -> bool:
        if run.learner_step < 10 or len(run.actors.serving("search worker")) < 2:
            return False
        nodes.lose()
        return True

    def shrunk(run) -> bool:
        return len(run.actors.serving("search worker")) == 1

    train_with(runtime, lose_node, shrunk, joins(nodes), has_two_workers, end_in(50))


def test_nodes_are_requested_while_selfplay_is_too_slow(tmp_path, monkeypatch, nodes):
    """The autoscaler gets a request for the cores that a run could use, and for none at its end."""
    asked: list[int] = []
    request = fleet_cluster.request_resources

    def note(num_cpus: int) -> None:
        request(num_cpus=num_cpus)
        asked.append(num_cpus)

    monkeypatch.setattr(fleet_cluster, "request_resources", note)
    nodes.add_node(num_cpus=1)
    runtime = fleet_on(
        nodes,
        tmp_path / "run",
        "runtime.controller_seconds=1",
        "runtime.max_workers=2",
        "replay.samples_per_insert=0.1",
    )

    def asks(_) -> bool:
        return 3 in asked  # two workers, and the learner

    train_with(runtime, asks, joins(nodes), has_two_workers, end_in(10))
    assert asked[-1] == 0


def joins(nodes: Nodes):
    """A step in which a node joins."""

    def step(_) -> bool:
        nodes.join()
        return True

    return step


def has_two_workers(run) -> bool:
    return len(run.actors.serving("search worker")) == 2


def test_workers_on_other_nodes_reach_a_server_by_ray_calls(tmp_path, nodes):
    """With three nodes and one server, some workers cannot use shared memory."""
    for _ in range(2):
        nodes.add_node(num_cpus=1)
    runtime = fleet_on(nodes, tmp_path / "run", "runtime.inference=central")

    def all_work(run) -> bool:
        return has_two_workers(run) and len(nodes_of("WorkerActor")) == 2

    train_with(runtime, all_work, end_in(300))
    rows = read_rows(tmp_path / "run" / "metrics.jsonl")
    assert max(row.get("inference/clients", 0.0) for row in rows) == 4
    assert rows[-1]["fleet/local_inference_fraction"] == 0.0


def nodes_of(name: str) -> set[str]:
    """Returns the nodes of a class's live actors."""
    return {
        actor["Address"]["NodeID"]
        for actor in ray_actors().values()
        if actor["ActorClassName"] == name and actor["State"] == "ALIVE"
    }


def test_unrelated_local_cluster_is_not_joined(tmp_path, monkeypatch, nodes):
    monkeypatch.setenv("RAY_ADDRESS", nodes.address)
    runtime = make(tmp_path / "run", "learner.num_steps=50")
    assert ray.get_runtime_context().gcs_address != nodes.address
    runtime.train()
    assert runtime.learner_step == 50
    assert not ray.is_initialized()
    ray.init(address=nodes.address, log_to_driver=False)
    assert len(ray.nodes()) == 1  # it is alive, and no node has joined it
    assert ray.available_resources()["CPU"] == 1.0
