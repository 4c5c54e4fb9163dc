"""Trust: the weight of a learned model against model-free action values.

Shapes: `B` batch size.
"""

from typing import NamedTuple

import torch
from torch import Tensor


class StepValues(NamedTuple):
    """The two estimates of what an action is worth. A network passes them as `reward_logits`."""

    reward: Tensor
    """`[B]` predicted by the model."""
    q_value: Tensor
    """`[B]` learned from real steps only."""
    continues: Tensor
    """`[B]` the model's probability that the episode continues."""

    @classmethod
    def unstack(cls, stacked: Tensor) -> "StepValues":
        """Reverses `stack`."""
        return cls(*stacked.float().unbind(1))

    def stack(self) -> Tensor:
        """Returns the fields as `[B, 3]`."""
        return torch.stack(list(self), 1)

    def mix(self, trust: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the rewards and the probabilities of continuing `[B]` of the search's edges.

        Their backup is `(1 - trust) q_value + trust (reward + discount * next value)`. Without
        trust, an edge is a leaf that is worth the model-free Q-value.
        """
        reward = self.q_value + trust * (self.reward - self.q_value)
        return reward, trust * self.continues
