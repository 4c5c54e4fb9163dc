"""A run plans for the fullest of the GPUs that it may use."""

import pytest
import torch

from muzero.config.compose import compose
from muzero.runtime.memory import Room

FREE = 24, 8, 16, 1


@pytest.mark.parametrize(
    ("settings", "free"),
    [
        ("runtime=local", 24),
        ("runtime=local learner.replicas=3", 8),
        ("runtime=local runtime.device=cuda:2", 16),
        ("runtime=local runtime.device=cuda:2 learner.replicas=2", 1),
        ("runtime=ray", 1),
        ("runtime=ray runtime.gpus=8", 1),
    ],
)
def test_room_is_that_of_the_fullest_gpu_in_use(settings, free, monkeypatch):
    config = compose(["experiment=tictactoe", *settings.split()])
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: len(FREE))
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda index: (FREE[index], 24))
    assert Room.of(config).gpu == free
