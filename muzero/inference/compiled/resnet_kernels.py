"""A call of a residual network as one kernel.

An image lies in memory pixel by pixel, channels together, with a pixel of zeros behind every row and a row of zeros above:
`P = (H + 1) (W + 1)` pixels. So a neighbour beyond the edge is zero, and an image's last row borders on the next image.

Letters: `n` rows of a call, `C` channels, `H` and `W` of the latent.
"""

from typing import Any

import numpy as np

from muzero.inference.compiled.emit import inlined, kernel
from muzero.inference.compiled.functions import (
    call_for_bounds,
    call_on_run,
    floats_at,
    integers_at,
)
from muzero.inference.compiled.mlp_kernels import (
    job_of,
    read_prediction,
    read_reward,
    run_job,
    run_rows,
)
from muzero.inference.compiled.records import plan_at
from muzero.inference.compiled.runs import copy_bytes
from muzero.network.fused.kernels import MIN_RANGE, ONE, ZERO


@inlined
def _run_jobs(plan: Any, first: int, last: int, num_images: int) -> None:
    """Jobs over images, and those over one row per image."""
    for index in range(first, last):
        job = job_of(plan, index)
        if job.row_step > 0:
            job.num_images = num_images
            run_job(plan, index)
        else:
            run_rows(plan, index, num_images)


@inlined
def _read_latents(plan: Any, first: int, rows: int) -> None:
    """From rows `[R, H W C]` to images."""
    height, width, channels = plan.height, plan.width, plan.channels
    size, step = plan.size, plan.whole_channels
    source = integers_at(plan.source)
    for i in range(rows):
        run = plan.inputs + size * height * width * channels * source[first + i]
        for y in range(height):
            pixel = i * (height + 1) * (width + 1) + (y + 1) * (width + 1)
            to = plan.image + size * step * pixel
            if channels == step:
                copy_bytes(to, run, size * width * channels)
                run += size * width * channels
            else:
                for _ in range(width):
                    copy_bytes(to, run, size * channels)
                    run += size * channels
                    to += size * step


@inlined
def _read_planes(plan: Any, first: int, rows: int) -> None:
    """From observations `[n, planes, H, W]` to images."""
    height, width, planes = plan.height, plan.width, plan.num_planes
    squares = height * width
    source, pixel_inputs = integers_at(plan.source), floats_at(plan.pixel)
    for i in range(rows):
        observation = floats_at(plan.inputs + 4 * planes * squares * source[first + i])
        for y in range(height):
            for x in range(width):
                for plane in range(planes):
                    pixel_inputs[plane] = observation[plane * squares + y * width + x]
                pixel = i * (height + 1) * (width + 1) + (y + 1) * (width + 1) + x
                to = plan.image + plan.size * plan.whole_planes * pixel
                call_on_run(plan.round_run, plan.pixel, to, planes, ZERO, ONE)


@inlined
def _set_actions(plan: Any, first: int, rows: int) -> None:
    """Name the biases that each pixel gets: those of its place and the row's action."""
    height, width = plan.height, plan.width
    action, bias_rows = integers_at(plan.action), integers_at(plan.entry_bias_rows)
    for i in range(rows):
        row = action[first + i] * height * width
        for y in range(height):
            pixel = i * (height + 1) * (width + 1) + (y + 1) * (width + 1)
            for x in range(width):
                bias_rows[pixel + x] = row + y * width + x


@inlined
def _scale_latents(plan: Any, at: int, first: int, rows: int) -> None:
    """`scale_latent` of the images at an address, in place, and a copy to the slab."""
    height, width, channels = plan.height, plan.width, plan.channels
    size, step = plan.size, plan.whole_channels
    target, bounds = integers_at(plan.target), floats_at(plan.bounds)
    # Runs of numbers without padding in between.
    is_dense = channels == step
    runs = height if is_dense else height * width
    count = width * channels if is_dense else channels
    for i in range(rows):
        image = at + size * step * i * (height + 1) * (width + 1)
        low, high = np.float32(np.inf), np.float32(-np.inf)
        for run in range(runs):
            pixel = _pixel_of(run, is_dense, width)
            call_for_bounds(plan.bounds_of_run, image + size * step * pixel, count, plan.bounds)
            low, high = min(low, bounds[0]), max(high, bounds[1])
        factor = ONE / max(high - low, MIN_RANGE)
        memory = plan.slab
        if plan.target != 0:
            memory += size * height * width * channels * target[first + i]
        for run in range(runs):
            place = image + size * step * _pixel_of(run, is_dense, width)
            call_on_run(plan.scale_run, place, place, count, low, factor)
            if plan.target != 0:
                copy_bytes(memory, place, size * count)
                memory += size * count


@inlined
def _pixel_of(run: int, is_row: bool, width: int) -> int:
    """First pixel of a run that is a row, or else a pixel."""
    if is_row:
        return (run + 1) * (width + 1)
    return (run // width + 1) * (width + 1) + run % width


@kernel
def resnet_call(address: int) -> None:
    """Carry out the plan at an address.

    The first jobs lead to the image that the first job of the prediction reads; without them, latents are read straight to there.
    """
    plan = plan_at(address)
    heads = plan.num_first + plan.num_reward
    rewards = job_of(plan, heads - 1)
    for first in range(0, plan.num_rows, plan.chunk):
        rows = min(plan.chunk, plan.num_rows - first)
        if plan.num_planes > 0:
            _read_planes(plan, first, rows)
        else:
            _read_latents(plan, first, rows)
        if plan.action != 0:
            _set_actions(plan, first, rows)
        _run_jobs(plan, 0, heads, rows)
        if plan.num_reward > 0:
            for i in range(rows):
                read_reward(plan, rewards.out + 4 * i * rewards.width, first + i)
        if plan.num_first > 0:
            _scale_latents(plan, job_of(plan, heads).x, first, rows)
        _run_jobs(plan, heads, plan.num_jobs, rows)
        read_prediction(plan, first, rows)
