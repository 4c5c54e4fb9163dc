"""Agents trained on a GPU load on a machine without one."""

import shutil

import pytest
import torch

import muzero
from muzero.config.store import load_config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import load_config_for_inference, load_player
from muzero.storage.runs import run_folder


@pytest.fixture
def gpu_run(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    run = shutil.copytree(run_folder("builtin:connect_four"), tmp_path / "run")
    config = run / "config.yaml"
    config.write_text(config.read_text().replace("device: auto", "device: cuda:1"))
    assert load_config(run).runtime.device == "cuda:1"
    return run


def test_gpu_run_loads_as_opponent_and_agent_on_a_cpu(gpu_run):
    load_player(gpu_run)
    agent = muzero.load_agent(gpu_run, num_simulations=0)
    assert agent.choose(*muzero.make_env("connect_four").reset(seed=0)).action in range(7)


def test_saved_gpu_is_replaced_but_a_requested_one_is_not(gpu_run):
    assert Builder.of(load_config_for_inference(gpu_run)).device.type == "cpu"
    with pytest.raises(ValueError, match="needs CUDA"):
        Builder.of(load_config_for_inference(gpu_run, ["runtime.device=cuda"]))
