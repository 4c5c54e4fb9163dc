"""A single-player network whose transition works on learned states.

No model can predict an object that has yet to appear. A learned state need only hold what decides
the values, so its transition can average over such events.

Shapes: `B` batch size, `D` size of a state, `*O` observation shape.
"""

from typing import NamedTuple

from torch import Tensor, nn
from torch.nn import functional as F

from muzero.network.base import NetworkSpec
from muzero.network.changes.sampling import COPY_LOGIT
from muzero.network.changes.scalar import Prediction, ScalarNetwork
from muzero.network.layers import zero_init
from muzero.network.support import Support
from muzero.network.transition import Outcome


class LatentStep(NamedTuple):
    """What a `LatentTransition` predicts."""

    state: Tensor
    """`[B, D]` after the action."""
    reward: Tensor
    """`[B]`."""
    continues: Tensor
    """`[B]` logits that the episode continues."""


class LatentTransition(nn.Module):
    """A residual MLP on layer-normalized states, whose hidden units the action shifts.

    Args:
        reward_unit: The reward that an output of 1 stands for.
        reward_weight: Factor of the reward loss.
        end_weight: Factor of the loss for the end of an episode.
    """

    def __init__(
        self,
        size: int,
        num_actions: int,
        *,
        reward_unit: float,
        reward_weight: float,
        end_weight: float,
    ) -> None:
        super().__init__()
        self._reward_unit = reward_unit
        self._reward_weight = reward_weight
        self._end_weight = end_weight
        self.hidden = nn.Linear(size, 2 * size)
        self.action = nn.Embedding(num_actions, 2 * size)
        self.change = nn.Linear(2 * size, size)
        self.events = zero_init(nn.Linear(2 * size, 2))
        self.action.weight.data *= 0.05
        self.change.weight.data *= 0.1

    def adam_layers(self) -> list[nn.Module]:
        """Returns the output layer and the embedding, which Muon leaves to Adam."""
        return [self.action, self.events]

    def forward(self, state: Tensor, player: Tensor | None, action: Tensor) -> LatentStep:
        """Predicts the results of the actions `[B]` in the states `[B, D]`."""
        hidden = (self.hidden(state) + self.action.weight.index_select(0, action)).relu_()
        following = F.layer_norm(state + self.change(hidden), state.shape[1:])
        reward, continues = self.events(hidden).float().unbind(1)
        return LatentStep(following, self._reward_unit * reward, continues + COPY_LOGIT)

    def outcome(self, prediction: LatentStep, chance: Tensor | None = None) -> Outcome:
        """Returns the expected outcome."""
        return Outcome(prediction.state, prediction.reward, prediction.continues.sigmoid())

    def losses(self, prediction: LatentStep, real: Outcome) -> dict[str, Tensor]:
        """Returns the losses of the next state, the reward and the end."""
        assert real.reward is not None and real.continues is not None
        # Relative to the variance, or making all states alike would lower the loss.
        variance = real.state.var(0, correction=0).mean().clamp(min=1e-2)
        error = F.mse_loss(prediction.state, real.state, reduction="none").mean(1) / variance
        reward = F.smooth_l1_loss(prediction.reward, real.reward, reduction="none")
        end = F.binary_cross_entropy_with_logits(
            prediction.continues, real.continues, reduction="none"
        )
        return {
            "next_frame": error * real.continues,
            "reward": self._reward_weight * reward,
            "frame_end": self._end_weight * end,
        }


class LearnedStateNetwork(ScalarNetwork):
    """MuZero's three functions, with the Q-values and the trust of a `ScalarNetwork`.

    Args:
        representation: Maps frames to layer-normalized states `[B, D]`.
        num_unroll_steps: Steps for which training unrolls the transition.
    """

    allows_bfloat16 = True
    """Learned states are approximate in any precision."""
    transition: LatentTransition

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        reward_support: Support,
        state_size: int,
        representation: nn.Module,
        prediction: Prediction,
        transition: LatentTransition,
        num_unroll_steps: int,
    ) -> None:
        super().__init__(
            spec,
            reward_support=reward_support,
            state_size=state_size,
            prediction=prediction,
            transition=transition,
        )
        self.representation = representation
        self.num_unroll_steps = num_unroll_steps

    def to_state(self, observation: Tensor) -> Tensor:
        """Encodes observations `[B, *O]`."""
        state: Tensor = self.representation(observation.float())
        return state.float()
