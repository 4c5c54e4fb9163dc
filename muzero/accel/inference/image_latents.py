"""Reads and stores ResNet latents for the executor. The latent cache (slab) is `[R, H, W, C]`.

Jobs see an image in channels-last order, with one zero pixel after each image row and one row of
zeros on top, `P = (H + 1) (W + 1)` pixels in total. This provides the zero padding on all sides,
because the next image's top row follows an image's last row.

All functions process `rows` batch elements starting at `first`.

Shapes: `n` batch size of a call, `R` cached latents, `C` channels, `H` and `W` latent size.
"""

from typing import Any

import numpy as np

from muzero.accel.inference.emit import inlined
from muzero.accel.inference.functions import (
    call_for_bounds,
    call_on_run,
    floats_at,
    integers_at,
)
from muzero.accel.inference.runs import copy_bytes
from muzero.accel.training.kernels import MIN_RANGE, ONE, ZERO


@inlined
def read_images(plan: Any, entry: Any, first: int, rows: int) -> None:
    """Copy observations or latents to the input of job `entry`, and select each action's biases."""
    if plan.num_inputs > 0:
        _read_planes(plan, entry, first, rows)
    else:
        _read_latents(plan, entry, first, rows)
    if plan.action != 0:
        _set_actions(plan, entry, first, rows)


@inlined
def keep_images(plan: Any, onward: Any, first: int, rows: int) -> None:
    """Apply `scale_latent` in place to the input of job `onward`, and copy it to the cache."""
    height, width, channels = plan.height, plan.width, plan.channels
    size, step = plan.size, onward.depth
    target, bounds = integers_at(plan.target), floats_at(plan.scratch)
    # Process contiguous runs that contain no padding.
    is_dense = channels == step
    runs = height if is_dense else height * width
    count = width * channels if is_dense else channels
    for i in range(rows):
        image = onward.x + size * step * i * (height + 1) * (width + 1)
        low, high = np.float32(np.inf), np.float32(-np.inf)
        for run in range(runs):
            pixel = _pixel_of(run, is_dense, width)
            call_for_bounds(plan.bounds_of_run, image + size * step * pixel, count, plan.scratch)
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
def _read_latents(plan: Any, entry: Any, first: int, rows: int) -> None:
    """Copy cached latents `[R, H W C]` into padded images."""
    height, width, channels = plan.height, plan.width, plan.channels
    size, step = plan.size, entry.depth
    source = integers_at(plan.source)
    for i in range(rows):
        run = plan.inputs + size * height * width * channels * source[first + i]
        for y in range(height):
            pixel = i * (height + 1) * (width + 1) + (y + 1) * (width + 1)
            to = entry.x + size * step * pixel
            if channels == step:
                copy_bytes(to, run, size * width * channels)
                run += size * width * channels
            else:
                for _ in range(width):
                    copy_bytes(to, run, size * channels)
                    run += size * channels
                    to += size * step


@inlined
def _read_planes(plan: Any, entry: Any, first: int, rows: int) -> None:
    """Copy observations `[n, planes, H, W]` into padded images."""
    height, width, planes = plan.height, plan.width, plan.num_inputs
    squares = height * width
    source, pixel_inputs = integers_at(plan.source), floats_at(plan.scratch)
    for i in range(rows):
        observation = floats_at(plan.inputs + 4 * planes * squares * source[first + i])
        for y in range(height):
            for x in range(width):
                for plane in range(planes):
                    pixel_inputs[plane] = observation[plane * squares + y * width + x]
                pixel = i * (height + 1) * (width + 1) + (y + 1) * (width + 1) + x
                to = entry.x + plan.size * entry.depth * pixel
                call_on_run(plan.round_run, plan.scratch, to, planes, ZERO, ONE)


@inlined
def _set_actions(plan: Any, entry: Any, first: int, rows: int) -> None:
    """Select each pixel's bias row from its position and the batch element's action."""
    height, width = plan.height, plan.width
    action, bias_rows = integers_at(plan.action), integers_at(entry.bias_rows)
    for i in range(rows):
        row = action[first + i] * height * width
        for y in range(height):
            pixel = i * (height + 1) * (width + 1) + (y + 1) * (width + 1)
            for x in range(width):
                bias_rows[pixel + x] = row + y * width + x


@inlined
def _pixel_of(run: int, is_row: bool, width: int) -> int:
    """Return the first pixel of a run, which is an image row if `is_row` and else one pixel."""
    if is_row:
        return (run + 1) * (width + 1)
    return (run // width + 1) * (width + 1) + run % width
