"""Runs the tower of a `BoardNetwork` with the learner's Toom-Cook convolution.

The kernels are transformed once per set of weights. See `muzero.accel.training.convolution`.

Shapes: `B` batch size, `L` convolutions, `C` channels, `N = H W` squares, `Q` evaluation points.
"""

from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from mcts.jit import compiled, inlined
from muzero.accel.training.board_kernels import (
    GROUP,
    Basis,
    Room,
    convolve_group,
    room_for,
    to_points,
)
from muzero.accel.training.convolution import MAX_SIDE, MIN_SIDE, bases_for
from muzero.accel.training.fusing import as_rows, empty
from muzero.accel.training.kernels import Array
from muzero.accel.training.vectors import LANES, PANEL
from muzero.layouts.board.network import Tower
from muzero.network.squares import to_squares


class Weights(NamedTuple):
    """Of the stem, followed by the two convolutions of each residual block."""

    kernels: Array
    """`[L, Q, >= C C]` transformed."""
    biases: Array
    """`[L, N C]`, repeated for each square so that a board is one vectorized loop."""


def suits_transform(tower: Tower) -> bool:
    """Returns whether the board is small enough, and the tower wide enough."""
    _, *sides = tower.towers.spec.observation_shape
    is_small = all(MIN_SIDE <= side <= MAX_SIDE for side in sides)
    return is_small and tower.towers.num_channels >= PANEL


class ToomCookTower:
    """Computes `Tower.forward` in float32 on one thread. BatchNorm must be folded."""

    def __init__(self, tower: Tower) -> None:
        self._tower = tower
        self._layers = [x for x in tower.representation.modules() if isinstance(x, nn.Conv2d)]
        num_planes, height, width = tower.towers.spec.observation_shape
        channels = tower.towers.num_channels
        self._shape = height, width, channels
        self._missing_planes = max(LANES - num_planes, 0)
        self._bases = bases_for(height, width)
        self._room = room_for(height, width, max(channels, num_planes))
        self._branch = empty(GROUP, *self._shape)
        self._weights = Weights(
            empty(len(self._layers), *self._room.kernel.shape),
            empty(len(self._layers), height * width * channels),
        )
        self.write()

    def write(self) -> None:
        """Transforms the network's weights again, after they were changed in place."""
        channels = self._shape[2]
        for layer, kernel, bias in zip(self._layers, *self._weights, strict=True):
            assert layer.bias is not None
            weight = self._padded(layer.weight) if layer is self._layers[0] else layer.weight
            by_input = as_rows(weight.transpose(0, 1), 3, 3, channels)
            to_points(self._bases[1], by_input, kernel, self._room.half)
            bias.reshape(-1, channels)[:] = layer.bias.numpy(force=True)

    def __call__(self, planes: Tensor) -> tuple[Tensor, Tensor]:
        """Returns features `[B, N, C]` and the head's outputs."""
        outputs = torch.from_numpy(self.blocks(planes))
        features = self._tower.scale_latent(outputs).permute(0, 3, 1, 2)
        return to_squares(features), self._tower.head(features)

    def blocks(self, planes: Tensor) -> Array:
        """Returns the outputs `[B, H, W, C]` of the last residual block."""
        planes = self._padded(planes)
        inputs = as_rows(planes, *self._shape[:2], planes.shape[1])
        outputs = empty(len(inputs), *self._shape)
        _run_tower(self._bases, inputs, self._weights, outputs, self._branch, self._room)
        return outputs

    def _padded(self, x: Tensor) -> Tensor:
        """Adds zeros along axis 1, because a transform needs at least `LANES` channels."""
        return F.pad(x, (0, 0, 0, 0, 0, self._missing_planes)) if self._missing_planes else x


@compiled()
def _run_tower(
    bases: tuple[Basis, Basis, Basis],
    planes: Array,
    weights: Weights,
    features: Array,
    scratch: Array,
    room: Room,
) -> None:
    """Takes each group of boards through all layers, while it is in the cache."""
    kernels, biases = weights
    for first in range(0, len(planes), GROUP):
        x = features[first : first + GROUP]
        branch = scratch[: len(x)]
        flat_x = x.reshape(len(x), -1)
        flat_branch = branch.reshape(len(x), -1)
        convolve_group(bases, planes[first : first + GROUP], kernels[0], x, room)
        _activate(flat_x, biases[0])
        for layer in range(1, len(kernels), 2):
            convolve_group(bases, x, kernels[layer], branch, room)
            _activate(flat_branch, biases[layer])
            convolve_group(bases, branch, kernels[layer + 1], branch, room)
            _add_and_activate(flat_x, flat_branch, biases[layer + 1])


@inlined
def _activate(x: Array, bias: Array) -> None:
    for board in range(len(x)):
        for i in range(len(bias)):
            x[board, i] = _relu(x[board, i] + bias[i])


@inlined
def _add_and_activate(x: Array, branch: Array, bias: Array) -> None:
    for board in range(len(x)):
        for i in range(len(bias)):
            x[board, i] = _relu(x[board, i] + branch[board, i] + bias[i])


@inlined
def _relu(x: np.float32) -> np.float32:
    return np.float32(0.0) if x < 0.0 else x  # NaN must reach the search, which reports it
