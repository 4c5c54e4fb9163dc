"""How the executor reads and keeps the latents of a fully connected network: float32 `[R, L]` in the slab.

Both functions work on `rows` rows of a call, from `first` on. Letters: `R` rows of a slab, `L` latent size.
"""

from typing import Any

import numpy as np

from muzero.inference.compiled.emit import inlined
from muzero.inference.compiled.functions import call_on_run, floats_at, integers_at
from muzero.inference.compiled.runs import bounds_of_floats, fill_zeros, scale_float_to_float
from muzero.network.fused.kernels import MIN_RANGE, ONE, ZERO


@inlined
def read_vectors(plan: Any, entry: Any, first: int, rows: int) -> None:
    """Observations or latents become the inputs of the job `entry`; an action names its biases."""
    for i in range(rows):
        _put_row(plan, entry, _input_of(plan, first + i), i, plan.num_inputs, ZERO, ONE)
    if plan.action != 0:
        entry.bias_rows = plan.action + 8 * first


@inlined
def keep_vectors(plan: Any, last: Any, onward: Any, first: int, rows: int) -> None:
    """`scale_latent` of the outputs of the job `last`, to the inputs of `onward` and to the slab."""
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
    """`(run - low) * factor` becomes row `i` of the inputs of a job, zeros behind it."""
    size, depth = plan.size, job.depth
    to = job.x + size * i * depth
    call_on_run(plan.round_run, run, to, count, low, factor)
    if depth > count:
        fill_zeros(to + size * count, size * (depth - count))
