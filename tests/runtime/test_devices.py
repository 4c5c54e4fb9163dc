"""Device selection on machines with different numbers of GPUs."""

import pytest
import torch

from muzero.runtime.assembly.devices import choose_device, configure_torch


@pytest.mark.parametrize(
    ("num_gpus", "name", "words"),
    [
        (0, "cuda", "needs CUDA"),
        (2, "cuda:9", r"shows 2 GPU\(s\), counted from 0; use cuda:1"),
        (1, "cuda:1", "use cuda:0"),
        (1, "gpu", "must be auto, cpu, cuda"),
    ],
)
def test_missing_device_is_rejected(monkeypatch, num_gpus, name, words):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: num_gpus > 0)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: num_gpus)
    with pytest.raises(ValueError, match=words):
        choose_device(name)


def test_available_devices_are_used(monkeypatch):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 2)
    assert [choose_device(name).index for name in ("cuda", "cuda:0", "cuda:1")] == [None, 0, 1]
    assert choose_device("auto").type == "cuda"
    assert choose_device("cpu").type == "cpu"


def test_zero_threads_are_rejected():
    with pytest.raises(ValueError, match="threads=0 must be at least 1"):
        configure_torch(0)


@pytest.mark.parametrize("name", ["mps", "mps:0", "xpu", "meta"])
def test_other_devices_that_torch_knows_are_rejected(name):
    with pytest.raises(ValueError, match="is not supported; use auto, cpu, cuda"):
        choose_device(name)
