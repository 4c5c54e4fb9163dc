"""A trunk and its output layer on the CPU in training, with the backward pass written out.

Letters: `n` rows of a call, `N` rows of all calls, `H` hidden units, `W` outputs.
"""

from collections.abc import Iterable

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor, nn

from muzero.network.fused.fusing import empty
from muzero.network.fused.hidden_kernels import (
    activate,
    activate_backward,
    normalise,
    normalise_backward,
)
from muzero.network.fused.kernels import ZERO
from muzero.network.fused.products import choose_product
from muzero.network.step_norm import StepNorm1d

Array = npt.NDArray[np.float32]
Indices = npt.NDArray[np.int64]


def numbers(parameter: Tensor | None) -> Array:
    """A parameter or a buffer as an array."""
    assert parameter is not None
    array: Array = parameter.detach().numpy()
    return array


class Hidden:
    """A hidden layer: product, offset or bias, norm if there is one, ReLU. Keeps what its backward pass needs.

    Args:
        num_rows: `N`.
        num_counted: Of the first rows, which the norm's statistics are taken from, see `StepNorm`.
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
        """Of the sum in front of norm and ReLU, `[N, H]`; written by `backward`."""
        if self._norm is not None:
            self._normalised = empty(num_rows, size)
            self._num_counted = num_counted
            self._mean, self._inverse = np.zeros((2, size), np.float32)
            self._norm_gradients = np.zeros((2, size), np.float32)

    def forward(self, x: Array, rows: slice, offsets: Array, index: Indices) -> Array:
        """`[n, in]` -> `[n, H]` for these rows of all; row `i` takes row `index[i]` of `offsets`."""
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
        """Turn `gradient` of these rows from that of the outputs into that of the sum."""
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
        """Those of the linear layer, given its inputs `[N, in]`."""
        weight = product(self.gradient.T, x)
        return [weight] if self._norm is not None else [weight, column_sums(self.gradient)]

    def norm_gradients(self) -> list[Tensor]:
        """Those of the norm, which begin anew."""
        if self._norm is None:
            return []
        gradients, self._norm_gradients = self._norm_gradients, np.zeros_like(self._norm_gradients)
        return list(torch.from_numpy(gradients))


class FusedTrunk:
    """One of the functions h, g and f; every call takes some of its rows.

    Args:
        norms: One for each layer: batch norm, or an identity.
        num_rows: `N`.
        num_counted: See `Hidden`.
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
        """`[n, in]` -> `outputs` `[n, W]`, as rows `first` to `first + n - 1` of all.

        Row `i` has row `index[i]` of `offsets` added to its first product, instead of a bias.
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
        """Gradient of the outputs `[n, W]` -> that in front of the first norm and ReLU `[n, H]`; the call that came first is last."""
        rows, weight = slice(first, first + len(gradient)), self._weight
        for hidden in reversed(self.hidden):
            choose_product()(gradient, weight, hidden.gradient[rows])
            gradient, weight = hidden.backward(rows), hidden.weight
        return gradient

    def to_inputs(self, gradient: Array) -> Array:
        """What `backward` gave -> gradient of the inputs `[n, in]`."""
        inputs: Array = product(gradient, self.hidden[0].weight).numpy()
        return inputs

    def parameter_gradients(self, x: Array, gradient: Array) -> list[Tensor]:
        """Those of layers, norms and output layer, in this order, from the inputs `[N, in]` and the gradient `[N, W]` of the outputs."""
        layers, norms = [], []
        for hidden in self.hidden:
            layers += hidden.layer_gradients(x)
            norms += hidden.norm_gradients()
            x = hidden.outputs
        return [*layers, *norms, product(gradient.T, x), column_sums(gradient)]


def product(a: Array, b: Array) -> Tensor:
    """`a @ b`."""
    out = torch.empty(len(a), b.shape[1])
    choose_product()(a, b, out.numpy())
    return out


def column_sums(x: Array) -> Tensor:
    """`[N, W]` -> `[W]`."""
    return torch.from_numpy(x).sum(0)
