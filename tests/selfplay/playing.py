"""Helpers for self-play tests: perturbed weights, filling a buffer and comparing segments."""

from typing import Any

import numpy as np
import torch

from muzero.replay import ReplayBuffer, Segment
from muzero.runtime.assembly.components import Builder
from muzero.selfplay import SelfPlay


def noisy_weights(builder: Builder, seed: int) -> dict[str, torch.Tensor]:
    """Return initial weights plus noise. With `network.norm=none`, outputs vary by position."""
    generator = torch.Generator().manual_seed(seed)
    return {
        name: value + 0.1 * torch.randn(value.shape, generator=generator)
        for name, value in builder.network().state_dict().items()
    }


def fill(selfplay: SelfPlay, replay: ReplayBuffer, num_positions: int) -> None:
    while replay.size < num_positions:
        for segment in selfplay.play(learner_step=0):
            replay.add(segment)


def assert_same_segments(mine: list[Segment], expected: list[Segment]) -> None:
    assert len(mine) == len(expected)
    for a, b in zip(mine, expected, strict=True):
        for name in ("action", "policy", "has_policy", "root_value", "reward", "version"):
            ours: Any = getattr(a, name)
            np.testing.assert_array_equal(ours, getattr(b, name), err_msg=name)
