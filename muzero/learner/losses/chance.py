"""The objective of Stochastic MuZero (Antonoglou et al., ICLR 2022, section 4).

With afterstate value Q, chance distribution sigma, code c and encoder output e, step k adds:

    l_v(z_{t+k}, Q^k) + CE(c_{t+k+1}, sigma^k) + beta * ||c_{t+k+1} - e_{t+k+1}||^2

Shapes: `B` batch size, `K` unroll steps, `*O` observation shape.
"""

import torch
from torch import Tensor

from muzero.envs.actions import PLAIN
from muzero.learner.context import NEXT_OBSERVATION, ORIGINAL_IMAGES
from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import Part, cross_entropy, masked_mean
from muzero.learner.losses.standard import MuZeroObjective
from muzero.learner.objective import Loss
from muzero.network.base import Unrolled
from muzero.network.chance import StochasticNetwork
from muzero.network.row_actions import entropy


def following_observations(inputs: Inputs) -> Tensor:
    """Returns the floating-point observations `[K, B, *O]` of steps 1 to K, zero after an end.

    Raises:
        ValueError: If the batch has no next observations.
    """
    if inputs.next_observation is None:
        raise ValueError(
            "the network has chance codes or predicts frames, so it needs the observations of the "
            "unrolled steps: build the replay buffer with with_next_observation=True"
        )
    mask = inputs.observation_mask
    following = inputs.next_observation.to(mask.dtype).unflatten(0, mask.shape)
    return following * mask.reshape(*mask.shape, *[1] * (following.dim() - 2))


def edge_mask(inputs: Inputs) -> Tensor:
    """Returns a `[K, B]` mask of the real transitions, before any termination or truncation."""
    is_position = torch.cat(
        (torch.ones_like(inputs.observation_mask[:1]), inputs.observation_mask[:-1])
    )
    return is_position * inputs.reward_mask


class ChanceObjective(MuZeroObjective):
    """Unrolls along the chance codes of the observed transitions, and learns those codes."""

    requires = frozenset({NEXT_OBSERVATION, ORIGINAL_IMAGES})
    network: StochasticNetwork

    def weights(self) -> dict[str, float]:
        """Adds the configured weights of the three chance terms."""
        return super().weights() | {
            "afterstate_value": self.config.afterstate_value_loss_weight,
            "chance": self.config.chance_loss_weight,
            "commitment": self.config.commitment_loss_weight,
        }

    def unroll(self, inputs: Inputs) -> Unrolled:
        """Unrolls the dynamics along the actions and the encoded outcomes."""
        following = following_observations(inputs)
        return self.network.unroll_codes(inputs.observation, inputs.action, following)

    def model_terms(self, unrolled: Unrolled, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the afterstate value, chance and commitment losses.

        An afterstate's value is a Q-value. Its target is the value target of the state before the
        action, where the same player was to move. sigma is trained on the observed code without
        sending a gradient to it, and the commitment loss moves the embedding, not the code. Like
        value and reward, Q and sigma are also trained past the end of a game, because searches
        continue there.
        """
        assert unrolled.chance is not None
        chance_logits, value_logits, embedding, code = unrolled.chance
        mask, value_mask = edge_mask(inputs), inputs.value_mask[:-1]
        known = scale[1:] * inputs.reward_mask
        value = self.value_loss(inputs)(
            value_logits, inputs.value[:-1], known * value_mask, self.network.value_support
        )
        commitment = (code - embedding).square().sum(-1)
        return {
            "afterstate_value": Part(*value, mask * value_mask),
            "chance": Part(*cross_entropy(chance_logits, code, known), mask),
            "commitment": Part((scale[1:] * mask * commitment).sum(), commitment.detach(), mask),
        }

    def metrics(self, loss: Loss, inputs: Inputs) -> dict[str, Tensor]:
        """Adds the entropies of sigma and of the codes in the batch."""
        chance, mask = loss.unrolled.chance, loss.parts["chance"].mask
        fraction = (chance.code * mask.unsqueeze(-1)).sum((0, 1)) / mask.sum().clamp(min=1.0)
        return super().metrics(loss, inputs) | {
            "chance_entropy": masked_mean(entropy(PLAIN, chance.chance_logits), mask),
            "code_entropy": -torch.special.xlogy(fraction, fraction).sum(),
        }
