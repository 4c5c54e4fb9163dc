"""Packed layer weights, and programs: the prebuilt job lists of a network call.

Data is float32, or bfloat16 stored as uint16. Shapes: `K` inputs, `W` outputs.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from muzero.accel.inference import panels
from muzero.accel.inference.panels import Number
from muzero.accel.inference.records import JOB, Records

FloatArray = npt.NDArray[np.float32]

VECTOR = 16
"""Elements per vector. Array rows, and so layer inputs and outputs, are padded to a multiple."""


def aligned(shape: int | tuple[int, ...], dtype: npt.DTypeLike) -> npt.NDArray[Any]:
    """Return a zeroed array aligned to 64 bytes, using torch's allocator."""
    count = int(np.prod(shape)) * np.dtype(dtype).itemsize
    array = torch.zeros(max(count, 1), dtype=torch.uint8).numpy()[:count]
    return array.view(dtype).reshape(shape)


def address(array: npt.NDArray[Any]) -> int:
    """Return the address of an array's data."""
    return int(array.ctypes.data)


def round_up(count: int, multiple: int) -> int:
    """Round `count` up to a multiple of `multiple`."""
    return -(-count // multiple) * multiple


class PackedLayer:
    """Zero-padded weight and bias in the layout of the compiled functions, updated in place.

    Args:
        depth: Inputs per kernel tap, including padding.
        width: Outputs, including padding.
    """

    def __init__(self, num_taps: int, depth: int, width: int, *, relu: bool, dtype: Number) -> None:
        self.num_taps, self.depth, self.width, self.relu = num_taps, depth, width, relu
        self._dtype = dtype
        self.weights = aligned(num_taps * depth * width, dtype)
        self.bias: FloatArray = aligned(width, np.float32)

    def write(self, matrix: FloatArray, bias: FloatArray | None) -> None:
        """Pack an unpadded weight `[taps, K, W]` and bias `[W]`."""
        _, depth, width = matrix.shape
        whole = np.zeros((self.num_taps, self.depth, self.width), np.float32)
        whole[:, :depth, :width] = matrix
        flat = whole.reshape(-1, self.width)
        self.weights[:] = panels.pack(flat, self._dtype)
        if bias is not None:
            self.bias[: len(bias)] = bias


class Workspace:
    """Scratch memory for one evaluator's jobs. Keeps alive every array that a job points to.

    Args:
        num_rows: Maximum number of rows, or pixels including padding, in a job.
    """

    def __init__(self, num_rows: int) -> None:
        self._kept: list[Any] = []
        self.zero_rows = self.keep(aligned(num_rows, np.int64))

    def keep(self, array: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Keep `array` alive for the lifetime of the workspace, and return it."""
        self._kept.append(array)
        return array

    def job(self, layer: PackedLayer, x: int, out: int, **fields: int) -> Records:
        """Return a job that applies `layer` from address `x` to address `out`.

        The job is a linear layer unless `fields` overrides the defaults.
        """
        self._kept.append(layer)
        job = np.zeros((), JOB)
        given = {
            "x": x,
            "out": out,
            "weights": address(layer.weights),
            "bias": address(layer.bias),
            "bias_rows": address(self.zero_rows),
            "taps": address(self.zero_rows),
            "num_taps": layer.num_taps,
            "depth": layer.depth,
            "width": layer.width,
            "relu": int(layer.relu),
            "num_images": 1,
            "height": 1,
            "zeros": address(self.keep(aligned(layer.width, np.float32))),
            **fields,
        }
        for name, value in given.items():
            job[name] = value
        return job

    def program(self, jobs: Sequence[Records]) -> Records:
        """Return the jobs as one contiguous array."""
        program: Records = self.keep(aligned(len(jobs), JOB))
        program[:] = np.stack(jobs)
        return program
