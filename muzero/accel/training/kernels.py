"""CPU kernels for small networks: latent scaling, value transforms and cross-entropy.

Shapes: `n` batch size, `L` latent size, `S` atoms or actions, `W` width of an output layer.
"""

import math

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled

Array = npt.NDArray[np.float32]
Indices = npt.NDArray[np.int64]

MIN_LATENT_RANGE = 1e-5
"""Lower bound on the range by which latent scaling divides."""

EPSILON = 0.001
"""Coefficient of the linear term of the value transform `h`, which makes it invertible."""

ZERO, ONE, TWO, FOUR = np.float32(0.0), np.float32(1.0), np.float32(2.0), np.float32(4.0)
MIN_RANGE = np.float32(MIN_LATENT_RANGE)
LINEAR = np.float32(EPSILON)


# Vectorized min and max need nnan. NaN still propagates, because the scaling below divides without
# fast-math.
@compiled(error_model="numpy", fastmath={"nnan", "nsz"})
def bounds(row: Array) -> tuple[np.float32, np.float32]:
    """Return the minimum and maximum of a row."""
    low = row[0]
    high = row[0]
    for j in range(len(row)):
        x = row[j]
        low = min(low, x)
        high = max(high, x)
    return low, high


@compiled(error_model="numpy")
def scale_rows(outputs: Array, latent: Array, spread: Array) -> None:
    """Apply `scale_latent` to the first `L` columns of `outputs` `[n, W]`.

    Writes the result to `latent` `[n, L]` and the divisors to `spread` `[n]`.
    """
    size = latent.shape[1]
    for i in range(len(latent)):
        row = outputs[i, :size]
        scaled = latent[i]
        low, high = bounds(row)
        divisor = max(high - low, MIN_RANGE)
        spread[i] = divisor
        for j in range(size):
            scaled[j] = (row[j] - low) / divisor


# Vectorized sums need reassociation.
@compiled(error_model="numpy", fastmath={"reassoc", "contract"})
def moments(gradient: Array, y: Array) -> tuple[np.float32, np.float32, np.float32, np.float32]:
    """Return `sum(gradient)`, `sum(gradient * y)` and the counts of 0s and 1s in `y`."""
    total, weighted, num_low, num_high = ZERO, ZERO, ZERO, ZERO
    for j in range(len(y)):
        total += gradient[j]
        weighted += gradient[j] * y[j]
        num_low += ONE if y[j] == ZERO else ZERO
        num_high += ONE if y[j] == ONE else ZERO
    return total, weighted, num_low, num_high


@compiled(error_model="numpy")
def scale_rows_backward(gradient: Array, latent: Array, spread: Array, result: Array) -> None:
    """Backpropagate `gradient` `[n, L]` through `scale_rows` into `result[:, :L]`.

    The minimum and maximum also receive gradient, split evenly among ties.
    """
    size = latent.shape[1]
    for i in range(len(latent)):
        y = latent[i]
        g = gradient[i]
        total, weighted, num_low, num_high = moments(g, y)
        if spread[i] == MIN_RANGE:  # the divisor was the constant lower bound
            at_low = -total / num_low
            at_high = ZERO
        else:
            at_low = (weighted - total) / num_low
            at_high = -weighted / num_high
        to = result[i, :size]
        for j in range(size):
            extra = at_low if y[j] == ZERO else (at_high if y[j] == ONE else ZERO)
            to[j] = (g[j] + extra) / spread[i]


@compiled(error_model="numpy")
def unsquash_one(y: np.float32) -> np.float32:
    """Scalar version of `muzero.network.support.unsquash`."""
    size = abs(y)
    root = math.sqrt(ONE + FOUR * LINEAR * (size + (ONE + LINEAR)))
    d = TWO * size / (root + (ONE + TWO * LINEAR))
    x = d * (d + TWO)
    return x if y >= ZERO else -x


@compiled(error_model="numpy")
def squash_one(x: np.float32) -> np.float32:
    """Scalar version of `muzero.network.support.squash`."""
    size = abs(x)
    y = size / (math.sqrt(size + ONE) + ONE) + LINEAR * size
    return y if x >= ZERO else -y


@compiled(error_model="numpy")
def cross_entropy_rows(
    logits: Array, target: Array, scale: Array, loss: Array, gradient: Array
) -> float:
    """Compute the softmax cross-entropy of `logits` `[n, S]` with `target` `[n, S]`.

    Writes the per-row losses to `loss` `[n]` and returns their sum weighted by `scale` `[n]`. The
    gradient of that sum is written to `gradient` `[n, S]`.
    """
    size = logits.shape[1]
    sum_of_losses = 0.0
    for i in range(len(loss)):
        largest = logits[i, 0]
        for j in range(1, size):
            largest = max(largest, logits[i, j])
        total = ZERO
        mass = ZERO
        product = ZERO
        for j in range(size):
            x = logits[i, j] - largest
            weight = math.exp(x)
            gradient[i, j] = weight
            total += weight
            mass += target[i, j]
            product += target[i, j] * x
        loss[i] = mass * math.log(total) - product
        sum_of_losses += scale[i] * loss[i]
        factor = scale[i] * mass / total
        for j in range(size):
            gradient[i, j] = gradient[i, j] * factor - scale[i] * target[i, j]
    return sum_of_losses


@compiled(error_model="numpy")
def two_hot_cross_entropy_rows(
    logits: Array,
    scalar: Array,
    scale: Array,
    atom_width: float,
    transform: bool,
    loss: Array,
    gradient: Array,
) -> float:
    """Like `cross_entropy_rows`, with two-hot targets of `scalar` `[n]` as in `Support.locate`.

    A NaN scalar gives a NaN loss.
    """
    size = logits.shape[1]
    half = size // 2
    last = np.float32(half)
    sum_of_losses = 0.0
    for i in range(len(loss)):
        largest = logits[i, 0]
        for j in range(1, size):
            largest = max(largest, logits[i, j])
        total = ZERO
        for j in range(size):
            weight = math.exp(logits[i, j] - largest)
            gradient[i, j] = weight
            total += weight
        x = squash_one(scalar[i]) if transform else scalar[i]
        position = min(max(x / np.float32(atom_width), -last), last)
        lower = min(np.float32(math.floor(position)), last - ONE)
        upper_weight = position - lower
        k = half if math.isnan(upper_weight) else half + np.int64(lower)
        rest = ONE - upper_weight
        loss[i] = math.log(total) - (
            rest * (logits[i, k] - largest) + upper_weight * (logits[i, k + 1] - largest)
        )
        sum_of_losses += scale[i] * loss[i]
        factor = scale[i] / total
        for j in range(size):
            gradient[i, j] *= factor
        gradient[i, k] -= rest * scale[i]
        gradient[i, k + 1] -= upper_weight * scale[i]
    return sum_of_losses
