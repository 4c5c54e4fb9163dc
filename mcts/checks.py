"""Validation of the arguments to a search."""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts import kernels
from mcts.base import BoolArray, FloatArray, RootOutput

_ROOT_FAULTS = {
    kernels.NO_LEGAL_ACTION: "no legal action; a position to search must have at least one",
    kernels.NOT_FINITE: "the model returned non-finite values for the root",
    kernels.BAD_NOISE: "the noise is not finite",
    kernels.ALL_ABSENT: (
        "the model returned a logit of minus infinity for every legal action, so none can be "
        "selected"
    ),
}


def check_shape(name: str, array: npt.NDArray[Any], expected: tuple[int, ...]) -> None:
    """Raise ValueError unless the array has the expected shape."""
    shape = np.shape(array)  # callers may pass scalars
    if shape != expected:
        raise ValueError(f"{name} has shape {shape}, expected {expected}")


def check_roots(
    shape: tuple[int, int],
    root: RootOutput,
    legal: BoolArray,
    noise: FloatArray | None,
    explored: BoolArray | None,
    num_simulations: npt.NDArray[np.integer] | None,
    most_simulations: int,
) -> None:
    """Validate the arguments of `Search.begin` against `shape`, which is `(B, A)`."""
    check_shape("legal", legal, shape)
    check_shape("root.prior_logits", root.prior_logits, shape)
    check_shape("root.value", root.value, shape[:1])
    if noise is not None:
        check_shape("noise", noise, shape)
    if explored is not None:
        check_shape("explored", explored, shape[:1])
    if num_simulations is not None:
        check_shape("num_simulations", num_simulations, shape[:1])
        meaning = "the configured num_simulations"
        check_integers("num_simulations", num_simulations, 1, most_simulations, meaning)


def check_integers(
    name: str, array: npt.NDArray[Any], lowest: int, highest: int, meaning: str
) -> None:
    """Raise ValueError unless a per-row array holds integers from `lowest` to `highest`.

    `meaning` explains the range in the error message.
    """
    if not np.issubdtype(array.dtype, np.integer):
        raise ValueError(f"{name} has dtype {array.dtype}; it must hold integers")
    is_valid = (array >= lowest) & (array <= highest)
    if not is_valid.all():
        row = int(np.argmin(is_valid))
        raise ValueError(
            f"{name} of row {row} is {array[row]}: it must be {lowest} to {highest}, {meaning}"
        )


def check_root_fault(fault: int) -> None:
    """Raise ValueError if `kernels.init_roots` reported an error."""
    if fault != kernels.NO_FAULT:
        row, kind = divmod(fault, kernels.NUM_FAULTS)
        raise ValueError(f"row {row}: {_ROOT_FAULTS[kind]}")
