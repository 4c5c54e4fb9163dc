"""Metrics of the policy, value, reward and turn predictions of an unroll."""

import logging
import math
from collections import deque
from collections.abc import Mapping

import torch
from torch import Tensor

from muzero.envs.actions import ActionSpec
from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import masked_mean
from muzero.learner.losses.policy import split_target
from muzero.learner.losses.value_metrics import value_metrics
from muzero.learner.objective import Loss
from muzero.network.base import MuZeroNetwork
from muzero.network.row_actions import entropy

logger = logging.getLogger(__name__)

MAX_CLAMPED_FRACTION = 0.01
"""Fraction of a batch's targets that may be outside the support without a warning."""
NUM_CHECKS = 20
"""Checked batches, most of which have to be clamped before a run stops."""
WIDENING = 4
"""Factor by which the advised supports are wider."""


def prediction_metrics(network: MuZeroNetwork, inputs: Inputs, loss: Loss) -> dict[str, Tensor]:
    """Returns scalar metrics on the device: masked means, without importance weights."""
    metrics = _turn_metrics(inputs, loss) if "turn" in loss.parts else {}
    for name, first in (("policy", 0), ("value", 0), ("reward", 1)):
        _, each, mask = loss.parts[name]
        per_step = (each * mask).sum(1) / mask.sum(1).clamp(min=1.0)
        metrics |= {f"{name}_loss_step_{first + k}": mean for k, mean in enumerate(per_step)}
    return (
        metrics
        | _policy_metrics(network.spec.actions, inputs, loss)
        | _scalar_metrics(network, inputs, loss)
    )


def _turn_metrics(inputs: Inputs, loss: Loss) -> dict[str, Tensor]:
    logits = loss.unrolled.turn_logits
    assert logits is not None
    # As in the search, a positive logit means that the same player moves again.
    correct = (logits > 0.0) == (inputs.turn > 0.5)
    return {
        "turn_accuracy": masked_mean(correct.float(), inputs.turn_mask),
        "turn_repeated_fraction": masked_mean(inputs.turn, inputs.turn_mask),
    }


def _policy_metrics(actions: ActionSpec, inputs: Inputs, loss: Loss) -> dict[str, Tensor]:
    logits, target, mask = loss.unrolled.policy_logits, inputs.policy, inputs.policy_mask
    weights = split_target(actions, target)[0] if actions.is_row else target
    metrics = {
        "policy_target_entropy": masked_mean(-torch.special.xlogy(weights, weights).sum(-1), mask),
        "policy_entropy": masked_mean(entropy(actions, logits), mask),
    }
    if not actions.is_row:
        agreement = (logits[0].argmax(-1) == target[0].argmax(-1)).float()
        metrics["top1_agreement"] = masked_mean(agreement, mask[0])
    return metrics


def _scalar_metrics(network: MuZeroNetwork, inputs: Inputs, loss: Loss) -> dict[str, Tensor]:
    value_support, reward_support = network.value_support, network.reward_support
    reward = reward_support.decode(loss.unrolled.reward_logits)
    root_value = value_support.decode(loss.unrolled.value_logits[0])
    return value_metrics(root_value, inputs.value[0], inputs.value_mask[0]) | {
        "reward_error": masked_mean((reward - inputs.reward).abs(), inputs.reward_mask),
        "value_clamped_fraction": masked_mean(
            value_support.is_clamped(inputs.value).float(), inputs.value_mask
        ),
        "reward_clamped_fraction": masked_mean(
            reward_support.is_clamped(inputs.reward).float(), inputs.reward_mask
        ),
    }


class ClampCheck:
    """Warns once for each support that many targets are outside of, and stops if that lasts.

    Args:
        stops: Whether lasting clamping is an error.
    """

    def __init__(self, network: MuZeroNetwork, *, stops: bool) -> None:
        self._supports = {"value": network.value_support, "reward": network.reward_support}
        self._unwarned = set(self._supports)
        self._recent = {name: deque[bool](maxlen=NUM_CHECKS) for name in self._supports if stops}

        # A predicted reward plus a predicted value can exceed every real return, and clamping
        # corrects it.
        spec = network.spec
        if max(map(abs, spec.return_bounds or (math.inf,))) <= network.value_support.largest:
            self._recent.pop("value", None)
            if spec.num_players == 2:
                self._unwarned.remove("value")

    def check(self, metrics: Mapping[str, float]) -> None:
        """Checks the metrics of a step that computed all of them.

        Raises:
            ValueError: Most of the last `NUM_CHECKS` batches had too many clamped targets.
        """
        for name in self._supports:
            fraction = metrics[f"{name}_clamped_fraction"]
            if fraction > MAX_CLAMPED_FRACTION and name in self._unwarned:
                self._unwarned.remove(name)
                logger.warning(
                    "%.0f%% of a batch's %s targets %s", 100 * fraction, name, self._problem(name)
                )
            if (recent := self._recent.get(name)) is None:
                continue

            # A reward is not an estimate, so even a rare one must fit.
            recent.append(fraction > (MAX_CLAMPED_FRACTION if name == "value" else 0.0))
            if len(recent) == NUM_CHECKS and sum(recent) > NUM_CHECKS // 2:
                raise ValueError(
                    f"Most batches have {name} targets that {self._problem(name)}. To continue "
                    "with clamped targets instead, resume with learner.allow_clamping=true"
                )

    def _problem(self, name: str) -> str:
        # Rewards and returns grow together. With as many atoms as before, all weights still fit.
        wider = " ".join(
            f"network.{each}_support_max={WIDENING * support.max:g}"
            for each, support in self._supports.items()
        )
        return (
            f"lie beyond the support, which ends at {self._supports[name].largest:.3g} (in "
            "training units), so the agent cannot tell them apart. Start a new run with "
            f"{wider}; with init_from, it keeps this run's weights"
        )
