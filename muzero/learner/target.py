"""The target network, which provides bootstrap values from delayed weights.

Shapes: `B` batch size, `K` unroll steps.
"""

from collections.abc import Callable, Mapping
from copy import deepcopy
from typing import Any

import numpy as np
import torch
from torch import Tensor

from muzero.accel.graphed import Graphed
from muzero.learner.averaging import WeightAverage
from muzero.learner.device.transfer import to_host
from muzero.network.base import MuZeroNetwork
from muzero.replay.batch import Batch
from muzero.replay.frames import FrameStacks


class TargetNetwork:
    """A copy of the network in eval mode, updated every `interval` steps.

    Args:
        average: If given, it is copied instead of the latest weights. Searches need this, because
            the weights and BatchNorm statistics of a single step are too noisy.
        bfloat16: Whether bootstrap values are computed in bfloat16.
    """

    def __init__(
        self,
        network: MuZeroNetwork,
        interval: int,
        average: WeightAverage | None = None,
        *,
        bfloat16: bool = False,
    ) -> None:
        self.network = deepcopy(network).eval().requires_grad_(False)
        self._interval, self._source, self._average = interval, network, average
        self._bfloat16, self._tensors = bfloat16, list(self.network.state_dict().values())
        self._evaluate: Callable[[Tensor], Tensor] = self._values
        self.chunk_size: int | None = None
        """Number of observations that are evaluated at once; None for all."""

    def use_graph(self, chunk_size: int) -> None:
        """Evaluates observations with a CUDA graph, in chunks because their number varies."""
        self._evaluate = Graphed(self._values, self.network.device, "the target network")
        self.chunk_size = chunk_size

    def version(self, num_steps_done: int) -> int:
        """Returns the learner step of the copied weights, after `num_steps_done` steps."""
        return num_steps_done // self._interval * self._interval

    def weights(self) -> dict[str, Tensor]:
        """Returns a CPU copy of the state dict."""
        return to_host(self.network.state_dict())

    def follow(self, num_steps_done: int) -> None:
        """Copies the weights if an update is due after `num_steps_done` steps."""
        if num_steps_done % self._interval == 0:
            if self._average is None:
                self.network.load_state_dict(self._source.state_dict())
            else:  # a short average is copied so often that `load_state_dict` would show
                torch._foreach_copy_(self._tensors, list(self._average.state.values()))

    @torch.no_grad()
    def add_bootstrap_values(self, tensors: Mapping[str, Tensor]) -> None:
        """Adds `discount * V(observation)` to `tensors["value"]`, given any `bootstrap_arrays`."""
        if "bootstrap_observation" not in tensors:
            return
        observation, discount = tensors["bootstrap_observation"], tensors["bootstrap_discount"]
        size, values = self.chunk_size or len(observation), torch.empty_like(discount)
        for chunk, out in zip(observation.split(size), values.split(size), strict=True):
            out.copy_(self._evaluate(chunk))
        tensors["value"].view(-1).index_add_(0, tensors["bootstrap_index"], discount * values)

    def _values(self, observation: Tensor) -> Tensor:
        device = observation.device.type
        with torch.autocast(device, torch.bfloat16, enabled=self._bfloat16, cache_enabled=False):
            logits = self.network.initial_inference(observation).value_logits
        return self.network.value_support.decode(logits)


def bootstrap_arrays(
    batch: Batch, chunk_size: int | None, num_unrolled: int | None = None
) -> dict[str, Any]:
    """Returns the bootstrap observations in use, their discounts and their indices in `[K+1, B]`.

    They are padded to a multiple of `chunk_size` with a discount of 0. If no target bootstraps, the
    result is empty.

    Args:
        num_unrolled: Only this many leading samples need values after the root; None means all.
    """
    assert batch.bootstrap_observation is not None and batch.bootstrap_discount is not None
    discounts = batch.bootstrap_discount.swapaxes(0, 1).copy()
    if num_unrolled is not None:
        discounts[1:, num_unrolled:] = 0.0
    discounts = discounts.ravel()
    index = np.flatnonzero(discounts)
    if len(index) == 0:
        return {}
    padding = (0, -len(index) % (chunk_size or 1))
    discount, index = np.pad(discounts[index], padding), np.pad(index, padding, "edge")
    step, sample = np.divmod(index, len(batch.slot))
    observations: Any = batch.bootstrap_observation
    is_lazy = isinstance(observations, FrameStacks)
    used = observations.select((sample, step)) if is_lazy else observations[sample, step]
    return {"bootstrap_observation": used, "bootstrap_discount": discount, "bootstrap_index": index}
