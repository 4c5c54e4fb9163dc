"""The one-step model of action values, which predicts the change of a latent state.

Shapes: `B` batch size, `L` latent size, `A` size of an encoded action.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.algorithms.action_values.ensemble import EnsembleMLP
from muzero.algorithms.action_values.moments import RunningMoments
from muzero.network.transition import Outcome

LARGEST_FEATURE = 10.0
"""Standardized features are clamped to this, since a rare one has almost no variance."""
END_WEIGHT = 0.3


class Difference(NamedTuple):
    """What a `LatentTransition` predicts."""

    state: Tensor
    """`[B, L]` before the action."""
    outputs: Tensor
    """`[B, L + 2]` the standardized change and reward, then the logit of continuing."""


def change_to(state: Tensor, real: Outcome) -> Tensor:
    """Returns `[B, L + 1]`: the change of `state`, which is 0 at an end, and then the reward."""
    assert real.reward is not None and real.continues is not None
    return torch.cat([(real.state - state) * real.continues[:, None], real.reward[:, None]], 1)


@dataclass(frozen=True, slots=True)
class LatentTransition:
    """A `Transition` over two modules that the network owns, under their names in checkpoints."""

    layers: EnsembleMLP
    changes: RunningMoments
    """Moments of the results of `change_to`."""

    def __call__(self, state: Tensor, player: Tensor | None, action: Tensor) -> Difference:
        """Predicts the results of encoded actions `[B, A]`."""
        return Difference(state, self.layers(torch.cat([state, action], 1)).squeeze(0))

    def outcome(self, prediction: Difference) -> Outcome:
        """Returns the expected next latent states and rewards, and the chances of continuing."""
        change = self.changes.invert(prediction.outputs[:, :-1])
        following = (prediction.state + change[:, :-1]).clamp(-LARGEST_FEATURE, LARGEST_FEATURE)
        return Outcome(following, change[:, -1], prediction.outputs[:, -1].sigmoid())

    def losses(self, prediction: Difference, real: Outcome) -> dict[str, Tensor]:
        """Returns the loss of the reward, and that of the change and the end together."""
        assert real.continues is not None
        target = self.changes(change_to(prediction.state, real))
        change, reward, logit = prediction.outputs.split([real.state.shape[1], 1, 1], 1)
        error = (reward - target[:, -1:]).square().squeeze(1)
        # Contacts and resets of parts of the state give outliers, hence the Huber loss.
        loss = F.huber_loss(change, target[:, :-1], reduction="none").mean(1) * real.continues
        end = F.binary_cross_entropy_with_logits(logit.squeeze(1), real.continues, reduction="none")
        return {"reward": error, "transition": loss.add(end, alpha=END_WEIGHT)}

    def parameters(self) -> Iterator[nn.Parameter]:
        """Yields its weights."""
        return self.layers.parameters()
