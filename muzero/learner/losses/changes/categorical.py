"""The objective of a `CategoricalNetwork`: MuZero's, the legal moves and the game's end.

Shapes: `B` batch size, `K` unroll steps, `A` actions.
"""

from typing import Any, NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.learner.context import NEXT_OBSERVATION
from muzero.learner.inputs import Inputs
from muzero.learner.losses.changes.objective import ChangesObjective
from muzero.learner.losses.cross_entropy import Part, scaled_sum
from muzero.learner.losses.standard import MuZeroObjective
from muzero.network.base import ILLEGAL_PENALTY, LEAST_LEGAL_LOGIT, Unrolled
from muzero.network.changes.categorical import CategoricalNetwork, Change


class BoardUnrolled(NamedTuple):
    """The fields of `Unrolled`, followed by the predictions of the rules."""

    latents: Tensor
    policy_logits: Tensor
    value_logits: Tensor
    reward_logits: Tensor
    turn_logits: Tensor | None
    chance: None
    legal_logits: Tensor
    """`[B, A]` at the root."""
    end_logits: Tensor
    """`[K, B]`."""
    change: Change
    """The transition's prediction of the first move."""
    features: Tensor | None = None
    """`[K+1, B, N, C]` of the squares of a board."""


class CategoricalObjective(ChangesObjective, MuZeroObjective):
    """Adds supervised losses for the rules of the game to MuZero's."""

    requires = frozenset({NEXT_OBSERVATION})
    network: CategoricalNetwork

    def weights(self) -> dict[str, float]:
        """Adds the rules. The frame's weight is small, since gradients are clipped jointly."""
        legal = self.config.legal_loss_weight / self.network.spec.num_actions
        return super().weights() | {"next_frame": 0.1, "frame_legal": legal, "frame_end": 0.5}

    def targets(self, inputs: Inputs) -> Inputs:
        """Masks the moves after the end of a game, whose results the network knows to be 0."""
        is_real = F.pad(inputs.observation_mask[:-1], (0, 0, 1, 0), value=1.0)
        return inputs._replace(
            reward_mask=inputs.reward_mask * is_real,
            value_mask=inputs.value_mask * F.pad(is_real, (0, 0, 1, 0), value=1.0),
        )

    def unroll(self, inputs: Inputs) -> Unrolled:
        """Unrolls with the true turns, and restricts the policies to the legal moves.

        Only the root's are stored, so later steps use the predicted ones and those of the target.
        """
        assert inputs.legal is not None
        stays = torch.where(inputs.turn_mask > 0.0, inputs.turn, -1.0)
        unrolled, reading, prediction = self.network.unroll_rules(
            inputs.observation, inputs.action, stays
        )
        later = excluded_moves(reading.legal[1:], inputs.policy[1:])
        is_illegal = torch.cat(((inputs.legal == 0)[None] & (inputs.policy[:1] == 0.0), later))
        unrolled = unrolled._replace(policy_logits=reading.policy - ILLEGAL_PENALTY * is_illegal)
        rules = reading.legal[0], reading.end[1:], prediction, reading.features
        return BoardUnrolled(*unrolled, *rules)  # type: ignore[arg-type,return-value]

    def terms(self, unrolled: Any, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Adds the losses of the legal moves and of the end."""
        parts = super().terms(unrolled, inputs, scale)
        assert isinstance(unrolled, BoardUnrolled) and inputs.legal is not None
        legal = _cross_entropy(unrolled.legal_logits, inputs.legal.float()).sum(1)[None]
        end = _cross_entropy(unrolled.end_logits, 1.0 - inputs.observation_mask)
        return parts | {
            "frame_legal": Part(*scaled_sum(legal, scale[:1]), torch.ones_like(legal)),
            "frame_end": Part(*scaled_sum(end, scale[1:] * inputs.reward_mask), inputs.reward_mask),
        }

    def step_weights(self, inputs: Inputs, scale: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the weights `[1, B]` of the transition's losses, and those in its metrics."""
        continues = inputs.observation_mask[:1]
        return scale[:1] * continues, continues

    def undecayed_parameters(self) -> list[nn.Parameter]:
        """Returns the transition's: its labels have no noise, so decay would only add a bias.

        `learner.decay_transition` leaves out its linear layers, which Muon trains faster than Adam.
        """
        transition = self.network.transition
        assert isinstance(transition, nn.Module)
        layers = transition.modules() if self.config.decay_transition else ()
        matrices = {layer.weight for layer in layers if isinstance(layer, nn.Linear | nn.Conv2d)}
        return [each for each in transition.parameters() if each not in matrices]


def excluded_moves(legal_logits: Tensor, target: Tensor) -> Tensor:
    """Returns the moves `[..., A]` that a policy leaves out where the legal ones are not stored.

    If the target is one recorded move that seems illegal, all others are left out, so that there is
    no gradient. Such moves would otherwise compete only where they are right, and become favorites.
    """
    seems_illegal = legal_logits < LEAST_LEGAL_LOGIT
    is_missed = (seems_illegal & (target == 1.0)).any(-1, keepdim=True)
    return (seems_illegal | is_missed) & (target == 0.0)


def _cross_entropy(logits: Tensor, target: Tensor) -> Tensor:
    return F.binary_cross_entropy_with_logits(logits, target, reduction="none")
