"""Recorded moves as targets of the board network's policy."""

import torch

from muzero.learner.losses.changes.categorical import excluded_moves


def test_recorded_move_that_seems_illegal_competes_with_no_other():
    legal = torch.tensor([5.0, 5.0, -5.0]).expand(3, 3)
    target = torch.tensor([[1.0, 0.0, 0.0], [0.0, 0.0, 1.0], [0.5, 0.0, 0.5]])
    assert excluded_moves(legal, target).tolist() == [[0, 0, 1], [1, 1, 0], [0, 0, 0]]
