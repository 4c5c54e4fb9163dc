"""Forward and backward kernels for a hidden layer's offset, BatchNorm and ReLU.

Shapes: `n` batch size, `H` hidden units, `R` rows in the offset table.
"""

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled
from muzero.accel.training.kernels import ONE, ZERO

Array = npt.NDArray[np.float32]
Indices = npt.NDArray[np.int64]

Norm = tuple[Array, Array, np.float32]
"""Weight and bias `[H]`, and epsilon."""
Running = tuple[Array, Array, np.float32]
"""Running mean and variance `[H]`, and their momentum."""
Statistics = tuple[Array, Array]
"""Mean and inverse standard deviation, each `[H]`."""


@compiled(error_model="numpy")
def activate(x: Array, offsets: Array, index: Indices) -> None:
    """Compute `relu(x + offsets[index])` in place for `x` `[n, H]` and `offsets` `[R, H]`."""
    for i in range(len(x)):
        row = x[i]
        offset = offsets[index[i]]
        for j in range(len(row)):
            total = row[j] + offset[j]
            row[j] = ZERO if total <= ZERO else total  # NaN propagates


@compiled(error_model="numpy")
def activate_backward(outputs: Array, gradient: Array) -> None:
    """Backpropagate `gradient` `[n, H]` through the ReLU of `activate`, in place."""
    for i in range(len(outputs)):
        row = outputs[i]
        to = gradient[i]
        for j in range(len(row)):
            to[j] = ZERO if row[j] <= ZERO else to[j]


@compiled(error_model="numpy", fastmath={"contract"})
def normalise(
    x: Array,
    num_counted: int,
    offsets: Array,
    index: Indices,
    norm: Norm,
    running: Running,
    statistics: Statistics,
    outputs: Array,
) -> None:
    """Compute `outputs = relu(batch_norm(x + offsets[index]))`, all `[n, H]`, in training mode.

    `statistics` is computed from the first `num_counted` rows (at least 2), and `running` is
    updated as in `torch.nn.BatchNorm1d`. If `num_counted` is 0, `statistics` is an input instead.
    `x` is overwritten with the normalized sum.
    """
    weight, bias, epsilon = norm
    running_mean, running_variance, momentum = running
    mean, inverse = statistics
    num_rows, size = x.shape
    for i in range(num_rows):
        row = x[i]
        offset = offsets[index[i]]
        for j in range(size):
            row[j] += offset[j]
    if num_counted > 0:
        count = np.float32(num_counted)
        variance = np.zeros(size, np.float32)
        mean[:] = ZERO
        for i in range(num_counted):
            row = x[i]
            for j in range(size):
                mean[j] += row[j]
        for j in range(size):
            mean[j] /= count
        for i in range(num_counted):
            row = x[i]
            for j in range(size):
                distance = row[j] - mean[j]
                variance[j] += distance * distance
        for j in range(size):
            inverse[j] = ONE / np.sqrt(variance[j] / count + epsilon)
            unbiased = variance[j] / (count - ONE)
            running_mean[j] = momentum * mean[j] + (ONE - momentum) * running_mean[j]
            running_variance[j] = momentum * unbiased + (ONE - momentum) * running_variance[j]
    for i in range(num_rows):
        row = x[i]
        to = outputs[i]
        for j in range(size):
            row[j] = (row[j] - mean[j]) * inverse[j]
            total = row[j] * weight[j] + bias[j]
            to[j] = ZERO if total <= ZERO else total


@compiled(error_model="numpy", fastmath={"contract"})
def normalise_backward(
    normalised: Array,
    outputs: Array,
    gradient: Array,
    num_counted: int,
    weight: Array,
    inverse: Array,
    weight_gradient: Array,
    bias_gradient: Array,
) -> None:
    """Backpropagate `gradient` `[n, H]` through `normalise`, in place.

    The weight and bias gradients `[H]` are accumulated. The call that computed the statistics must
    come last, because it needs the accumulated gradients of all calls that used them.
    """
    num_rows, size = gradient.shape
    total = np.zeros(size, np.float32)
    weighted = np.zeros(size, np.float32)
    for i in range(num_rows):
        row = outputs[i]
        x = normalised[i]
        to = gradient[i]
        for j in range(size):
            to[j] = ZERO if row[j] <= ZERO else to[j]
            total[j] += to[j]
            weighted[j] += to[j] * x[j]
    scale = np.empty(size, np.float32)
    for j in range(size):
        weight_gradient[j] += weighted[j]
        bias_gradient[j] += total[j]
        scale[j] = weight[j] * inverse[j]
    if num_counted > 0:
        for j in range(size):
            total[j] = bias_gradient[j] / np.float32(num_counted)
            weighted[j] = weight_gradient[j] / np.float32(num_counted)
    for i in range(num_counted):
        x = normalised[i]
        to = gradient[i]
        for j in range(size):
            to[j] = scale[j] * (to[j] - total[j] - x[j] * weighted[j])
    for i in range(num_counted, num_rows):
        to = gradient[i]
        for j in range(size):
            to[j] *= scale[j]
