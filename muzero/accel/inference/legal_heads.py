"""Computes the value of a `BoardNetwork`, and its policy only for the legal moves.

A search with the rules knows the legal moves, which are about 30 of 4,674 in chess. In its small
batches, PyTorch's calls for the layers after the tower would also take longer than the tower.

Shapes: `B` batch size, `C` channels, `N` squares, `A` actions, `M` squares of one action, `S_v`
atoms of the value.
"""

from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn

from mcts.base import BoolArray
from mcts.jit import compiled
from muzero.accel.training.kernels import Array
from muzero.envs.symmetry import IndexArray
from muzero.layouts.board.layout import Board
from muzero.layouts.board.move_head import PAIR_GAIN
from muzero.layouts.board.network import (
    DENSE_GAIN,
    MEAN_GAIN,
    POOLED_GAIN,
    SQUARE_GAIN,
    BoardNetwork,
)
from muzero.network.layers import MIN_LATENT_RANGE, folded


class Affine(NamedTuple):
    """A linear layer, multiplied by its gain."""

    weight: Array
    """`[outputs, inputs]`."""
    bias: Array


class Weights(NamedTuple):
    """The layers after the tower."""

    narrow: Affine
    """The 1x1 convolution of the dense head."""
    hidden: Affine
    dense_policy: Affine
    dense_value: Affine
    pooled: Affine
    pooled_value: Affine
    square: Affine
    query: Affine
    """That of the move head. It has no outputs if there is none."""


class Tables(NamedTuple):
    """Where the terms of each action's logit come from. The square `N` stands for none."""

    squares: IndexArray
    """`[2, A, M]`."""
    options: IndexArray
    """`[2, A]`."""
    destinations: IndexArray
    """`[2, A]`."""
    dense_rows: IndexArray
    """`[A]` the output of the dense head, or -1."""


def suits_legal_heads(network: BoardNetwork) -> bool:
    """Returns whether it has global pooling, and actions whose squares are fixed."""
    squares = network.slots.squares
    return network.pooled is not None and squares.pieces is None and squares.conditions is None


class LegalHeads:
    """The heads of a network whose BatchNorm is folded, in float32 on one thread."""

    def __init__(self, network: BoardNetwork) -> None:
        board = network.spec.state_layout
        assert isinstance(board, Board)
        self._network = network
        destinations = np.full_like(board.options, board.num_cells)
        is_dense = np.ones(network.spec.num_actions, np.bool_)
        if network.policy_moves is not None:
            assert board.destinations is not None
            destinations = board.destinations
            is_dense = board.squares[0, :, 0] == board.num_cells
        self._num_dense = int(is_dense.sum())
        rows = np.where(is_dense, is_dense.cumsum() - 1, -1)
        tables = board.squares, board.options, destinations, rows
        self._tables = Tables(*(np.array(each, np.int64, order="C") for each in tables))
        self.write()

    def write(self) -> None:
        """Copies the network's weights again, after they were changed in place."""
        network = self._network
        assert network.pooled is not None
        head = network.tower.head
        layer = network.pooled.layers[0]
        norm = network.pooled.norms[0]
        assert isinstance(layer, nn.Linear)
        weight, bias = folded(layer, norm) if isinstance(norm, nn.BatchNorm1d) else _tensors(layer)
        of_maxima, of_means = weight.chunk(2, 1)
        pooled = torch.cat((of_maxima, MEAN_GAIN * of_means), 1), bias

        num_atoms = network.value_support.size
        first = 2 * self._num_dense  # the outputs of the policy and of the legal moves come first
        moves = network.policy_moves
        query = (
            _tensors(network.policy_square, slice(0)) if moves is None else _tensors(moves.query)
        )
        self._weights = Weights(
            narrow=_affine(_tensors(head.conv.conv)),
            hidden=_affine(_tensors(head.hidden)),
            dense_policy=_affine(_tensors(head.output, slice(self._num_dense)), DENSE_GAIN),
            dense_value=_affine(_tensors(head.output, slice(first, first + num_atoms)), DENSE_GAIN),
            pooled=_affine(pooled),
            pooled_value=_affine(_tensors(network.anywhere, slice(num_atoms)), POOLED_GAIN),
            square=_affine(_tensors(network.policy_square), SQUARE_GAIN),
            query=_affine(query, PAIR_GAIN),
        )

    def __call__(
        self, features: Array, player: IndexArray, legal: BoolArray
    ) -> tuple[Array, Array]:
        """Returns logits `[B, A]`, with -inf for illegal moves, and the value's logits `[B, S_v]`.

        Args:
            features: `[B, N, C]` of the last residual block. They are scaled in place.
        """
        expected = len(features), len(self._tables.dense_rows)
        if legal.shape != expected:  # the kernel does not check bounds
            raise ValueError(f"the masks have the shape {legal.shape}, expected {expected}")
        policy = np.full(legal.shape, -np.inf, np.float32)
        value = np.empty((len(legal), self._network.value_support.size), np.float32)
        masks = np.ascontiguousarray(legal)
        _run_heads(self._weights, self._tables, features, player, masks, policy, value)
        return policy, value


def _tensors(layer: nn.Linear | nn.Conv2d, outputs: slice = slice(None)) -> tuple[Tensor, Tensor]:
    assert layer.bias is not None
    return layer.weight.flatten(1)[outputs], layer.bias[outputs]


def _affine(tensors: tuple[Tensor, Tensor], gain: float = 1.0) -> Affine:
    return Affine(*((gain * each).contiguous().numpy(force=True) for each in tensors))


# Reordering lets a sum use vector instructions. Its order still depends only on the layer's size.
@compiled(fastmath={"reassoc", "contract"}, forceinline=True, _nrt=False)
def _output(layer: Affine, index: int, x: Array) -> np.float32:
    total = np.float32(0.0)
    for i in range(len(x)):
        total += layer.weight[index, i] * x[i]
    return np.float32(total + layer.bias[index])


@compiled(forceinline=True, _nrt=False)
def _activate(layer: Affine, x: Array, outputs: Array) -> None:
    for index in range(len(outputs)):
        y = _output(layer, index, x)
        outputs[index] = 0.0 if y < 0.0 else y  # NaN must reach the search, which reports it


@compiled()
def _scale_and_pool(x: Array, summary: Array) -> None:
    """Scales features `[N, C]` to [0, 1], and writes their maxima and means to `summary`."""
    size, channels = x.shape
    lowest = x[0].copy()
    highest = x[0].copy()
    total = np.zeros(channels, np.float32)
    for square in range(size):
        for channel in range(channels):
            lowest[channel] = min(lowest[channel], x[square, channel])
            highest[channel] = max(highest[channel], x[square, channel])
            total[channel] += x[square, channel]

    low = lowest.min()
    factor = np.float32(1.0 / max(highest.max() - low, MIN_LATENT_RANGE))
    for channel in range(channels):
        summary[channel] = (highest[channel] - low) * factor
        summary[channels + channel] = (total[channel] / size - low) * factor
    for square in range(size):
        for channel in range(channels):
            x[square, channel] = (x[square, channel] - low) * factor


@compiled()
def _write_policy(
    weights: Weights,
    tables: Tables,
    x: Array,
    hidden: Array,
    player: int,
    legal: BoolArray,
    logits: Array,
) -> None:
    """Writes the logits `[A]` of the legal moves of one position with the features `x` `[N, C]`."""
    size = len(x)
    query = np.empty(len(weights.query.bias), np.float32)
    queried = size
    for action in range(len(legal)):
        if not legal[action]:
            continue
        logit = -np.inf
        option = tables.options[player, action]
        for square in tables.squares[player, action]:
            local = _output(weights.square, option, x[square]) if square < size else 0.0
            logit = max(logit, float(local))
        if tables.dense_rows[action] >= 0:
            logit += float(_output(weights.dense_policy, tables.dense_rows[action], hidden))

        destination = tables.destinations[player, action]
        if destination < size:
            if (
                queried != tables.squares[player, action, 0]
            ):  # moves of one piece are often adjacent
                queried = tables.squares[player, action, 0]
                for channel in range(len(query)):
                    query[channel] = _output(weights.query, channel, x[queried])
            for channel in range(len(query)):
                logit += query[channel] * x[destination, channel]
        logits[action] = logit


@compiled()
def _run_heads(
    weights: Weights,
    tables: Tables,
    features: Array,
    player: IndexArray,
    legal: BoolArray,
    policy: Array,
    value: Array,
) -> None:
    _, size, channels = features.shape
    summary = np.empty(2 * channels, np.float32)
    narrow = np.empty((len(weights.narrow.bias), size), np.float32)
    hidden = np.empty(len(weights.hidden.bias), np.float32)
    pooled = np.empty(len(weights.pooled.bias), np.float32)
    of_square = np.empty(len(narrow), np.float32)
    for row in range(len(features)):
        x = features[row]
        _scale_and_pool(x, summary)
        for square in range(size):
            _activate(weights.narrow, x[square], of_square)
            for channel in range(len(narrow)):
                narrow[channel, square] = of_square[channel]
        _activate(weights.hidden, narrow.reshape(-1), hidden)
        _activate(weights.pooled, summary, pooled)

        for atom in range(value.shape[1]):
            value[row, atom] = _output(weights.dense_value, atom, hidden)
            value[row, atom] += _output(weights.pooled_value, atom, pooled)
        _write_policy(weights, tables, x, hidden, player[row], legal[row], policy[row])
