"""The target network, which provides bootstrap values from delayed weights.

Shapes: `B` batch size, `K` unroll steps.
"""

from copy import deepcopy

import numpy as np
import torch
from torch import Tensor

from muzero.learner.averaging import WeightAverage
from muzero.learner.inputs import to_tensor
from muzero.network.base import MuZeroNetwork
from muzero.replay.batch import Batch


class TargetNetwork:
    """A copy of the network in eval mode, updated every `interval` steps.

    Args:
        average: If given, it is copied instead of the latest weights. Searches need this, because
            the weights and BatchNorm statistics of a single step are too noisy.
    """

    def __init__(self, network: MuZeroNetwork, interval: int, average: WeightAverage | None = None):
        self.network = deepcopy(network).eval().requires_grad_(False)
        self._interval, self._source, self._average = interval, network, average

    def version(self, num_steps_done: int) -> int:
        """Returns the learner step of the copied weights, after `num_steps_done` steps."""
        return num_steps_done // self._interval * self._interval

    def follow(self, num_steps_done: int) -> None:
        """Copies the weights if an update is due after `num_steps_done` steps."""
        if num_steps_done % self._interval == 0:
            average = self._average
            self.network.load_state_dict(
                self._source.state_dict() if average is None else average.state
            )

    @torch.no_grad()
    def complete(self, batch: Batch, device: torch.device, *, bfloat16: bool) -> Tensor:
        """Returns `[K+1, B]` targets: `value + bootstrap_discount * V(bootstrap_observation)`."""
        assert batch.bootstrap_observation is not None and batch.bootstrap_discount is not None
        value = to_tensor(batch.value.swapaxes(0, 1), device)
        discount = batch.bootstrap_discount.swapaxes(0, 1)
        step, sample = np.nonzero(discount)
        if len(step) == 0:
            return value
        observation = to_tensor(batch.bootstrap_observation[sample, step], device)
        with torch.autocast(device.type, torch.bfloat16, enabled=bfloat16):
            logits = self.network.initial_inference(observation).value_logits
        bootstrap = self.network.value_support.decode(logits)
        index = to_tensor(np.stack((step, sample)), device)
        value[index[0], index[1]] += to_tensor(discount[step, sample], device) * bootstrap
        return value
