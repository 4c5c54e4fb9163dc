"""Runs a function of tensors as a CUDA graph, which replays all of its kernels in one launch."""

import logging
import threading
from collections import defaultdict
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor
from torch.utils._pytree import tree_flatten, tree_unflatten

logger = logging.getLogger(__name__)

WARM_UPS = 3
"""Eager calls before a capture, in which libraries pick algorithms and allocate workspaces."""

capturing = threading.Lock()
"""Held during a capture. Other threads can keep using the device and are not recorded."""


class Graphed:
    """Calls `function` eagerly `WARM_UPS` times, then captures it and replays the graph.

    Each call takes effect exactly once, so the function may update weights. A replay runs no Python
    code: whatever varies must be a tensor argument, and other tensors must keep their addresses.
    Calls with other shapes than the captured ones run eagerly. If the capture fails, the reason is
    logged and all calls run eagerly.

    Args:
        function: Takes tensors, also nested in tuples and dicts, and returns a tensor.
        name: What the log calls the function.
    """

    def __init__(self, function: Callable[..., Tensor], device: torch.device, name: str) -> None:
        self._function, self._device, self._name = function, device, name
        self._stream = torch.cuda.Stream(device)
        self._graph: torch.cuda.CUDAGraph | None = None
        self._has_failed = False
        self._num_warm_ups = 0
        self._signature: object = None
        self._inputs: list[Any] = []
        self._output: Tensor

    def __call__(self, *arguments: Any) -> Tensor:
        """Returns the function's result, which the next call may overwrite."""
        leaves, structure = tree_flatten(arguments)
        signature = structure, [(x.shape, x.dtype) if isinstance(x, Tensor) else x for x in leaves]
        if self._graph is None and not self._has_failed:
            if signature != self._signature:
                self._signature, self._num_warm_ups = signature, 0
            if self._num_warm_ups < WARM_UPS:
                return self._warm_up(arguments)
            self._inputs = [x.clone() if isinstance(x, Tensor) else x for x in leaves]
            self._capture(tree_unflatten(self._inputs, structure))
        if self._graph is None or signature != self._signature:
            return self._function(*arguments)
        # One multi-tensor copy needs a single dtype.
        by_dtype = defaultdict(list)
        for static, given in zip(self._inputs, leaves, strict=True):
            if isinstance(static, Tensor):
                by_dtype[static.dtype].append((static, given))
        for pairs in by_dtype.values():
            torch._foreach_copy_([static for static, _ in pairs], [given for _, given in pairs])
        self._graph.replay()
        return self._output

    def _warm_up(self, arguments: tuple[Any, ...]) -> Tensor:
        """Runs the function on the stream that will capture it, as PyTorch requires."""
        self._num_warm_ups += 1
        current = torch.cuda.current_stream(self._device)
        self._stream.wait_stream(current)
        with torch.cuda.stream(self._stream):
            output = self._function(*arguments)
        current.wait_stream(self._stream)
        return output

    def _capture(self, arguments: tuple[Any, ...]) -> None:
        graph = torch.cuda.CUDAGraph()
        try:
            # The outer context restores the current stream, which a failed capture does not.
            with (
                capturing,
                torch.cuda.stream(self._stream),
                torch.cuda.graph(graph, stream=self._stream, capture_error_mode="thread_local"),
            ):
                self._output = self._function(*arguments)
        except RuntimeError as error:
            self._has_failed, self._inputs = True, []
            # Ending a broken capture raises a second, less informative error.
            reason = str(error.__context__ or error).partition("\n")[0]
            logger.warning(
                "%s cannot be captured as a CUDA graph and runs eagerly: %s. The GPU memory of a "
                "failed capture may stay reserved; to free it, stop the run and "
                "resume it with learner.cuda_graph=false",
                self._name,
                reason,
            )
        else:
            self._graph = graph
            logger.info("%s runs as a CUDA graph", self._name)
