"""Layers packed for the compiled functions, and programs: the jobs of a network's call, made once.

Numbers are float32, or bfloat16 kept as uint16. Letters: `K` inputs, `W` columns.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from muzero.inference.compiled import panels
from muzero.inference.compiled.panels import Number
from muzero.inference.compiled.records import JOB, Records

FloatArray = npt.NDArray[np.float32]

VECTOR = 16
"""Numbers of a vector: rows of every array, and so inputs and outputs of a layer, are padded to whole vectors."""


def aligned(shape: int | tuple[int, ...], dtype: npt.DTypeLike) -> npt.NDArray[Any]:
    """Zeros that begin at a multiple of 64 bytes, as torch allocates them."""
    count = int(np.prod(shape)) * np.dtype(dtype).itemsize
    array = torch.zeros(max(count, 1), dtype=torch.uint8).numpy()[:count]
    return array.view(dtype).reshape(shape)


def address(array: npt.NDArray[Any]) -> int:
    """Where an array begins."""
    return int(array.ctypes.data)


def round_up(count: int, multiple: int) -> int:
    """The next multiple."""
    return -(-count // multiple) * multiple


class PackedLayer:
    """Weight and bias in the order of the compiled functions, padded with zeros; new ones are written in place.

    Args:
        depth, width: Inputs of a tap and outputs, padding included.
    """

    def __init__(self, num_taps: int, depth: int, width: int, *, relu: bool, dtype: Number) -> None:
        self.num_taps, self.depth, self.width, self.relu = num_taps, depth, width, relu
        self._dtype = dtype
        self.weights = aligned(num_taps * depth * width, dtype)
        self.bias: FloatArray = aligned(width, np.float32)

    def write(self, matrix: FloatArray, bias: FloatArray | None) -> None:
        """Matrix `[taps, K, W]` and bias `[W]`, not padded."""
        _, depth, width = matrix.shape
        whole = np.zeros((self.num_taps, self.depth, self.width), np.float32)
        whole[:, :depth, :width] = matrix
        flat = whole.reshape(-1, self.width)
        self.weights[:] = panels.pack(flat, self._dtype)
        if bias is not None:
            self.bias[: len(bias)] = bias


class Workspace:
    """What the jobs of one evaluator share: scratch, and every array that an address points to.

    Args:
        num_rows: Most rows, or pixels with their borders, of a job.
    """

    def __init__(self, num_rows: int) -> None:
        self._kept: list[Any] = []
        self.zero_rows = self.keep(aligned(num_rows, np.int64))

    def keep(self, array: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Hold an array for as long as this lives."""
        self._kept.append(array)
        return array

    def job(self, layer: PackedLayer, x: int, out: int, **fields: int) -> Records:
        """A job of `layer` from address to address: a linear layer, unless `fields` say otherwise."""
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
        """`[jobs]`, one behind the other in memory."""
        program: Records = self.keep(aligned(len(jobs), JOB))
        program[:] = np.stack(jobs)
        return program
