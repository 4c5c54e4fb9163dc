"""The forward and backward passes of an `EnsembleMLP`.

Shapes: `B` batch size, `E` ensemble size, `H` hidden units.
"""

from typing import NamedTuple

import numpy as np

from mcts.jit import compiled
from muzero.accel.training.kernels import ONE, ZERO, Array
from muzero.accel.training.panel_products import multiply_panels, panel_scratch
from muzero.algorithms.action_values.ensemble import EnsembleMLP

_EPSILON = np.float32(1e-5)
"""That of `F.layer_norm`."""
_SUMS = {"error_model": "numpy", "fastmath": {"reassoc", "contract"}}
"""Sums may be reordered, which vectorizes them. NaN still propagates."""


class Pass(NamedTuple):
    """The result of a forward pass, and what its backward pass needs."""

    outputs: Array
    """`[E, B, outputs]`."""
    inputs: list[Array]
    """Of each layer, `[E, B, inputs]`; `[1, B, inputs]` for the first."""
    norms: list[tuple[Array, Array]]
    """Of each hidden layer, the results of LayerNorm `[E, B, H]` and its factors `[E, B]`."""


class FusedEnsemble:
    """Computes what `module` does. It shares the module's memory, and so sees changed weights."""

    def __init__(self, module: EnsembleMLP) -> None:
        self.parameters = module.layers()
        arrays = [parameter.detach().numpy() for parameter in self.parameters]
        self._layers = list(zip(arrays[::2], arrays[1::2], strict=True))
        self._scratch_rows = max(weight.shape[1] for weight, _ in self._layers)
        self._scratch = panel_scratch(self._scratch_rows)

    def __call__(self, x: Array) -> Array:
        """Maps `[B, inputs]` to `[E, B, outputs]`."""
        return self.forward(x).outputs

    def forward(self, x: Array) -> Pass:
        """Evaluates `[B, inputs]`."""
        if len(x) > self._scratch_rows:
            self._scratch_rows, self._scratch = len(x), panel_scratch(len(x))
        inputs, norms = [np.ascontiguousarray(x, np.float32)[None]], []
        for weight, bias in self._layers[:-1]:
            normalized = self._product(inputs[-1], weight)
            hidden, factors = np.empty_like(normalized), np.empty((len(weight), len(x)), np.float32)
            _normalize(normalized, bias, hidden, factors)
            inputs.append(hidden)
            norms.append((normalized, factors))
        weight, bias = self._layers[-1]
        outputs = self._product(inputs[-1], weight)
        outputs += bias
        return Pass(outputs, inputs, norms)

    def gradients(self, done: Pass, gradient: Array) -> list[Array]:
        """Returns the gradients of `parameters`, given that of the outputs `[E, B, outputs]`."""
        found: list[Array] = []
        gradient = np.ascontiguousarray(gradient, np.float32)
        for index in reversed(range(len(self._layers))):
            weight, bias = map(np.empty_like, self._layers[index])
            x = done.inputs[index]
            for member, out in enumerate(weight):
                multiply_panels(
                    x[member % len(x)], gradient[member], out, self._scratch, True, False
                )
            _sum_batch(gradient, bias)
            found[:0] = weight, bias
            if index > 0:
                gradient = self._backward(done, index, gradient)
        return found

    def input_gradient(self, done: Pass, gradient: Array, first: int) -> Array:
        """Returns the gradient `[B, inputs - first]` of the inputs from index `first` on."""
        for index in range(len(self._layers) - 1, 0, -1):
            gradient = self._backward(done, index, gradient)
        total: Array = self._product(gradient, self._layers[0][0][:, first:], transposes=True).sum(
            0
        )
        return total

    def _backward(self, done: Pass, index: int, gradient: Array) -> Array:
        """Propagates the gradient of a layer's product to the product of the layer before."""
        gradient = self._product(gradient, self._layers[index][0], transposes=True)
        _normalize_backward(*done.norms[index - 1], gradient)
        return gradient

    def _product(self, x: Array, weight: Array, *, transposes: bool = False) -> Array:
        """Returns `x @ weight` for each member. They share an `x` that has a first axis of 1."""
        result = np.empty((len(weight), x.shape[1], weight.shape[2 - transposes]), np.float32)
        for member, out in enumerate(result):
            multiply_panels(
                x[member % len(x)], weight[member], out, self._scratch, False, transposes
            )
        return result


@compiled(**_SUMS)
def _normalize(x: Array, bias: Array, hidden: Array, factors: Array) -> None:
    """Replaces `x` `[E, B, H]` with LayerNorm of `x + bias`, and writes its ReLU to `hidden`."""
    count, batch_size, size = x.shape
    share = ONE / np.float32(size)
    for member in range(count):
        for i in range(batch_size):
            mean, variance = ZERO, ZERO
            for j in range(size):
                x[member, i, j] += bias[member, 0, j]
                mean += x[member, i, j]
            mean *= share
            for j in range(size):
                distance = x[member, i, j] - mean
                variance += distance * distance
            factor = ONE / np.sqrt(variance * share + _EPSILON)
            factors[member, i] = factor
            for j in range(size):
                y = (x[member, i, j] - mean) * factor
                x[member, i, j] = y
                hidden[member, i, j] = ZERO if y <= ZERO else y


@compiled(**_SUMS)
def _normalize_backward(normalized: Array, factors: Array, gradient: Array) -> None:
    """Backpropagates `gradient` `[E, B, H]` through `_normalize`, in place."""
    count, batch_size, size = gradient.shape
    share = ONE / np.float32(size)
    for member in range(count):
        for i in range(batch_size):
            total, weighted = ZERO, ZERO
            for j in range(size):
                y, each = normalized[member, i, j], gradient[member, i, j]
                each = ZERO if y <= ZERO else each
                gradient[member, i, j] = each
                total += each
                weighted += each * y
            total, weighted, factor = total * share, weighted * share, factors[member, i]
            for j in range(size):
                centered = gradient[member, i, j] - total - normalized[member, i, j] * weighted
                gradient[member, i, j] = factor * centered


@compiled()
def _sum_batch(x: Array, out: Array) -> None:
    """Sums `[E, B, H]` to `[E, 1, H]`."""
    count, batch_size, size = x.shape
    for member in range(count):
        for j in range(size):
            out[member, 0, j] = ZERO
        for i in range(batch_size):
            for j in range(size):
                out[member, 0, j] += x[member, i, j]
