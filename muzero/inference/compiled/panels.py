"""Weights as panels of columns, in the shapes and the order that `muzero.inference.compiled.tiles` multiplies them in.

Letters: `K` inputs, `W` columns.
"""

from functools import cache
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.inference.compiled.emit import compiles_for, to_bfloat16
from muzero.network.fused.vectors import PANEL

Number = np.dtype[Any]
FLOAT32, BFLOAT16_BITS = np.dtype(np.float32), np.dtype(np.uint16)
"""What networks multiply, as it lies in memory."""


@cache
def has_avx512_bf16() -> bool:
    """Whether this processor multiplies pairs of bfloat16 in vectors of 16 sums, and numba may use it."""
    return compiles_for("avx512f", "avx512bf16")


def pack(weight: npt.NDArray[np.float32], dtype: Number) -> npt.NDArray[Any]:
    """Weight `[K, W]`, `W` a multiple of the lanes -> flat panels of columns, each `[K, columns]`.

    Those of bfloat16 are `[K / 2, columns, 2]`, `K` even: a column's two inputs side by side.
    """
    numbers = weight if dtype == FLOAT32 else to_bfloat16(weight)
    panels = []
    for first in range(0, weight.shape[1], PANEL):
        panel = numbers[:, first : first + PANEL]
        if dtype != FLOAT32:
            panel = panel.reshape(len(panel) // 2, 2, -1).transpose(0, 2, 1)
        panels.append(panel.ravel())
    return np.concatenate(panels)
