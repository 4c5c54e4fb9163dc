"""Metrics of the accuracy of values, which every algorithm logs."""

import torch
from torch import Tensor

from muzero.learner.losses.cross_entropy import masked_mean

MIN_VARIANCE = 1e-12
"""Targets with a smaller variance count as constant."""


def value_metrics(value: Tensor, target: Tensor, mask: Tensor | None = None) -> dict[str, Tensor]:
    """Returns scalar metrics of the values `[B]` whose mask is 1, by default of all."""
    # In float32, a ratio near 1 would be rounded before it is subtracted.
    value, target = value.double(), target.double()
    if mask is None:
        mask = torch.ones_like(target)

    error = target - value
    variance = _variance(target, mask)
    unexplained = _variance(error, mask) / variance.clamp(min=MIN_VARIANCE)
    metrics = {
        "value_error": masked_mean(error.abs(), mask),
        "value_mean": masked_mean(value, mask),
        "value_target_mean": masked_mean(target, mask),
        "value_target_std": variance.sqrt(),
        # Constant targets give 0, because a NaN would spread to the logged mean.
        "explained_variance": torch.where(variance > MIN_VARIANCE, 1.0 - unexplained, 0.0),
    }
    return {name: metric.float() for name, metric in metrics.items()}


def _variance(values: Tensor, mask: Tensor) -> Tensor:
    return masked_mean((values - masked_mean(values, mask)).square(), mask)
