"""CUDA graph evaluator: captures each kind of step once and replays it in a single launch.

A graph replays its operations at fixed addresses, so a step reads its indices and actions from
static buffers and writes to static buffers. Latents stay in the cache (slab) on the device. Only
logits, value, reward and turn are copied to the host.

Shapes: `n` batch size of a call, `b` batch size of a captured step, `B` batch size of the model.
"""

import logging
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Protocol

import numpy as np
import torch
from torch import Tensor

from muzero.accel.graphed import WARM_UPS, capturing
from muzero.accel.interface import Answer, Evaluator, FloatArray, Rows, RowsOfActions
from muzero.accel.out_of_memory import SEARCH_ADVICE, explain_out_of_memory

_logger = logging.getLogger(__name__)

SMALLEST = 8
"""Batch size at or below which no smaller step is captured."""

Step = Callable[[Tensor, Tensor, Tensor, Tensor], Tensor]
"""A function like `Capturable.step`."""

Capture = Callable[[Callable[[], None]], Callable[[], None]]
"""Takes a function to record, and returns a function that replays it."""


class Capturable(Evaluator, Protocol):
    """An evaluator whose recurrent step can be recorded, such as `ModuleEvaluator`."""

    has_static_roots: bool
    """Whether `root_step` can be recorded too. A custom representation may branch on its input."""

    def root_step(self, observation: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return the roots' latents, policy logits and values, without synchronizing."""

    def step(self, slab: Tensor, source: Tensor, target: Tensor, action: Tensor) -> Tensor:
        """Run a step on the device without synchronizing, and return its outputs as one tensor."""

    def read(self, outputs: FloatArray, num_rows: int, num_wanted: int) -> Answer:
        """Unpack the first `num_wanted` of the `num_rows` results of `step` on the host."""


class CapturableWithChance(Capturable, Protocol):
    """A `Capturable` for a network with `C` chance codes, such as `StochasticEvaluator`."""

    def afterstate_step(
        self, slab: Tensor, source: Tensor, target: Tensor, action: Tensor
    ) -> Tensor:
        """Like `step`, to afterstates. Returns `[n, C + 1]` chance logits, then the value."""

    def outcome_step(self, slab: Tensor, source: Tensor, target: Tensor, code: Tensor) -> Tensor:
        """Like `step`, from afterstates by chance codes."""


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
        example: The rows of any call, which show the format of the actions.
        capture: Records the step and returns a function that replays it.
    """

    def __init__(
        self, function: Step, num_rows: int, slab: Tensor, example: Rows, capture: Capture
    ) -> None:
        spare = len(slab) - 1
        self._padding = np.array([[spare], [spare], [0]])
        self._rows = Rows(num_rows, slab.device)
        self._rows.table[:] = self._padding
        self._inputs = self._rows.on_host.to(slab.device, copy=True)
        self._output: Tensor
        source, target, action = self._inputs
        if isinstance(example, RowsOfActions):
            action = example.numbers.new_zeros(num_rows, example.numbers.shape[1]).to(slab.device)
        self._action = action

        def step() -> None:
            # A graph writes to the memory allocated during capture. This reference keeps it alive.
            self._output = function(slab, source, target, action)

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
        if isinstance(rows, RowsOfActions):  # padding elements keep earlier actions
            self._action[:count].copy_(rows.numbers, non_blocking=True)
        self._replay()
        self._on_host.copy_(self._output, non_blocking=True)
        output: FloatArray = self._on_host.numpy()
        return output


class StaticRoots:
    """Captured root inference of one batch size. Padding elements keep earlier observations.

    Args:
        example: The observations of any call, on the device.
    """

    def __init__(
        self, modules: Capturable, num_rows: int, example: Tensor, capture: Capture
    ) -> None:
        self._observation = torch.cat([example[:1]] * num_rows)
        self._latent: Tensor
        self._output: Tensor

        def step() -> None:
            self._latent, logits, value = modules.root_step(self._observation)
            self._output = torch.cat([logits.float(), value.float()[:, None]], 1)

        self._replay = capture(step)

    def run(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Evaluate `n <= b` observations, and store their latents if `rows` is given."""
        count = len(observation)
        self._observation[:count].copy_(observation)
        self._replay()
        if rows is not None:
            slab.index_copy_(0, rows.on_device()[1], self._latent[:count])
        output = self._output[:count].cpu().numpy()
        return Answer(output[:, :-1], output[:, -1], None, None)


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
        self._capture = capture
        self._steps: dict[tuple[Step, int], StaticStep] = {}
        self._roots: dict[tuple[object, ...], StaticRoots] = {}
        self._stream = torch.cuda.Stream(device) if device.type == "cuda" else None
        self._pool = torch.cuda.graph_pool_handle() if device.type == "cuda" else None

    @property
    def modules(self) -> Capturable:
        """The evaluator whose steps it captures."""
        return self._modules

    def for_another_slab(self) -> "GraphEvaluator":
        """Return an evaluator with the same weights, and graphs of its own."""
        size = self._sizes[-1]
        return type(self)(self._modules, self._device, batch_size=size, capture=self._capture)

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Load a training network's state dict and wait for the copy to finish."""
        self._modules.load(state)
        if self._stream is not None:
            torch.cuda.synchronize(self._device)

    @torch.inference_mode()
    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Run root inference on this evaluator's stream."""
        with self._on_stream():
            if not (self._modules.has_static_roots and 0 < len(observation) <= self._sizes[-1]):
                return self._modules.initial(observation, slab, rows)
            size = self._size_for(len(observation))
            key = size, observation.dtype, observation.shape[1:]
            if key not in self._roots:
                self._roots[key] = StaticRoots(self._modules, size, observation, self._record)
            return self._roots[key].run(observation, slab, rows)

    @torch.inference_mode()
    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Run dynamics and prediction from `rows.source` to `rows.target`."""
        return self._modules.read(*self._replay(self._modules.step, slab, rows), len(rows.action))

    def _replay(self, function: Step, slab: Tensor, rows: Rows) -> tuple[FloatArray, int]:
        """Replay the smallest graph of `function` that fits, capturing it on first use.

        Returns:
            The output on the host, and the graph's batch size.
        """
        size = self._size_for(len(rows.action))
        with self._on_stream():
            step = self._steps.get((function, size))
            if step is None:
                step = StaticStep(function, size, slab, rows, self._record)
                self._steps[function, size] = step
            output = step.run(rows)
            if self._stream is not None:
                self._stream.synchronize()
        return output, size

    def _size_for(self, count: int) -> int:
        return next(size for size in self._sizes if size >= count)

    def _on_stream(self) -> AbstractContextManager[object]:
        if self._stream is None:
            return nullcontext()
        # Wait for pending work on the caller's stream, such as moving latents.
        self._stream.wait_stream(torch.cuda.current_stream(self._device))
        return torch.cuda.stream(self._stream)

    def _record(self, step: Callable[[], None]) -> Callable[[], None]:
        return (self._capture or self._capture_graph)(step)

    def _capture_graph(self, step: Callable[[], None]) -> Callable[[], None]:
        graph = torch.cuda.CUDAGraph()
        assert self._stream is not None
        # Capture one graph at a time. Other threads can keep using the device and are not recorded.
        with capturing, explain_out_of_memory(SEARCH_ADVICE):
            try:
                for _ in range(WARM_UPS):
                    step()
                self._stream.synchronize()
                # Before torch 2.11, the first capture allocates tensors that all later ones update.
                # In inference mode, they would make the learner's capture fail (pytorch#166792).
                with (
                    torch.inference_mode(False),
                    torch.cuda.graph(
                        graph,
                        pool=self._pool,
                        stream=self._stream,
                        capture_error_mode="thread_local",
                    ),
                    torch.inference_mode(),
                ):
                    step()
            except torch.OutOfMemoryError:
                raise
            except RuntimeError as error:
                raise RuntimeError(
                    f"search.cuda_graph=true: a step of this network cannot be captured as a "
                    f"CUDA graph ({error}); set search.cuda_graph=false"
                ) from error
        _logger.info("A step of the network is replayed as a CUDA graph (%s)", self._device)
        return graph.replay


class ChanceGraphEvaluator(GraphEvaluator):
    """`GraphEvaluator` for networks with chance codes, with graphs for both kinds of edge."""

    _modules: CapturableWithChance

    @torch.inference_mode()
    def afterstates(self, slab: Tensor, rows: Rows) -> tuple[FloatArray, FloatArray]:
        """Step from states to afterstates; return their chance logits and values."""
        outputs, _ = self._replay(self._modules.afterstate_step, slab, rows)
        return outputs[: len(rows.action), :-1], outputs[: len(rows.action), -1]

    @torch.inference_mode()
    def states(self, slab: Tensor, rows: Rows) -> Answer:
        """Step from afterstates to states by the codes in `rows.action`."""
        outputs, size = self._replay(self._modules.outcome_step, slab, rows)
        return self._modules.read(outputs, size, len(rows.action))
