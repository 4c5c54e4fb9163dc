"""An `ActionValueNetwork` from its features on, on arrays that share the network's memory.

Shapes: `B` batch size, `L` latent size, `A` size of an encoded action.
"""

from typing import Any, TypeGuard

import numpy as np
from torch import nn

from mcts.base import BoolArray
from muzero.accel.standard_layers import is_unmodified
from muzero.accel.training.kernels import Array
from muzero.algorithms.action_values.critics import ContinuousCritic, DiscreteCritic
from muzero.algorithms.action_values.ensemble import EnsembleMLP
from muzero.algorithms.action_values.kernels.critics import (
    FusedContinuousCritic,
    FusedDiscreteCritic,
    mean,
    sigmoid,
)
from muzero.algorithms.action_values.kernels.ensemble import FusedEnsemble
from muzero.algorithms.action_values.moments import RunningMoments
from muzero.algorithms.action_values.network import TRUST_EXPONENT, ActionValueNetwork
from muzero.algorithms.action_values.transition import LARGEST_FEATURE

_LAYERS = ContinuousCritic, DiscreteCritic, EnsembleMLP, RunningMoments
_CALLED = "encoder", "embedding", "auxiliary_losses"
"""Submodules that no kernel replaces."""


def has_fused_form(network: nn.Module) -> TypeGuard[ActionValueNetwork]:
    """Returns whether `FusedActionValues` computes what calling the network's layers does."""
    parts = (x for name, x in network.named_children() if name not in _CALLED)
    return type(network) is ActionValueNetwork and all(
        type(layer) in _LAYERS and is_unmodified(layer) for x in parts for layer in x.modules()
    )


class FusedMoments:
    """A `RunningMoments`, with the same methods."""

    def __init__(self, moments: RunningMoments) -> None:
        self.mean: Array = moments.mean.numpy()
        self._variance: Array = moments.variance.numpy()
        self._extent = None if moments.extent is None else moments.extent.numpy()
        self._min_std = moments.min_std

    def std(self) -> Array:
        """Returns the standard deviations."""
        unit: Any = 1.0 if self._extent is None else self._extent + (self._extent == 0.0)
        std: Array = np.sqrt(self._variance) + self._min_std * unit
        return std

    def update(self, x: Array, rate: float) -> None:
        """Moves the moments toward those of a batch `[B, size]`, by the fraction `rate`."""
        lerp(self.mean, mean(x, 0), rate)
        lerp(self._variance, mean(np.square(x - self.mean), 0), rate)
        if self._extent is not None:
            np.maximum(self._extent, np.minimum(x.max(0) - x.min(0), 1.0), out=self._extent)

    def __call__(self, x: Array) -> Array:
        """Standardizes `x` `[..., size]`."""
        return (x - self.mean) / self.std()


def lerp(start: Array, end: Array, rate: float) -> None:
    """Computes `start.lerp_(end, rate)` as PyTorch does, which is exact for a rate of 1."""
    start[...] = start + rate * (end - start) if rate < 0.5 else end - (1.0 - rate) * (end - start)


class FusedActionValues:
    """The methods of `ActionValueNetwork` that follow its encoder and its embedding."""

    def __init__(self, network: ActionValueNetwork) -> None:
        critic, unit = network.critic, network.reward_unit
        self.critic: FusedDiscreteCritic | FusedContinuousCritic
        if isinstance(critic, DiscreteCritic):
            self.critic = FusedDiscreteCritic(critic)
        else:
            assert isinstance(critic, ContinuousCritic)
            self.critic = FusedContinuousCritic(critic)
        self.dynamics = FusedEnsemble(network.dynamics)
        self.features = None if network.features is None else FusedMoments(network.features)
        self.masks = None if network.masks is None else FusedMoments(network.masks)
        self.changes, self.returns = FusedMoments(network.changes), FusedMoments(network.returns)
        self.value_scale: Array = network.value_scale.numpy()
        self.errors: Array = network.errors.numpy()
        self.num_updates = network.num_updates.numpy()
        self._unit = None if unit is None else unit.numpy()
        self._mask_gain = network.mask_gain

    @property
    def unit(self) -> float:
        """The unit of all rewards and values inside the network."""
        return float(self._unit) if self._unit is not None and self._unit > 0.0 else 1.0

    @property
    def awaits_unit(self) -> bool:
        """Whether the next nonzero reward sets `unit`."""
        return self._unit is not None and not self._unit

    def latent(self, features: Array, legal: BoolArray | None) -> Array:
        """Returns the latent states `[B, L]` of a network without an embedding."""
        assert self.features is not None
        latent = _clamped(self.features(features))
        if self.masks is None:
            return latent
        if legal is None:
            return np.pad(latent, ((0, 0), (0, len(self.masks.mean))))
        mask = self._mask_gain * self.masks(legal.astype(np.float32))
        return np.concatenate([latent, mask * legal.any(1, keepdims=True)], 1)

    def unscaled(self, value: Array) -> Array:
        """Converts a critic's outputs to returns, in `unit`."""
        result: Array = self.value_scale[0] + value * self.value_scale[1]
        return result

    def imagine(self, latent: Array, encoded: Array) -> tuple[Array, Array, Array]:
        """Returns the next latent states, and the rewards and probabilities of continuing `[B]`."""
        outputs = self.dynamics(np.concatenate([latent, encoded], 1))[0]
        change = self.changes.mean + outputs[:, :-1] * self.changes.std()
        return _clamped(latent + change[:, :-1]), change[:, -1], sigmoid(outputs[:, -1])

    def model_trust(self) -> float:
        """Returns a power of the fraction of the critics' squared error that the model removes."""
        model, critics = self.errors.tolist()
        return float((max(critics - model, 0.0) / max(critics, 1e-12)) ** TRUST_EXPONENT)


def _clamped(features: Array) -> Array:
    clamped: Array = np.minimum(np.maximum(features, -LARGEST_FEATURE), LARGEST_FEATURE)
    return clamped
