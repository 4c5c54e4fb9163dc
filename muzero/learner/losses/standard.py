"""MuZero's objective (equation 1), with the turn loss. The other families extend it.

Shapes: `B` batch size, `K` unroll steps.
"""

from collections.abc import Mapping
from functools import partial

from torch import Tensor
from torch.nn import functional as F

from muzero.learner.auxiliary import AuxiliaryLoss
from muzero.learner.context import Context
from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import Part, ScalarLoss, two_hot_cross_entropy
from muzero.learner.losses.policy import policy_loss
from muzero.learner.losses.prediction_metrics import ClampCheck, prediction_metrics
from muzero.learner.losses.squared_error import squared_error, target_variance
from muzero.learner.objective import Loss, Objective
from muzero.network.base import Unrolled


class MuZeroObjective(Objective[Unrolled]):
    """Trains the policy, value, reward and turn heads along an unroll of latent states."""

    def __init__(self, context: Context, auxiliary: Mapping[str, AuxiliaryLoss]) -> None:
        super().__init__(context, auxiliary)
        self._clamp_check = ClampCheck(self.network, stops=not self.config.allow_clamping)

    def weights(self) -> dict[str, float]:
        """Returns the configured weights of the four heads."""
        return {
            "policy": self.config.policy_loss_weight,
            "value": self.config.value_loss_weight,
            "reward": self.config.reward_loss_weight,
            "turn": self.config.turn_loss_weight,
        }

    def prepare(self, inputs: Inputs) -> Inputs:
        """Converts the rewards into the targets of the reward head, such as value prefixes."""
        return inputs._replace(reward=self.network.reward_targets(inputs.reward))

    def unroll(self, inputs: Inputs) -> Unrolled:
        """Unrolls the dynamics along the actions that were played."""
        return self.network.unroll(inputs.observation, inputs.action)

    def terms(self, unrolled: Unrolled, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the policy, value and reward losses, and that of any turn head."""
        network, edge_scale = self.network, scale[1:]
        policy = policy_loss(
            network, unrolled.policy_logits, inputs.policy, scale * inputs.policy_mask
        )
        value = self.value_loss(inputs)(
            unrolled.value_logits, inputs.value, scale * inputs.value_mask, network.value_support
        )
        reward = two_hot_cross_entropy(
            unrolled.reward_logits,
            inputs.reward,
            edge_scale * inputs.reward_mask,
            network.reward_support,
        )
        parts = {
            "policy": Part(*policy, inputs.policy_mask),
            "value": Part(*value, inputs.value_mask),
            "reward": Part(*reward, inputs.reward_mask),
        }
        if unrolled.turn_logits is not None:
            turn = F.binary_cross_entropy_with_logits(
                unrolled.turn_logits, inputs.turn, reduction="none"
            )
            mask = inputs.turn_mask
            parts["turn"] = Part((edge_scale * mask * turn).sum(), turn.detach(), mask)
        return parts

    def value_loss(self, inputs: Inputs) -> ScalarLoss:
        """Returns the loss that `learner.value_loss` selects, for the targets of `inputs`."""
        if self.config.value_loss == "cross_entropy":
            return two_hot_cross_entropy
        variance = target_variance(inputs.value, inputs.value_mask, self.network.value_support)
        return partial(squared_error, variance=variance)

    def priorities(self, loss: Loss, inputs: Inputs) -> Tensor:
        """Returns `|value - value target|` at the roots."""
        value = self.network.value_support.decode(loss.unrolled.value_logits[0])
        return (value - inputs.value[0]).abs()

    def metrics(self, loss: Loss, inputs: Inputs) -> dict[str, Tensor]:
        """Adds the losses by step, and the errors and entropies of the predictions."""
        return super().metrics(loss, inputs) | prediction_metrics(self.network, inputs, loss)

    def warn(self, metrics: Mapping[str, float]) -> None:
        """Warns if many targets are outside the supports, and raises ValueError if that lasts."""
        self._clamp_check.check(metrics)
