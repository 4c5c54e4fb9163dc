"""The objective of a `BoardModel`, which learns the true frames, legal moves and ends of games.

Shapes: `B` batch size, `K` unroll steps.
"""

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.frozen.networks.board_model import BoardModel
from muzero.learner.context import NEXT_OBSERVATION
from muzero.learner.inputs import Inputs
from muzero.learner.losses.chance import following_observations
from muzero.learner.losses.cross_entropy import Part, scaled_sum
from muzero.learner.losses.standard import MuZeroObjective
from muzero.network.base import Unrolled

FRAME_SAMPLE_STRIDE = 4
"""One sample in this many trains the transition. A frame has hundreds of labels, a value one."""


class BoardObjective(MuZeroObjective):
    """Adds supervised losses for the rules of the game to MuZero's."""

    requires = frozenset({NEXT_OBSERVATION})
    network: BoardModel

    def weights(self) -> dict[str, float]:
        """Adds the rules, whose exact labels and own output layers need no balancing."""
        return super().weights() | {"next_frame": 1.0, "frame_legal": 1.0, "frame_end": 1.0}

    def model_terms(self, unrolled: Unrolled, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the frame, legal move and end losses."""
        assert inputs.legal is not None
        network, latents, is_known = self.network, unrolled.latents, inputs.reward_mask
        legal = _cross_entropy(network.legal_logits(latents[0]), inputs.legal).sum(1)[None]
        _, end_logit, _ = network.outcome(latents[:-1].flatten(0, 1), latents[1:].flatten(0, 1))
        end = _cross_entropy(end_logit.view_as(is_known), 1.0 - inputs.observation_mask)
        return {
            "next_frame": _frame_part(network, inputs, scale[1]),
            "frame_legal": Part(*scaled_sum(legal, scale[:1]), torch.ones_like(legal)),
            "frame_end": Part(*scaled_sum(end, scale[1:] * is_known), is_known),
        }

    def undecayed_parameters(self) -> list[nn.Parameter]:
        """Returns the transition's: its labels have no noise, so decay would only add a bias."""
        return list(self.network.transition.parameters())


def _frame_part(network: BoardModel, inputs: Inputs, scale: Tensor) -> Part:
    """Trains both stages of the transition on the first move, and reports the second's loss."""
    used = slice(None, None, FRAME_SAMPLE_STRIDE)
    frame, target = inputs.observation[used].float(), following_observations(inputs)[0, used]
    first, second = (
        _cross_entropy(logits, target).flatten(1).sum(1)
        for logits in network.transition(frame, inputs.action[0, used])
    )
    mask = inputs.observation_mask[0, used]
    # A sum over the squares would dominate the gradient norm, by which all gradients are clipped.
    total = (scale[used] * mask * (first + second)).sum() / frame[0, 0].numel()
    each, is_used = scale.new_zeros(2, 1, len(scale))
    each[0, used], is_used[0, used] = second.detach(), mask
    return Part(total, each, is_used)


def _cross_entropy(logits: Tensor, target: Tensor) -> Tensor:
    return F.binary_cross_entropy_with_logits(logits.float(), target, reduction="none")
