"""Division of GPUs among roles. The tests declare GPUs to Ray and need no real one."""

from types import SimpleNamespace

import pytest
import ray
import torch

from muzero.runtime.fleet import cluster, placement
from muzero.runtime.fleet.gpus import plan_gpus
from tests.runtime.fleet.chaos import ENDLESS, FLEET, end_in, make, train_with
from tests.runtime.fleet.roles import small


def config_with(replicas: int = 1, **runtime):
    config = small()
    config.learner.replicas = replicas
    for name, value in runtime.items():
        setattr(config.runtime, name, value)
    return config


CENTRAL = {"inference": "central"}


@pytest.mark.parametrize(
    ("num_gpus", "settings", "expected"),
    [
        (0, CENTRAL, (0, 0, 0)),
        (1, {}, (1, 0, 0)),
        (1, CENTRAL, (0.5, 0.5, 0)),
        (1, CENTRAL | {"num_inference_servers": 3}, (0.5, 0.1666, 0)),
        (1, CENTRAL | {"device": "cpu"}, (0, 0, 0)),
        (2, CENTRAL, (1, 1, 0)),
        (2, CENTRAL | {"replicas": 2}, (0.5, 0.5, 0)),
        (3, CENTRAL | {"num_inference_servers": 3}, (1, 0.5, 0)),
        (1, {"gpus_per_worker": 0.25, "num_workers": "3"}, (0.25, 0, 0.25)),
        (2, {"gpus_per_worker": 0.25}, (1, 0, 0.25)),
        (1, {"gpus_per_worker": 1.0, "device": "cpu"}, (0, 0, 1)),
        (1, CENTRAL | {"gpus_per_worker": 1 / 3}, (0.3333, 0.3333, 0.3333)),
    ],
    ids=str,
)
def test_learner_shares_its_gpu_only_if_it_must(num_gpus, settings, expected) -> None:
    plan = plan_gpus(config_with(**settings), num_gpus)
    assert (plan.learner, plan.server, plan.worker) == expected


@pytest.mark.parametrize(
    ("num_gpus", "settings", "message"),
    [
        (0, {"gpus_per_worker": 0.5}, "has 0 GPU.s., with room for 0 such"),
        (1, {"gpus_per_worker": 1.0}, "room for 0 such worker.s. next to 1 learner"),
        (2, {"gpus_per_worker": 0.4, "num_workers": "4"}, "room for 3 such"),
        (1, CENTRAL | {"gpus_per_worker": 0.5}, "and 1 inference server"),
        (1, {"replicas": 2}, "learner.replicas=2 needs one GPU per replica"),
    ],
    ids=str,
)
def test_demands_that_cannot_be_met_are_rejected(num_gpus, settings, message) -> None:
    with pytest.raises(ValueError, match=message):
        plan_gpus(config_with(**settings), num_gpus)


@pytest.mark.parametrize(
    ("is_available", "device", "expected"),
    [(False, "auto", 0), (True, "auto", 4), (True, "cuda:2", 1)],
)
def test_local_cluster_counts_gpus_as_torch_does(monkeypatch, is_available, device, expected):
    def init(**options) -> None:
        raise RuntimeError(f"num_gpus={options['num_gpus']}")

    monkeypatch.setattr(ray, "init", init)
    monkeypatch.setattr(torch.cuda, "is_available", lambda: is_available)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 4)
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    with pytest.raises(ValueError, match=f"num_gpus={expected}"):
        cluster.Cluster(config_with(device=device).runtime, "test", 0)


@pytest.fixture
def place(monkeypatch, tmp_path):
    node = SimpleNamespace(get_node_id=lambda: "0" * 56)
    monkeypatch.setattr(ray, "get_runtime_context", lambda: node)
    return lambda config, nodes: placement.Placement(config, None, tmp_path, nodes)


def test_number_of_workers_follows_the_live_nodes(place) -> None:
    nodes = SimpleNamespace(num_gpus=3, num_cpus=32, is_local=False)
    made = place(config_with(gpus_per_worker=0.5), nodes)
    assert made.max_workers() == 4
    nodes.num_gpus = 2
    assert made.max_workers() == 2
    made = place(config_with(num_workers="8"), nodes)
    assert made.max_workers() == 8
    nodes.num_cpus = 4
    assert made.max_workers() == 3


@pytest.mark.parametrize("num_cpus", [1, 2, 16])
def test_local_roles_fit_on_the_machines_cores(place, num_cpus: int) -> None:
    nodes = SimpleNamespace(num_gpus=0, num_cpus=num_cpus, is_local=True)
    made = place(config_with(num_workers="3"), nodes)
    assert made._learner_cpus + 3 * made._worker_cpus <= num_cpus


class TestOnRay:
    pytestmark = [*FLEET, pytest.mark.slow]  # noqa: RUF012

    @pytest.mark.parametrize(
        "settings", [(), ("reanalyze=sampled", "runtime.gpus_per_worker=0.33")], ids=["cpu", "gpu"]
    )
    def test_central_inference_trains_on_one_gpu(self, monkeypatch, tmp_path, settings) -> None:
        monkeypatch.setattr(cluster, "_usable_gpus", lambda device: 1)
        fleet = ("runtime.inference=central", "runtime.num_workers=1")
        runtime = make(tmp_path / "run", *ENDLESS, *fleet, *settings)

        def gpu_is_fully_reserved(run) -> bool:
            return run.learner_step > 10 and ray.available_resources().get("GPU", 0.0) < 0.02

        train_with(runtime, gpu_is_fully_reserved, end_in(10))
