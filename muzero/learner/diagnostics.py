"""Metrics of a learner step, and diagnostics for diverged runs. Shapes: `B` batch size."""

import logging
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

from muzero.envs.actions import PLAIN, ActionSpec
from muzero.learner.inputs import Inputs
from muzero.learner.loss import Loss
from muzero.learner.policy_loss import split_target
from muzero.network.base import MuZeroNetwork
from muzero.network.row_actions import entropy

logger = logging.getLogger(__name__)

MAX_CLAMPED_FRACTION = 0.01
"""Fraction of a batch's targets that may be outside the support without a warning."""


class TrainingDiverged(RuntimeError):
    """Too many consecutive steps had a NaN or infinite loss or gradient. None was applied."""


@dataclass(frozen=True, slots=True)
class LearnerReport:
    """The result of a learner step."""

    metrics: dict[str, float]
    """Metrics by name.

    `loss`, `gradient_norm` and `learning_rate` are present at every step. The losses by term and
    the diagnostics are present every `metrics_interval` steps.
    """
    priorities: npt.NDArray[np.float32]
    """`[B]` new replay priorities: `|value - value target|` at the root, before the update."""
    skipped: bool
    """Whether the loss or gradient was not finite. If so, ignore `priorities`; nothing changed."""


@torch.no_grad()
def loss_metrics(network: MuZeroNetwork, inputs: Inputs, loss: Loss) -> dict[str, Tensor]:
    """Returns scalar metrics on the device: masked means, without importance weights."""
    metrics = {f"{name}_loss": _mean(part.each, part.mask) for name, part in loss.parts.items()}
    metrics |= loss.metrics
    if "turn" in loss.parts:
        metrics |= _turn_metrics(inputs, loss)
    if loss.unrolled.chance is not None:
        metrics |= _chance_metrics(loss)
    for name, first in (("policy", 0), ("value", 0), ("reward", 1)):
        _, each, mask = loss.parts[name]
        per_step = (each * mask).sum(1) / mask.sum(1).clamp(min=1.0)
        metrics |= {f"{name}_loss_step_{first + k}": mean for k, mean in enumerate(per_step)}
    return (
        metrics
        | _policy_metrics(network.spec.actions, inputs, loss)
        | _scalar_metrics(network, inputs, loss)
    )


def _chance_metrics(loss: Loss) -> dict[str, Tensor]:
    unrolled, mask = loss.unrolled.chance, loss.parts["chance"].mask
    assert unrolled is not None
    fraction = (unrolled.code * mask.unsqueeze(-1)).sum((0, 1)) / mask.sum().clamp(min=1.0)
    return {
        "chance_entropy": _mean(entropy(PLAIN, unrolled.chance_logits), mask),
        "code_entropy": -torch.special.xlogy(fraction, fraction).sum(),
    }


def _turn_metrics(inputs: Inputs, loss: Loss) -> dict[str, Tensor]:
    logits = loss.unrolled.turn_logits
    assert logits is not None
    # As in the search, a positive logit means that the same player moves again.
    correct = (logits > 0.0) == (inputs.turn > 0.5)
    return {
        "turn_accuracy": _mean(correct.float(), inputs.turn_mask),
        "turn_repeated_fraction": _mean(inputs.turn, inputs.turn_mask),
    }


def _policy_metrics(actions: ActionSpec, inputs: Inputs, loss: Loss) -> dict[str, Tensor]:
    logits, target, mask = loss.unrolled.policy_logits, inputs.policy, inputs.policy_mask
    weights = split_target(actions, target)[0] if actions.is_row else target
    metrics = {
        "policy_target_entropy": _mean(-torch.special.xlogy(weights, weights).sum(-1), mask),
        "policy_entropy": _mean(entropy(actions, logits), mask),
    }
    if not actions.is_row:
        agreement = (logits[0].argmax(-1) == target[0].argmax(-1)).float()
        metrics["top1_agreement"] = _mean(agreement, mask[0])
    return metrics


def _scalar_metrics(network: MuZeroNetwork, inputs: Inputs, loss: Loss) -> dict[str, Tensor]:
    value_support, reward_support = network.value_support, network.reward_support
    reward = reward_support.decode(loss.unrolled.reward_logits)
    root_value = value_support.decode(loss.unrolled.value_logits[0])
    root_target, root_mask = inputs.value[0], inputs.value_mask[0]
    error = root_target - root_value
    variance = _variance(root_target, root_mask)
    return {
        "value_error": _mean(error.abs(), root_mask),
        "reward_error": _mean((reward - inputs.reward).abs(), inputs.reward_mask),
        "value_mean": _mean(root_value, root_mask),
        "value_target_mean": _mean(root_target, root_mask),
        "value_target_std": variance.sqrt(),
        # Constant targets give 0, because a NaN would spread to the logged mean.
        "explained_variance": torch.where(
            variance > 1e-12, 1.0 - _variance(error, root_mask) / variance.clamp(min=1e-12), 0.0
        ),
        "value_clamped_fraction": _mean(
            value_support.is_clamped(inputs.value).float(), inputs.value_mask
        ),
        "reward_clamped_fraction": _mean(
            reward_support.is_clamped(inputs.reward).float(), inputs.reward_mask
        ),
    }


def _variance(values: Tensor, mask: Tensor) -> Tensor:
    return _mean((values - _mean(values, mask)).square(), mask)


def _mean(values: Tensor, mask: Tensor) -> Tensor:
    return (values * mask).sum() / mask.sum().clamp(min=1.0)


@torch.no_grad()
def pack_results(
    network: MuZeroNetwork, inputs: Inputs, loss: Loss, scalars: Mapping[str, Tensor]
) -> Tensor:
    """Returns the scalars followed by the new priorities `[B]`, for one transfer to the host."""
    value = network.value_support.decode(loss.unrolled.value_logits[0])
    priorities = (value - inputs.value[0]).abs()
    return torch.cat([torch.stack(list(scalars.values())), priorities])


def read_results(names: Sequence[str], numbers: npt.NDArray[np.float32]) -> LearnerReport:
    """Unpacks the result of `pack_results`, whose scalars are called `names`."""
    metrics = dict(zip(names, numbers[: len(names)].tolist(), strict=True))
    is_finite = math.isfinite(metrics["loss"]) and math.isfinite(metrics["gradient_norm"])
    return LearnerReport(metrics, numbers[len(names) :], skipped=not is_finite)


class ClampWarning:
    """Warns, once for each support, when too many targets are outside its range."""

    def __init__(self, network: MuZeroNetwork) -> None:
        self._limits = {
            "value": network.value_support.largest,
            "reward": network.reward_support.largest,
        }

    def check(self, metrics: Mapping[str, float]) -> None:
        """Checks the metrics of a step that computed all of them."""
        for name in list(self._limits):
            fraction = metrics[f"{name}_clamped_fraction"]
            if fraction > MAX_CLAMPED_FRACTION:
                logger.warning(
                    "%.0f%% of a batch's %s targets lie beyond the support, which ends at %.3g "
                    "(in training units), and are clamped to it. Start a run with a smaller "
                    "env.reward_scale or a larger network.%s_support_max",
                    100 * fraction,
                    name,
                    self._limits.pop(name),
                    name,
                )


def divergence_report(network: MuZeroNetwork, inputs: Inputs, metrics: Mapping[str, float]) -> str:
    """Lists the non-finite gradients and weights, and the range of each input."""
    lines = [f"  loss {metrics['loss']:g}, gradient norm {metrics['gradient_norm']:g}"]
    for name, parameter in network.named_parameters():
        if parameter.grad is not None and not bool(parameter.grad.isfinite().all()):
            lines.append(f"  gradient of {name} is not finite")
        if not bool(parameter.detach().isfinite().all()):
            lines.append(f"  weights of {name} are not finite")
    for name in ("observation", "reward", "value", "policy", "weight"):
        tensor: Tensor = getattr(inputs, name)
        low, high = tensor.float().min().item(), tensor.float().max().item()
        lines.append(f"  {name} from {low:g} to {high:g}")
    return "\n".join(lines)
