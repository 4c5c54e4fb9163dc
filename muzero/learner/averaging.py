"""Exponential moving average (EMA) of the weights, which actors use instead of the latest ones.

Actors normalize with BatchNorm's running statistics. When a layer's inputs are all positive, as
after a ReLU, one step at a high learning rate can move its mean by more than its standard
deviation. PyTorch's running statistics lag about ten steps, so they then no longer match the
weights: a network that explained 60% of the value variance in training explained none when acting.
The EMA therefore averages each step's batch statistics at the same rate as the weights.
"""

from collections.abc import Mapping
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm

from muzero.network.step_norm import StepNorm1d, StepNorm2d, shares_statistics


class WeightAverage:
    """Computes `average = d * average + (1 - d) * weights`, including BatchNorm statistics.

    At update `t`, `d = min(decay, (1 + t) / (10 + t))`, so that the initial weights are soon
    forgotten. The network's own BatchNorm layers are changed to keep only the latest step's
    statistics.
    """

    def __init__(self, network: nn.Module, decay: float):
        self.decay = decay
        self.state = {name: value.detach().clone() for name, value in network.state_dict().items()}
        source = network.state_dict(keep_vars=True)
        self._pairs = [
            (average, source[name])
            for name, average in self.state.items()
            if average.is_floating_point()
        ]
        self._counters = [
            (average, source[name])
            for name, average in self.state.items()
            if not average.is_floating_point()
        ]
        norms = [module for module in network.modules() if isinstance(module, _BatchNorm)]
        for norm in norms:
            norm.momentum = None  # a cumulative average since the counter was reset
        self._calls = [n.num_batches_tracked for n in norms if n.num_batches_tracked is not None]
        # For that average, PyTorch's BatchNorm reads its counter, which would wait for a GPU.
        # A `StepNorm` avoids that only while it shares its statistics.
        self._counted_on_host = [
            norm
            for norm in norms
            if not (shares_statistics(network) and isinstance(norm, StepNorm1d | StepNorm2d))
            and norm.num_batches_tracked is not None
            and not norm.num_batches_tracked.is_cpu
        ]
        for norm in self._counted_on_host:
            vars(norm)["calls_in_step"] = 0
            norm.register_forward_pre_hook(_count_call)

    def begin_step(self) -> None:
        """Makes the network's BatchNorm layers discard the previous step's statistics."""
        for calls in self._calls:
            calls.zero_()
        for norm in self._counted_on_host:
            vars(norm)["calls_in_step"] = 0

    def rate(self, num_updates: int) -> float:
        """Returns `1 - d`, given the number of optimizer updates so far."""
        return 1.0 - min(self.decay, (1.0 + num_updates) / (10.0 + num_updates))

    def update(self, num_updates: int) -> None:
        """Updates the average, given the number of optimizer updates so far."""
        self.move(self.rate(num_updates))

    @torch.no_grad()
    def move(self, rate: float | Tensor) -> None:
        """Moves the average toward the weights by the fraction `rate`."""
        if isinstance(rate, Tensor):
            for average, value in self._pairs:
                average.lerp_(value, rate)
        else:
            averages = [average for average, _ in self._pairs]
            torch._foreach_lerp_(averages, [value for _, value in self._pairs], rate)
        for average, value in self._counters:
            average.copy_(value)

    def restore(self, state: Mapping[str, Tensor]) -> None:
        """Sets the average to `state`."""
        for name, value in self.state.items():
            value.copy_(state[name])


def _count_call(norm: Any, _: object) -> None:
    """Sets the momentum that gives the mean over this step's calls."""
    if norm.training:
        norm.calls_in_step += 1
        norm.momentum = 1.0 / norm.calls_in_step
