"""What compiled code is told, as records in memory: a job for each layer, and a plan for a whole call.

A kernel is given the address of a plan, and most fields are addresses too: one number is handed over, not the forty arrays that a call
works on. `job_at` and `plan_at` make records of addresses; their fields then read as attributes.

Letters: `n` rows of a call, `m` of a chunk, `A` actions, `R` rows of a slab, `H` and `W` of an image.
"""

from typing import Any

import numba
import numpy as np
import numpy.typing as npt
from numba import types

from muzero.network.fused.vectors import intrinsic

Records = npt.NDArray[np.void]
"""Records of one kind; `records["field"]` reads or writes one of their fields."""


def _fields(*names: str) -> list[tuple[str, type[np.generic]]]:
    return [(name, np.int64) for name in names]


JOB: np.dtype[np.void] = np.dtype(
    _fields(
        "x",  # address of pixel 0
        "out",
        "extra",  # what is added before the ReLU, laid out as `out`; 0 for nothing
        "weights",
        "bias",
        "bias_rows",  # for every pixel, which row of biases it gets
        "taps",  # for every tap, how many numbers it lies behind the pixel
        "num_taps",
        "depth",  # also the step from one pixel to the next
        "width",  # outputs of a pixel
        "relu",
        "to_float",  # write float32, also where numbers are bfloat16
        "num_images",
        "height",
        "row_length",  # pixels
        "first",  # first pixel of the first image
        "image_step",  # pixels from image to image
        "row_step",
        "out_first",
        "out_image_step",
        "out_row_step",
        "zeros",  # as many zeros as a pixel has outputs
    )
)
"""One linear layer or convolution over a batch of images whose rows of pixels lie in memory with a border in between.

A linear layer is a job too: one image of one row, whose pixels are the samples. A pixel's inputs are `num_taps` runs of `depth`
numbers; those of a 3x3 convolution are the pixel itself and its neighbours.
"""

PLACES = ("inputs", "slab", "source", "target", "action")
"""Fields of a plan that are new at every call; they come first."""

PLAN: np.dtype[np.void] = np.dtype(
    [
        *_fields(
            *PLACES,  # addresses: of rows that are read, of `[R, ...]` latents, of int64 [n] rows there and here, and of actions; 0 for none
            "program",  # address of the jobs
            "num_jobs",
            "num_rows",  # n
            "logits",  # addresses of the answer, float32 [n, A] and [n]
            "value",
            "reward",
            "turn",
            "num_actions",  # A
            "reward_first",  # column of the reward's first atom; below 0 if there is none
            "reward_atoms",
            "turn_at",  # column of the turn logit; below 0 if there is none
            "value_atoms",
            "squashes_rewards",
            "squashes_values",
            "size",  # bytes of a number
            "run_layer",  # addresses of `muzero.inference.compiled.functions`
            "round_run",
            "scale_run",
            "bounds_of_run",
            "chunk",  # m
            "num_first",  # jobs that lead to a latent and a reward; the others are the prediction
            "num_inputs",  # numbers of a vector that is read; planes of observations [n, planes, H, W]; 0 for images that are latents
            "channels",  # of a latent; all numbers of one that is a vector
            "height",  # H; 0 where latents are vectors
            "width",
            "is_residual",  # of vectors: whether the first jobs give what is added to the latent that was read
            "scratch",  # of images: address of float32, one for each plane and two at least
        ),
        ("reward_step", np.float32),  # from atom to atom
        ("value_step", np.float32),
    ]
)
"""One call of a network: from latents by actions to latents and what is read off them, or from observations."""


def _reader(kind: np.dtype[np.void]) -> Any:
    record = numba.from_dtype(kind)

    @intrinsic
    def record_at(typing: Any, address: Any) -> Any:
        """The record at an address."""

        def generate(context: Any, builder: Any, _: Any, arguments: Any) -> Any:
            return builder.inttoptr(arguments[0], context.get_value_type(record))

        return record(types.int64), generate

    return record_at


job_at, plan_at = _reader(JOB), _reader(PLAN)
