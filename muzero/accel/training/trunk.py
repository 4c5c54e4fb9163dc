"""Fused forward and backward passes of an MLP trunk and its output layer, for CPU training.

Shapes: `n` rows of one call, `N` rows of all calls, `H` hidden units, `W` outputs.
"""

from collections.abc import Iterable

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor, nn

from muzero.accel.training.fusing import empty
from muzero.accel.training.hidden_kernels import (
    activate,
    activate_backward,
    normalise,
    normalise_backward,
)
from muzero.accel.training.kernels import ZERO
from muzero.accel.training.products import choose_product
from muzero.network.step_norm import StepNorm1d

Array = npt.NDArray[np.float32]
Indices = npt.NDArray[np.int64]


def numbers(parameter: Tensor | None) -> Array:
    """Return a parameter or buffer as an array that shares its memory."""
    assert parameter is not None
    array: Array = parameter.detach().numpy()
    return array


class Hidden:
    """Hidden layer: matrix multiplication, offset or bias, optional BatchNorm, ReLU.

    It stores the activations that the backward pass needs.

    Args:
        num_rows: Total rows `N`.
        num_counted: Number of leading rows that provide the batch statistics, as in `StepNorm`.
    """

    def __init__(self, layer: nn.Module, norm: nn.Module, num_rows: int, num_counted: int) -> None:
        assert isinstance(layer, nn.Linear)
        self._norm = norm if isinstance(norm, StepNorm1d) else None
        self.weight = numbers(layer.weight)
        size = layer.out_features
        self.offsets = (
            np.zeros((1, size), np.float32) if layer.bias is None else numbers(layer.bias)[None]
        )
        self.outputs = empty(num_rows, size)
        self.gradient = empty(num_rows, size)
        """`[N, H]` gradient of the sum before normalization and ReLU. Set by `backward`."""
        if self._norm is not None:
            self._normalised = empty(num_rows, size)
            self._num_counted = num_counted
            self._mean, self._inverse = np.zeros((2, size), np.float32)
            self._norm_gradients = np.zeros((2, size), np.float32)

    def forward(self, x: Array, rows: slice, offsets: Array, index: Indices) -> Array:
        """Map `[n, in]` to `[n, H]`, stored at `rows`. Row `i` adds `offsets[index[i]]`."""
        outputs, norm = self.outputs[rows], self._norm
        if norm is None:
            choose_product()(x, self.weight.T, outputs)
            activate(outputs, offsets, index)
            return outputs
        num_counted = self._num_counted if rows.start == 0 else 0
        normalised = self._normalised[rows]
        choose_product()(x, self.weight.T, normalised)
        momentum = np.float32(norm.begin_call()) if num_counted else ZERO
        normalise(
            normalised,
            num_counted,
            offsets,
            index,
            (numbers(norm.weight), numbers(norm.bias), np.float32(norm.eps)),
            (numbers(norm.running_mean), numbers(norm.running_var), momentum),
            (self._mean, self._inverse),
            outputs,
        )
        if num_counted:
            norm.shared = torch.from_numpy(self._mean), torch.from_numpy(self._inverse)
        return outputs

    def backward(self, rows: slice) -> Array:
        """Backpropagate `self.gradient[rows]` through ReLU and normalization, in place."""
        gradient, outputs = self.gradient[rows], self.outputs[rows]
        if self._norm is None:
            activate_backward(outputs, gradient)
        else:
            normalise_backward(
                self._normalised[rows],
                outputs,
                gradient,
                self._num_counted if rows.start == 0 else 0,
                numbers(self._norm.weight),
                self._inverse,
                *self._norm_gradients,
            )
        return gradient

    def layer_gradients(self, x: Array) -> list[Tensor]:
        """Return the linear layer's parameter gradients, given its inputs `[N, in]`."""
        weight = product(self.gradient.T, x)
        return [weight] if self._norm is not None else [weight, column_sums(self.gradient)]

    def norm_gradients(self) -> list[Tensor]:
        """Return the normalization layer's parameter gradients and reset their accumulators."""
        if self._norm is None:
            return []
        gradients, self._norm_gradients = self._norm_gradients, np.zeros_like(self._norm_gradients)
        return list(torch.from_numpy(gradients))


class FusedTrunk:
    """One of the functions h, g and f. Each call processes a slice of its `N` rows.

    Args:
        norms: One BatchNorm or identity module per layer.
        num_rows: Total rows `N`.
        num_counted: Number of leading rows that provide the batch statistics.
    """

    def __init__(
        self,
        layers: Iterable[nn.Module],
        norms: Iterable[nn.Module],
        output: nn.Linear,
        num_rows: int,
        num_counted: int,
    ) -> None:
        self.hidden = [
            Hidden(layer, norm, num_rows, num_counted)
            for layer, norm in zip(layers, norms, strict=True)
        ]
        self._weight, self._bias = numbers(output.weight), numbers(output.bias)
        self._no_index = np.zeros(num_rows, np.int64)
        self.num_outputs = output.out_features

    def forward(
        self,
        x: Array,
        outputs: Array,
        first: int = 0,
        offsets: Array | None = None,
        index: Indices | None = None,
    ) -> None:
        """Map `x` `[n, in]` to `outputs` `[n, W]`, as rows `first` to `first + n - 1`.

        If `offsets` is given, the first layer adds `offsets[index[i]]` to row `i` instead of its
        bias.
        """
        rows = slice(first, first + len(x))
        for hidden in self.hidden:
            if offsets is None or index is None:
                offsets, index = hidden.offsets, self._no_index
            x = hidden.forward(x, rows, offsets, index)
            offsets = None
        choose_product()(x, self._weight.T, outputs)
        outputs += self._bias

    def backward(self, gradient: Array, first: int = 0) -> Array:
        """Backpropagate an output gradient `[n, W]` to the first layer's pre-activation `[n, H]`.

        The first forward call must be backpropagated last.
        """
        rows, weight = slice(first, first + len(gradient)), self._weight
        for hidden in reversed(self.hidden):
            choose_product()(gradient, weight, hidden.gradient[rows])
            gradient, weight = hidden.backward(rows), hidden.weight
        return gradient

    def to_inputs(self, gradient: Array) -> Array:
        """Return the input gradient `[n, in]`, given the result of `backward`."""
        inputs: Array = product(gradient, self.hidden[0].weight).numpy()
        return inputs

    def parameter_gradients(self, x: Array, gradient: Array) -> list[Tensor]:
        """Return the gradients of the hidden, normalization and output layers, in that order.

        `x` `[N, in]` holds the inputs, and `gradient` `[N, W]` the output gradients.
        """
        layers, norms = [], []
        for hidden in self.hidden:
            layers += hidden.layer_gradients(x)
            norms += hidden.norm_gradients()
            x = hidden.outputs
        return [*layers, *norms, product(gradient.T, x), column_sums(gradient)]


def product(a: Array, b: Array) -> Tensor:
    """Return `a @ b` as a tensor."""
    out = torch.empty(len(a), b.shape[1])
    choose_product()(a, b, out.numpy())
    return out


def column_sums(x: Array) -> Tensor:
    """Sum `[N, W]` over its rows, giving `[W]`."""
    return torch.from_numpy(x).sum(0)
