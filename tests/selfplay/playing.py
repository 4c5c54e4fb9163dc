"""Helpers for self-play tests: perturbed weights, filling a buffer and comparing segments."""

from typing import Any

import numpy as np
import torch

from muzero.envs.actions import PLAIN
from muzero.envs.base import TimeStep
from muzero.replay import ReplayBuffer, Segment
from muzero.runtime.assembly.components import Builder
from muzero.selfplay import SelfPlay, Totals
from muzero.selfplay.openings import Openings
from muzero.selfplay.turn import Turn


def noisy_weights(builder: Builder, seed: int) -> dict[str, torch.Tensor]:
    """Return initial weights plus noise. With `network.norm=none`, outputs vary by position."""
    generator = torch.Generator().manual_seed(seed)
    return {
        name: value + 0.1 * torch.randn(value.shape, generator=generator)
        for name, value in builder.network().state_dict().items()
    }


def position(legal: np.ndarray, frame: float = 0.0) -> TimeStep:
    """Returns positions with the masks `legal` `[B, A]`."""
    frames = np.full((len(legal), 2), frame, np.float32)
    return TimeStep.standing(frames, legal, np.zeros(len(legal), np.int32))


def turn_at(step: TimeStep, action: Any, *, moves: Any = 0, learner_step: int = 0) -> Turn:
    """Returns a turn in which the search has chosen `action`."""
    num_games, num_actions = step.legal.shape
    numbers = np.full(num_games, moves, np.int64)
    turn = Turn(step, step.frame, numbers, learner_step, Totals(), PLAIN, num_actions)
    turn.action[:] = action
    turn.has_policy[:] = True
    return turn


def in_opening(selfplay: SelfPlay) -> np.ndarray:
    [openings] = [each for each in selfplay.explorers if isinstance(each, Openings)]
    return openings.running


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
