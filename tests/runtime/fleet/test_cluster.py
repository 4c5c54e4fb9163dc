"""A local cluster's temporary directories, processes and visible GPUs."""

import os
import tempfile
from types import SimpleNamespace

import pytest
import ray
import torch

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet import cluster, placement
from muzero.runtime.fleet.health import FleetStalled
from muzero.runtime.fleet.ray_directory import RayDirectory


def test_only_directories_of_killed_fleets_are_removed(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    running = RayDirectory()
    killed, compiled, other = (tmp_path / f"muzero-{name}" for name in ("a", "compiled-0", "b"))
    for folder in (killed, compiled, other):
        folder.mkdir()
    (killed / "owner.lock").touch()  # not locked
    with monkeypatch.context() as another_user:
        another_user.setattr(os, "getuid", lambda: 12345)
        RayDirectory().remove()
    assert killed.exists()
    RayDirectory().remove()
    assert not killed.exists() and compiled.exists() and other.exists()
    assert os.listdir(running.path) == ["owner.lock"]
    running.remove()
    assert not os.path.exists(running.path)


def test_dead_ray_process_ends_the_run_and_is_named(monkeypatch):
    local = cluster.Cluster.__new__(cluster.Cluster)
    local._address, dead = None, []
    node = SimpleNamespace(dead_processes=lambda: dead)
    monkeypatch.setattr(ray._private.worker, "_global_node", node)
    local.check()
    dead.append(("raylet", None))
    with pytest.raises(FleetStalled, match="its process raylet has ended"):
        local.check()


def test_fleet_uses_the_requested_gpu(monkeypatch):
    """This holds for each of several fleets that one process starts in turn."""
    shown = []

    def init(**_) -> None:
        shown.append(os.environ.get("CUDA_VISIBLE_DEVICES"))
        raise RuntimeError("there is none here")

    monkeypatch.setattr(ray, "init", init)
    for visible, expected in (("4,6", ["4,6", "6", "6"]), (None, [None, "1", "1"])):
        monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
        if visible:
            monkeypatch.setenv("CUDA_VISIBLE_DEVICES", visible)
        for device in ("cuda", "cuda:1", "cuda:1"):
            config = compose(["experiment=tictactoe", "runtime=ray", f"runtime.device={device}"])
            with pytest.raises(ValueError, match="Ray cannot be started on this machine"):
                cluster.Cluster(config.runtime, "test", 0)
        assert shown == expected
        shown.clear()
    assert placement._with_device(config, 1.0).runtime.device == "cuda"


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (["runtime.device=cuda"], "no node of the cluster has a GPU; use auto or cpu"),
        (["runtime.num_workers=4", "runtime.address=auto"], "cluster at auto has 4 cores; lower"),
    ],
)
def test_missing_resources_are_a_user_error(monkeypatch, tmp_path, settings, message):
    """It is a ValueError, which commands print without a traceback."""
    node = SimpleNamespace(get_node_id=lambda: "0" * 56)
    monkeypatch.setattr(ray, "get_runtime_context", lambda: node)
    config = compose(["experiment=tictactoe", "runtime=ray", *settings])
    poor = SimpleNamespace(num_gpus=0, num_cpus=4, is_local=False)
    with pytest.raises(ValueError, match=message):
        placement.Placement(config, None, tmp_path, poor)


def test_head_without_a_gpu_accepts_device_cuda(monkeypatch):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    fleet = ["experiment=tictactoe", "runtime=ray", "runtime.device=cuda"]
    assert Builder.of(compose([*fleet, "runtime.address=auto"])).device.type == "cpu"
    with pytest.raises(ValueError, match="needs CUDA"):
        Builder.of(compose(fleet))
