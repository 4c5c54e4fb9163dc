"""A call of a fully connected network as one kernel, and what residual networks read off their outputs in the same way.

Letters: `n` rows of a call, `A` actions.
"""

from typing import Any

import numpy as np

from muzero.inference.compiled.emit import inlined, kernel
from muzero.inference.compiled.functions import call_on_run, call_with_job, floats_at, integers_at
from muzero.inference.compiled.records import JOB, job_at, plan_at
from muzero.inference.compiled.runs import (
    bounds_of_floats,
    fill_zeros,
    mean_place,
    scale_float_to_float,
)
from muzero.network.fused.kernels import MIN_RANGE, ONE, ZERO, unsquash_one

CHUNK = 64
"""Rows that pass all layers together: their hidden units stay in the second-level cache."""

_JOB_BYTES = JOB.itemsize


@kernel
def read_scalar(logits: int, num_atoms: int, step: np.float32, is_squashed: bool) -> np.float32:
    """`Support.decode` of the atoms that begin at this address."""
    x = mean_place(logits, num_atoms) * step
    return unsquash_one(x) if is_squashed else x


@inlined
def job_of(plan: Any, index: int) -> Any:
    """A job of the plan's program."""
    return job_at(plan.program + _JOB_BYTES * index)


@inlined
def run_job(plan: Any, index: int) -> None:
    """Do a job of the plan's program."""
    call_with_job(plan.run_layer, plan.program + _JOB_BYTES * index)


@inlined
def run_rows(plan: Any, index: int, num_rows: int) -> None:
    """Do a job, a linear layer, for so many rows."""
    job = job_of(plan, index)
    job.row_length = num_rows
    job.image_step = num_rows
    run_job(plan, index)


@inlined
def read_reward(plan: Any, outputs: int, row: int) -> None:
    """The reward and the turn of a row, from its outputs at an address."""
    if plan.reward_first >= 0:
        atoms, is_squashed = outputs + 4 * plan.reward_first, plan.squashes_rewards != 0
        reward = read_scalar(atoms, plan.reward_atoms, plan.reward_step, is_squashed)
        floats_at(plan.reward)[row] = reward
    if plan.turn_at >= 0:
        floats_at(plan.turn)[row] = floats_at(outputs)[plan.turn_at]


@inlined
def read_prediction(plan: Any, first: int, num_rows: int) -> None:
    """Policy and value of rows `first` and following, from the last job's outputs."""
    num_actions, is_squashed = plan.num_actions, plan.squashes_values != 0
    logits, value = floats_at(plan.logits), floats_at(plan.value)
    last = job_of(plan, plan.num_jobs - 1)
    for i in range(num_rows):
        row = last.out + 4 * i * last.width
        outputs = floats_at(row)
        for action in range(num_actions):
            logits[(first + i) * num_actions + action] = outputs[action]
        atoms = row + 4 * plan.value_first
        value[first + i] = read_scalar(atoms, plan.value_atoms, plan.value_step, is_squashed)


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


@kernel
def mlp_call(address: int) -> None:
    """Carry out the plan at an address. An action names the biases of the first layer."""
    plan = plan_at(address)
    num_first, num_inputs, latent_size = plan.num_first, plan.num_inputs, plan.latent_size
    source, target = integers_at(plan.source), integers_at(plan.target)
    entry, to_latent, onward = job_of(plan, 0), job_of(plan, num_first - 1), job_of(plan, num_first)
    for first in range(0, plan.num_rows, CHUNK):
        rows = min(CHUNK, plan.num_rows - first)
        for i in range(rows):
            run = plan.inputs + 4 * num_inputs * source[first + i]
            _put_row(plan, entry, run, i, num_inputs, ZERO, ONE)
        if plan.action != 0:
            entry.bias_rows = plan.action + 8 * first
        for index in range(num_first):
            run_rows(plan, index, rows)
        for i in range(rows):
            row = to_latent.out + 4 * i * to_latent.width
            if plan.is_residual != 0:
                outputs = floats_at(row)
                before = floats_at(plan.inputs + 4 * num_inputs * source[first + i])
                for j in range(latent_size):
                    outputs[j] += before[j]
            read_reward(plan, row, first + i)
            low, high = bounds_of_floats(row, latent_size)
            factor = ONE / max(high - low, MIN_RANGE)
            _put_row(plan, onward, row, i, latent_size, low, factor)
            if plan.target != 0:
                memory = plan.slab + 4 * latent_size * target[first + i]
                scale_float_to_float(row, memory, latent_size, low, factor)
        for index in range(num_first, plan.num_jobs):
            run_rows(plan, index, rows)
        read_prediction(plan, first, rows)
