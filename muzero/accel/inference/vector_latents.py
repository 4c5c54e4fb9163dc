"""Reads and stores MLP latents for the executor. The latent cache (slab) is float32 `[R, L]`.

Both public functions process `rows` batch elements starting at `first`.

Shapes: `R` cached latents, `L` latent size.
"""

from typing import Any

import numpy as np

from muzero.accel.inference.emit import inlined
from muzero.accel.inference.functions import call_on_run, floats_at, integers_at
from muzero.accel.inference.runs import bounds_of_floats, fill_zeros, scale_float_to_float
from muzero.accel.training.kernels import MIN_RANGE, ONE, ZERO


@inlined
def read_vectors(plan: Any, entry: Any, first: int, rows: int) -> None:
    """Copy observations or latents to the input of job `entry`, and select each action's biases."""
    for i in range(rows):
        _put_row(plan, entry, _input_of(plan, first + i), i, plan.num_inputs, ZERO, ONE)
    if plan.action != 0:
        entry.bias_rows = plan.action + 8 * first


@inlined
def keep_vectors(plan: Any, last: Any, onward: Any, first: int, rows: int) -> None:
    """Apply `scale_latent` to the output of job `last`; write it to `onward` and the cache."""
    channels, target = plan.channels, integers_at(plan.target)
    for i in range(rows):
        row = last.out + 4 * i * last.width
        if plan.is_residual != 0:
            outputs, before = floats_at(row), floats_at(_input_of(plan, first + i))
            for j in range(channels):
                outputs[j] += before[j]
        low, high = bounds_of_floats(row, channels)
        factor = ONE / max(high - low, MIN_RANGE)
        _put_row(plan, onward, row, i, channels, low, factor)
        if plan.target != 0:
            memory = plan.slab + 4 * channels * target[first + i]
            scale_float_to_float(row, memory, channels, low, factor)


@inlined
def _input_of(plan: Any, row: int) -> int:
    address: int = plan.inputs + 4 * plan.num_inputs * integers_at(plan.source)[row]
    return address


@inlined
def _put_row(
    plan: Any, job: Any, run: int, i: int, count: int, low: np.float32, factor: np.float32
) -> None:
    """Write `(run - low) * factor`, zero-padded, to row `i` of a job's input."""
    size, depth = plan.size, job.depth
    to = job.x + size * i * depth
    call_on_run(plan.round_run, run, to, count, low, factor)
    if depth > count:
        fill_zeros(to + size * count, size * (depth - count))
