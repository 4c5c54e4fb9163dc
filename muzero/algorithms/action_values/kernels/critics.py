"""The critics of `muzero.algorithms.action_values.critics`, on arrays.

Shapes: `B` batch size, `E` ensemble size, `L` latent size, `A` size of an encoded action.
"""

from itertools import pairwise
from typing import Any, cast

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray
from muzero.accel.training.kernels import Array
from muzero.algorithms.action_values.critics import (
    ILLEGAL_PENALTY,
    TEMPERATURE,
    ContinuousCritic,
    DiscreteCritic,
)
from muzero.algorithms.action_values.kernels.ensemble import FusedEnsemble
from muzero.network.row_actions import LARGEST_MEAN, LOG_STD_SPAN, LOG_STD_START, LOWEST_LOG_STD


def mean(x: Array, axis: int | None = None) -> Any:
    """Returns `x.mean(axis)`, which takes several times as long for a small array."""
    return np.add.reduce(x, axis) / (x.size if axis is None else x.shape[axis])


def sigmoid(x: Array) -> Array:
    """Returns the logistic function, in a form that cannot overflow."""
    return cast(Array, 0.5 + 0.5 * np.tanh(0.5 * x))


def barrier(legal_logits: Array, legal: BoolArray | None) -> Array:
    """Returns a term `[B, A]` that keeps illegal actions from being chosen."""
    if legal is not None and legal.all():
        return np.zeros_like(legal_logits)
    penalty: Array = np.minimum(ILLEGAL_PENALTY * legal_logits, 0.0)
    if legal is None:
        return penalty
    known = np.where(legal, np.float32(0.0), np.float32(-np.inf))
    return np.where(legal.any(1, keepdims=True), known, penalty)


class FusedDiscreteCritic:
    """A `DiscreteCritic`, with the same methods."""

    def __init__(self, critic: DiscreteCritic) -> None:
        self.values, self.action_size = FusedEnsemble(critic.values), critic.action_size
        self._offsets = critic.offsets.numpy()
        self._choices = list(pairwise([*self._offsets.tolist(), self.action_size]))

    def encode(self, action: npt.NDArray[Any]) -> Array:
        """Returns the concatenated one-hot encodings of an action's choices."""
        index = action.reshape(-1, len(self._choices)).astype(np.int64) + self._offsets
        encoded = np.zeros((len(index), self.action_size), np.float32)
        encoded[np.arange(len(index))[:, None], index] = 1.0
        return encoded

    def split(self, outputs: Array) -> tuple[Array, Array, Array]:
        """Returns the state values, advantages and logits of being legal in `values`' outputs."""
        advantage = outputs[..., 1 : 1 + self.action_size]
        advantage = advantage - mean(advantage, -1)[..., None]
        return outputs[..., 0], advantage, outputs[..., 1 + self.action_size :]

    def mean_outputs(self, latent: Array) -> tuple[Array, Array, Array]:
        """Returns the means of `split` over the ensemble."""
        return self.split(mean(self.values(latent), 0))

    def action_values(self, latent: Array, encoded: Array) -> Array:
        """Returns the values `[E, B]` of encoded actions."""
        value, advantage, _ = self.split(self.values(latent))
        values: Array = value + (advantage * encoded).sum(-1)
        return values

    def best(self, scores: Array) -> Array:
        """Returns the encoded actions `[B, A]` with the highest `scores` in each choice."""
        encoded, batch = np.zeros(scores.shape, np.float32), np.arange(len(scores))
        for first, end in self._choices:
            encoded[batch, first + scores[:, first:end].argmax(1)] = 1.0
        return encoded

    def predict(self, latent: Array, legal: BoolArray | None = None) -> tuple[Array, Array]:
        """Returns logits `[B, A]`, and the value `[B]` of the best legal action."""
        value, advantage, legal_logits = self.mean_outputs(latent)
        scores = advantage + barrier(legal_logits, legal)
        logits: Array = (scores if legal is None else advantage) / TEMPERATURE
        return logits, value + (advantage * self.best(scores)).sum(1)


class FusedContinuousCritic:
    """A `ContinuousCritic`, with the same methods."""

    def __init__(self, critic: ContinuousCritic) -> None:
        self.values, self.actor = FusedEnsemble(critic.values), FusedEnsemble(critic.actor)
        self.action_size = critic.action_size
        self.log_entropy_weight: Array = critic.log_entropy_weight.numpy()

    def encode(self, action: npt.NDArray[Any]) -> Array:
        """Returns the action itself."""
        return action.astype(np.float32)

    def action_values(self, latent: Array, encoded: Array) -> Array:
        """Returns the values `[E, B]` of actions."""
        return self.values(np.concatenate([latent, encoded], 1))[..., 0]

    def read_policy(self, outputs: Array) -> tuple[Array, Array]:
        """Returns the means and log standard deviations `[B, A]` for the outputs of `actor`."""
        center, log_std = outputs[0, :, : self.action_size], outputs[0, :, self.action_size :]
        log_std = LOWEST_LOG_STD + LOG_STD_SPAN * sigmoid(log_std + LOG_STD_START)
        return cast(Array, LARGEST_MEAN * np.tanh(center / LARGEST_MEAN)), log_std

    def predict(self, latent: Array, legal: BoolArray | None = None) -> tuple[Array, Array]:
        """Returns the policy's parameters `[B, 2 A]`, and the value `[B]` of its squashed mean."""
        policy = self.read_policy(self.actor(latent))
        return np.concatenate(policy, 1), mean(self.action_values(latent, np.tanh(policy[0])), 0)
