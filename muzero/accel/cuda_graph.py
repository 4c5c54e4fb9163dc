"""CUDA graph evaluator: captures the recurrent step once and replays it in a single launch.

A graph replays its operations at fixed addresses, so a step reads its indices and actions from
static buffers and writes to static buffers. Latents stay in the cache (slab) on the device. Only
logits, value, reward and turn are copied to the host.

Shapes: `n` batch size of a call, `b` batch size of a captured step, `B` batch size of the model.
"""

import logging
import threading
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Protocol

import numpy as np
import torch
from torch import Tensor

from muzero.accel.interface import Answer, Evaluator, FloatArray, Rows

_logger = logging.getLogger(__name__)

SMALLEST = 8
"""Batch size at or below which no smaller step is captured."""

_WARM_UPS = 3
"""Warm-up runs before a capture, in which libraries pick algorithms and allocate workspaces."""

_capturing = threading.Lock()

Capture = Callable[[Callable[[], None]], Callable[[], None]]
"""Takes a function to record, and returns a function that replays it."""


class Capturable(Evaluator, Protocol):
    """An evaluator whose recurrent step can be recorded, such as `ModuleEvaluator`."""

    def step(self, slab: Tensor, source: Tensor, target: Tensor, action: Tensor) -> Tensor:
        """Run a step on the device without synchronizing, and return its outputs as one tensor."""

    def read(self, outputs: FloatArray, num_rows: int, num_wanted: int) -> Answer:
        """Unpack the first `num_wanted` of the `num_rows` results of `step` on the host."""


def row_counts(batch_size: int) -> list[int]:
    """Return the captured batch sizes in ascending order: `B` and its successive halves.

    A call uses the smallest size that it fits into.
    """
    sizes = [batch_size]
    while sizes[-1] > SMALLEST:
        sizes.append((sizes[-1] + 1) // 2)
    return sizes[::-1]


class StaticStep:
    """A captured step of one batch size, with its static buffers.

    Args:
        slab: Latent cache. Its last row is a spare that padding elements read and write.
        capture: Records the step and returns a function that replays it.
    """

    def __init__(
        self, evaluator: Capturable, num_rows: int, slab: Tensor, capture: Capture
    ) -> None:
        spare = len(slab) - 1
        self._padding = np.array([[spare], [spare], [0]])
        self._rows = Rows(num_rows, slab.device)
        self._rows.table[:] = self._padding
        self._inputs = self._rows.on_host.to(slab.device, copy=True)
        self._output: Tensor

        def step() -> None:
            # A graph writes to the memory allocated during capture. This reference keeps it alive.
            self._output = evaluator.step(slab, *self._inputs)

        self._replay = capture(step)
        self._on_host = torch.empty(self._output.shape)
        if slab.device.type == "cuda":
            self._on_host = self._on_host.pin_memory()

    def run(self, rows: Rows) -> FloatArray:
        """Launch the step for `n <= b` rows and return the host buffer for `Capturable.read`.

        The buffer is valid only after the stream has been synchronized.
        """
        count = len(rows.action)
        self._rows.table[:, :count] = rows.table
        self._rows.table[:, count:] = self._padding
        self._inputs.copy_(self._rows.on_host, non_blocking=True)
        self._replay()
        self._on_host.copy_(self._output, non_blocking=True)
        output: FloatArray = self._on_host.numpy()
        return output


class GraphEvaluator:
    """Evaluator that replays the steps of another one as CUDA graphs.

    Each evaluator has its own stream, so two of them can overlap. The latent cache needs a spare
    last row and must be the same tensor in every call.

    Args:
        modules: The evaluator to record. Its `load` must keep the weights at their addresses.
        batch_size: Maximum batch size `B`.
        capture: Replacement for graph capture, for tests without CUDA.
    """

    num_spare_rows = 1

    def __init__(
        self,
        modules: Capturable,
        device: torch.device,
        *,
        batch_size: int,
        capture: Capture | None = None,
    ) -> None:
        self._modules, self._device = modules, device
        self.memory_shape, self.memory_dtype = modules.memory_shape, modules.memory_dtype
        self._sizes = row_counts(batch_size)
        self._capture = capture or self._capture_graph
        self._steps: dict[int, StaticStep] = {}
        self._stream = torch.cuda.Stream(device) if device.type == "cuda" else None
        self._pool = torch.cuda.graph_pool_handle() if device.type == "cuda" else None

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Load a training network's state dict and wait for the copy to finish."""
        self._modules.load(state)
        if self._stream is not None:
            torch.cuda.synchronize(self._device)

    @torch.inference_mode()
    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Run root inference on this evaluator's stream."""
        with self._on_stream():
            return self._modules.initial(observation, slab, rows)

    @torch.inference_mode()
    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Replay the smallest step that fits the batch, capturing it on first use."""
        num_rows = len(rows.action)
        size = next(size for size in self._sizes if size >= num_rows)
        with self._on_stream():
            step = self._steps.get(size)
            if step is None:
                step = self._steps[size] = StaticStep(self._modules, size, slab, self._capture)
            output = step.run(rows)
            if self._stream is not None:
                self._stream.synchronize()
        return self._modules.read(output, size, num_rows)

    def _on_stream(self) -> AbstractContextManager[object]:
        if self._stream is None:
            return nullcontext()
        # Wait for pending work on the caller's stream, such as moving latents.
        self._stream.wait_stream(torch.cuda.current_stream(self._device))
        return torch.cuda.stream(self._stream)

    def _capture_graph(self, step: Callable[[], None]) -> Callable[[], None]:
        graph = torch.cuda.CUDAGraph()
        assert self._stream is not None
        # Capture one graph at a time. Other threads can keep using the device and are not recorded.
        with _capturing:
            try:
                for _ in range(_WARM_UPS):
                    step()
                self._stream.synchronize()
                with torch.cuda.graph(
                    graph,
                    pool=self._pool,
                    stream=self._stream,
                    capture_error_mode="thread_local",
                ):
                    step()
            except RuntimeError as error:
                raise RuntimeError(
                    f"search.cuda_graph=true: a step of this network cannot be captured as a "
                    f"CUDA graph ({error}); set search.cuda_graph=false"
                ) from error
        _logger.info("A step of the network is replayed as a CUDA graph (%s)", self._device)
        return graph.replay
