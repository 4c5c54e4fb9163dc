"""The kernel that runs one call of an MLP or a ResNet.

Both follow the same steps: read the inputs, run the jobs that produce latents, scale and store the
latents, then run the prediction jobs. They differ only in the memory layout of a latent, which
`vector_latents` and `image_latents` handle.
"""

from typing import Any

import numpy as np

from muzero.accel.inference.emit import inlined, kernel
from muzero.accel.inference.functions import call_with_job, floats_at
from muzero.accel.inference.image_latents import keep_images, read_images
from muzero.accel.inference.records import JOB, job_at, plan_at
from muzero.accel.inference.runs import mean_place
from muzero.accel.inference.vector_latents import keep_vectors, read_vectors
from muzero.accel.training.kernels import unsquash_one

_JOB_BYTES = JOB.itemsize


@kernel
def execute(address: int) -> None:
    """Run the plan at `address`, one chunk of rows at a time.

    If the plan has no latent-producing jobs, its inputs are latents and go straight to the
    prediction.
    """
    plan = plan_at(address)
    num_first, are_images = plan.num_first, plan.height > 0
    entry, onward = _job(plan, 0), _job(plan, num_first)
    for first in range(0, plan.num_rows, plan.chunk):
        rows = min(plan.chunk, plan.num_rows - first)
        if are_images:
            read_images(plan, entry, first, rows)
        else:
            read_vectors(plan, entry, first, rows)
        if num_first > 0:
            _run_jobs(plan, 0, num_first, rows)
            last = _job(plan, num_first - 1)
            _read_rewards(plan, last, first, rows)
            if are_images:
                keep_images(plan, onward, first, rows)
            else:
                keep_vectors(plan, last, onward, first, rows)
        _run_jobs(plan, num_first, plan.num_jobs, rows)
        _read_predictions(plan, _job(plan, plan.num_jobs - 1), first, rows)


@kernel
def read_scalar(logits: int, num_atoms: int, step: np.float32, is_squashed: bool) -> np.float32:
    """Compute `Support.decode` for the atom logits at address `logits`."""
    x = mean_place(logits, num_atoms) * step
    return unsquash_one(x) if is_squashed else x


@inlined
def _job(plan: Any, index: int) -> Any:
    return job_at(plan.program + _JOB_BYTES * index)


@inlined
def _run_jobs(plan: Any, start: int, stop: int, rows: int) -> None:
    for index in range(start, stop):
        job = _job(plan, index)
        if job.row_step > 0:
            job.num_images = rows
        else:  # a linear layer: each batch element is one pixel
            job.row_length = rows
            job.image_step = rows
        call_with_job(plan.run_layer, plan.program + _JOB_BYTES * index)


@inlined
def _read_rewards(plan: Any, job: Any, first: int, rows: int) -> None:
    """Decode the rewards and turn logits, if any, for the rows starting at `first`."""
    is_squashed = plan.squashes_rewards != 0
    for i in range(rows):
        row = job.out + 4 * i * job.width
        if plan.reward_first >= 0:
            atoms = row + 4 * plan.reward_first
            reward = read_scalar(atoms, plan.reward_atoms, plan.reward_step, is_squashed)
            floats_at(plan.reward)[first + i] = reward
        if plan.turn_at >= 0:
            floats_at(plan.turn)[first + i] = floats_at(row)[plan.turn_at]


@inlined
def _read_predictions(plan: Any, job: Any, first: int, rows: int) -> None:
    """Decode the policy and value for the rows starting at `first`.

    The job's output holds the policy logits followed by the value atoms.
    """
    num_actions, is_squashed = plan.num_actions, plan.squashes_values != 0
    logits, value = floats_at(plan.logits), floats_at(plan.value)
    for i in range(rows):
        row = job.out + 4 * i * job.width
        outputs = floats_at(row)
        for action in range(num_actions):
            logits[(first + i) * num_actions + action] = outputs[action]
        atoms = row + 4 * num_actions
        value[first + i] = read_scalar(atoms, plan.value_atoms, plan.value_step, is_squashed)
