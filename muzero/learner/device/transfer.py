"""Moves arrays to the learner's device and results back, without waiting for a GPU.

Uploads go through pinned memory on a stream of their own, so they overlap with the previous step.
PyTorch's host allocator reuses a pinned buffer once the copy from it has finished.
"""

import logging
import math
from collections.abc import Mapping
from functools import cache
from typing import Any

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

from muzero.replay.frames import FrameStacks, distinct_frames
from muzero.replay.storage import Storage
from muzero.weights import copy_state

logger = logging.getLogger(__name__)

Array = npt.NDArray[Any]

MAX_MIRROR_FRACTION = 1 / 3
"""Largest fraction of a GPU's free memory that frames take by default."""
_ALIGNMENT = 256
_MAX_PINNED_UPDATE_BYTES = 2**27


class FrameMirror:
    """A copy of a replay buffer's frames on a GPU, to which each frame is uploaded once."""

    def __init__(self, storage: Storage, device: torch.device) -> None:
        self._storage, self._num_written = storage, 0
        self.source = storage.columns["frame"]
        self._table = torch.empty(_as_bytes(self.source).shape, dtype=torch.uint8, device=device)

    def table(self) -> Tensor:
        """Uploads the frames written since the last call, and returns all as `[N, bytes]`."""
        for rows in self._storage.written_since(self._num_written):
            frames = torch.from_numpy(_as_bytes(self.source[rows]))
            # Pinned memory is never returned to the system, so a restored buffer bypasses it.
            is_small = frames.nbytes <= _MAX_PINNED_UPDATE_BYTES
            self._table[rows].copy_(frames.pin_memory() if is_small else frames, is_small)
        self._num_written = self._storage.num_written
        return self._table


def make_mirror(storage: Storage, device: torch.device, setting: bool | None) -> FrameMirror | None:
    """Resolves `learner.frames_on_device`; returns None if the frames stay on the host."""
    if device.type != "cuda":
        return None
    size, (free, _) = storage.columns["frame"].nbytes, torch.cuda.mem_get_info(device)
    keeps = size <= MAX_MIRROR_FRACTION * free if setting is None else setting
    logger.info(
        "replay frames (%.2f GB) %s (learner.frames_on_device)",
        size / 1e9,
        f"are kept on {device}" if keeps else "are uploaded with each batch",
    )
    return FrameMirror(storage, device) if keeps else None


def to_device(
    arrays: Mapping[str, Array | FrameStacks],
    device: torch.device,
    mirror: FrameMirror | None = None,
) -> dict[str, Tensor]:
    """Returns contiguous copies of `arrays` on the device, by name.

    `FrameStacks` must share one table of frames. A GPU stacks them itself, from `mirror` if that
    holds the table, and otherwise from one upload of the distinct frames.
    """
    if device.type != "cuda":
        return {name: _copy(array).to(device) for name, array in arrays.items()}
    stacks = {name: array for name, array in arrays.items() if isinstance(array, FrameStacks)}
    plain = {name: array for name, array in arrays.items() if not isinstance(array, FrameStacks)}
    if not stacks:
        return _upload(plain, device)
    frames = next(iter(stacks.values())).frames
    if mirror is not None and mirror.source is frames:
        table, indices = mirror.table(), {name: each.index for name, each in stacks.items()}
    else:
        used, indices = distinct_frames(stacks)
        frames = _as_bytes(frames)
        pinned = torch.empty((len(used), frames.shape[1]), dtype=torch.uint8, pin_memory=True)
        _take(frames, used, pinned.numpy())
        table = _send(pinned, device)
    tensors = _upload(plain | indices, device)
    for name, each in stacks.items():
        stacked = table.index_select(0, tensors[name].flatten())
        tensors[name] = stacked.view(_torch_dtype(each.dtype)).view(each.shape)
    return tensors


def to_host(state: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Returns contiguous CPU copies of a state dict, waiting for a GPU once instead of for each."""
    devices = {value.device for value in state.values() if value.device.type == "cuda"}
    if devices:
        # An asynchronous download goes to pinned memory, which the copy below releases again.
        state = {name: value.detach().to("cpu", non_blocking=True) for name, value in state.items()}
    for device in devices:
        torch.cuda.current_stream(device).synchronize()
    return copy_state(state)


class Download:
    """A copy from a GPU to the host that starts now and is waited for only in `result`."""

    def __init__(self, tensor: Tensor) -> None:
        self._pinned = torch.empty(tensor.shape, dtype=tensor.dtype, pin_memory=True)
        self._pinned.copy_(tensor, non_blocking=True)
        self._done = torch.cuda.current_stream(tensor.device).record_event()

    def result(self) -> Array:
        """Waits for the copy, but not for any work that was launched after it."""
        self._done.synchronize()
        array: Array = self._pinned.numpy().copy()
        return array


def _copy(array: Array | FrameStacks) -> Tensor:
    # Always copy: the rounding of a matrix multiplication depends on the alignment of its inputs,
    # and NumPy's alignment varies between runs.
    tensor = torch.empty(array.shape, dtype=_torch_dtype(array.dtype))
    if isinstance(array, FrameStacks):
        _take(_as_bytes(array.frames), array.index.ravel(), tensor.numpy())
    else:
        np.copyto(tensor.numpy(), array)
    return tensor


def _upload(arrays: Mapping[str, Array], device: torch.device) -> dict[str, Tensor]:
    """Packs arrays into one pinned buffer, and returns views of its copy on the device."""
    spans, size = {}, 0
    for name, array in arrays.items():
        spans[name] = slice(size, size + array.nbytes)
        size += math.ceil(array.nbytes / _ALIGNMENT) * _ALIGNMENT
    if not spans:
        return {}
    pinned = torch.empty(size, dtype=torch.uint8, pin_memory=True)
    packed = pinned.numpy()
    for name, array in arrays.items():
        np.copyto(packed[spans[name]].view(array.dtype).reshape(array.shape), array)
    record = _send(pinned, device)
    return {
        name: record[spans[name]].view(_torch_dtype(array.dtype)).view(array.shape)
        for name, array in arrays.items()
    }


def _send(pinned: Tensor, device: torch.device) -> Tensor:
    """Starts an upload, which later work on the current stream waits for."""
    current, stream = torch.cuda.current_stream(device), _upload_stream(device)
    with torch.cuda.stream(stream):
        tensor = pinned.to(device, non_blocking=True)
    current.wait_stream(stream)
    # Otherwise the next upload could reuse this memory while the step still reads it.
    tensor.record_stream(current)
    return tensor


@cache
def _upload_stream(device: torch.device) -> torch.cuda.Stream:
    # Streams come round-robin from a pool for each priority. Graphs are captured on streams of the
    # default priority, which would record the uploads of other threads if they shared this one.
    return torch.cuda.Stream(device, priority=-1)


def _take(frames: Array, index: npt.NDArray[np.int64], out: Array) -> None:
    """Copies the rows `index` of `frames` `[N, bytes]` into `out`, whatever its shape and type."""
    # The default mode would write to a temporary array first.
    np.take(frames, index, 0, out.view(np.uint8).reshape(-1, frames.shape[1]), mode="clip")


def _as_bytes(frames: Array) -> Array:
    return frames.reshape(len(frames), -1).view(np.uint8)


@cache
def _torch_dtype(dtype: np.dtype[Any]) -> torch.dtype:
    return torch.from_numpy(np.empty(0, dtype)).dtype
