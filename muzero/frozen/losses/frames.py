"""The objective of a `FrameModel`, which learns the true afterstates and chance outcomes.

Shapes: `B` batch size, `*O` frame shape.
"""

from torch import Tensor
from torch.nn import functional as F

from muzero.envs.states import AFTERSTATE
from muzero.frozen.networks.frame_model import FrameModel
from muzero.learner.context import NEXT_OBSERVATION, ORIGINAL_IMAGES
from muzero.learner.inputs import Inputs
from muzero.learner.losses.afterstates import afterstate_targets
from muzero.learner.losses.chance import following_observations
from muzero.learner.losses.cross_entropy import Part, cross_entropy, scaled_sum
from muzero.learner.losses.standard import MuZeroObjective
from muzero.network.base import Unrolled


class FrameObjective(MuZeroObjective):
    """Unrolls one move, to the predicted afterstate, and learns both halves of the transition."""

    requires = frozenset({NEXT_OBSERVATION, ORIGINAL_IMAGES})
    network: FrameModel

    def weights(self) -> dict[str, float]:
        """Adds the frames, whose exact labels and own output layers need no balancing."""
        chance = self.config.chance_loss_weight
        return super().weights() | {"afterstate_frame": 1.0, "chance": chance, "next_frame": 1.0}

    def prepare(self, inputs: Inputs) -> Inputs:
        """Returns the targets of the states and their afterstates."""
        return afterstate_targets(super().prepare(inputs), self.network)

    def model_terms(self, unrolled: Unrolled, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the afterstate, chance and next frame losses."""
        network = self.network
        after, following = inputs.info[AFTERSTATE][0], following_observations(inputs)[0]
        code = network.encode(after, following)
        chance_logits = network.chance_head(after.flatten(1))[None, :, :-1].float()
        moved, goes_on = inputs.reward_mask, inputs.observation_mask

        def frame_part(prediction: Tensor, target: Tensor, mask: Tensor) -> Part:
            loss = F.binary_cross_entropy_with_logits if network.spec.is_binary else F.mse_loss
            each = loss(prediction.float(), target, reduction="none").flatten(1).sum(1)
            return Part(*scaled_sum(each[None], scale[1:] * mask), mask)

        return {
            "afterstate_frame": frame_part(unrolled.latents[1], after, moved),
            "chance": Part(*cross_entropy(chance_logits, code[None], scale[1:] * moved), moved),
            "next_frame": frame_part(network.next_frame(after, code), following, goes_on),
        }
