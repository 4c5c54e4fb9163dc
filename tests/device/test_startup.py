"""The start-up check of the device, and the messages when a GPU is full."""

import pytest
import torch

from muzero.config.compose import compose
from muzero.inference.evaluators import ModuleEvaluator
from muzero.runtime.assembly.components import Builder
from muzero.runtime.device_check import check_device
from tests.learner.conftest import random_batch
from tests.network.small import observations


def builder_of(*overrides: str) -> Builder:
    return Builder.of(compose(["experiment=tictactoe", *overrides]))


def raising(error: Exception):
    def fail(*args, **kwargs):
        raise error

    return fail


@pytest.mark.gpu
def test_the_log_names_the_gpu_its_memory_and_the_precision(caplog):
    with caplog.at_level("INFO"):
        check_device(builder_of())
    assert torch.cuda.get_device_name() in caplog.text
    assert "GB free; the learner uses float32, searches use float32 on cpu" in caplog.text


@pytest.mark.gpu
def test_a_gpu_that_cannot_compute_is_rejected(monkeypatch):
    builder = builder_of()
    monkeypatch.setattr(torch, "ones", raising(RuntimeError("no kernel image is available")))
    with pytest.raises(ValueError, match=r"no kernel image.*runtime\.device=cpu"):
        check_device(builder)


@pytest.mark.parametrize(
    ("overrides", "warns"),
    [
        (["learner.batch_size=100000"], True),
        (["learner.batch_size=100000", "runtime.device=cpu"], False),
        ([], False),
    ],
)
def test_a_large_network_that_falls_back_to_the_cpu_warns(overrides, warns, caplog, monkeypatch):
    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    check_device(Builder.of(compose(["env=tictactoe", "network=resnet", *overrides])))
    assert ("this run needs a GPU" in caplog.text) == warns


def test_out_of_memory_names_the_settings(monkeypatch):
    builder = builder_of("runtime.device=cpu", "search.backend=torch")
    fail = raising(torch.OutOfMemoryError("Tried to allocate 2.00 GiB"))
    monkeypatch.setattr("muzero.learner.learner.to_inputs", fail)
    monkeypatch.setattr(ModuleEvaluator, "initial", fail)
    with pytest.raises(ValueError, match=r"lower learner\.batch_size.*2\.00 GiB"):
        builder.learner().step(random_batch(builder.network_spec))
    with pytest.raises(ValueError, match=r"lower selfplay\.num_games.*2\.00 GiB"):
        builder.network_model(2, 2).roots(observations(builder.network_spec, 2))
