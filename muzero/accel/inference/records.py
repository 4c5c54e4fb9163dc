"""In-memory descriptors for the compiled code: a job per layer and a plan per network call.

A kernel receives the address of a plan, most of whose fields are addresses too. Python therefore
passes one integer instead of the forty or so arrays that a call uses. `job_at` and `plan_at` cast
an address to a record whose fields can be read as attributes.

Shapes: `n` batch size of a call, `m` rows per chunk, `A` actions, `R` latents in the cache (slab),
`H` and `W` image size.
"""

from typing import Any

import numba
import numpy as np
import numpy.typing as npt
from numba import types

from muzero.accel.training.vectors import intrinsic

Records = npt.NDArray[np.void]
"""Structured array of one record type. `records["field"]` reads or writes a field."""


def _fields(*names: str) -> list[tuple[str, type[np.generic]]]:
    return [(name, np.int64) for name in names]


JOB: np.dtype[np.void] = np.dtype(
    _fields(
        "x",  # address of pixel 0
        "out",
        "extra",  # added before the ReLU, laid out like `out`; 0 for none
        "weights",
        "bias",
        "bias_rows",  # index of each pixel's bias row
        "taps",  # offset of each tap from the pixel, in elements
        "num_taps",
        "depth",  # inputs per tap, and the stride between pixels
        "width",  # outputs per pixel
        "relu",
        "to_float",  # write float32 even if the dtype is bfloat16
        "num_images",
        "height",
        "row_length",  # in pixels
        "first",  # first pixel of the first image
        "image_step",  # stride between images, in pixels
        "row_step",
        "out_first",
        "out_image_step",
        "out_row_step",
        "zeros",  # address of `width` zeros
    )
)
"""One linear layer or convolution over a batch of padded images.

A linear layer is described as a single image with one row, whose pixels are the batch elements. A
pixel's input is `num_taps` runs of `depth` elements. For a 3x3 convolution, the taps are the pixel
and its eight neighbours.
"""

PLACES = ("inputs", "slab", "source", "target", "action")
"""Plan fields that change on every call. They come first in the record."""

PLAN: np.dtype[np.void] = np.dtype(
    [
        *_fields(
            # Addresses of the inputs, the `[R, ...]` latent cache, and the int64 `[n]` source
            # indices, target indices and actions; 0 if absent.
            *PLACES,
            "program",  # address of the jobs
            "num_jobs",
            "num_rows",  # n
            "logits",  # addresses of the outputs, float32 [n, A] and [n]
            "value",
            "reward",
            "turn",
            "num_actions",  # A
            "reward_first",  # column of the first reward atom; negative if there is none
            "reward_atoms",
            "turn_at",  # column of the turn logit; negative if there is none
            "value_atoms",
            "squashes_rewards",
            "squashes_values",
            "size",  # bytes per element
            "run_layer",  # addresses of `muzero.accel.inference.functions`
            "round_run",
            "scale_run",
            "bounds_of_run",
            "chunk",  # m
            "num_first",  # jobs that produce the latent and reward; the rest predict
            # Length of an input vector, or planes of observations `[n, planes, H, W]`; 0 if the
            # inputs are image latents.
            "num_inputs",
            "channels",  # latent channels, or the length of a vector latent
            "height",  # H; 0 for vector latents
            "width",
            "is_residual",  # vector latents: whether the output is added to the input latent
            "scratch",  # image latents: address of max(planes, 2) float32 values
        ),
        ("reward_step", np.float32),  # spacing of the atoms
        ("value_step", np.float32),
    ]
)
"""One network call: from observations, or latents and actions, to latents and predictions."""


def _reader(kind: np.dtype[np.void]) -> Any:
    record = numba.from_dtype(kind)

    @intrinsic
    def record_at(typing: Any, address: Any) -> Any:
        """Cast an address to a record."""

        def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:
            return builder.inttoptr(arguments[0], context.get_value_type(record))

        return record(types.int64), generate

    return record_at


job_at, plan_at = _reader(JOB), _reader(PLAN)
