"""Packs weights into the column panels that `muzero.accel.inference.tiles` multiplies.

Shapes: `K` inputs, `W` columns.
"""

from functools import cache
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.accel.inference.emit import compiles_for, to_bfloat16
from muzero.accel.training.vectors import PANEL

Number = np.dtype[Any]
FLOAT32, BFLOAT16_BITS = np.dtype(np.float32), np.dtype(np.uint16)
"""Storage dtypes of the matrix multiplication operands."""


@cache
def has_avx512_bf16() -> bool:
    """Return whether this CPU has the AVX512_BF16 dot product and numba can use it."""
    return compiles_for("avx512f", "avx512bf16")


def pack(weight: npt.NDArray[np.float32], dtype: Number) -> npt.NDArray[Any]:
    """Pack a weight `[K, W]` into flattened column panels, each `[K, columns]`.

    `W` must be a multiple of the vector width. For bfloat16, `K` must be even, and the panels are
    `[K / 2, columns, 2]`, with two consecutive inputs of a column adjacent.
    """
    numbers = weight if dtype == FLOAT32 else to_bfloat16(weight)
    panels = []
    for first in range(0, weight.shape[1], PANEL):
        panel = numbers[:, first : first + PANEL]
        if dtype != FLOAT32:
            panel = panel.reshape(len(panel) // 2, 2, -1).transpose(0, 2, 1)
        panels.append(panel.ravel())
    return np.concatenate(panels)
