"""Interface and helpers shared by the action samplers.

Shapes: `B` rows, `b` rows in one call, `N` simulations, `K` samples (and slots) per node, `D`
action factors or dimensions, `P` policy parameters, `*S` the shape of one action.

A sampler interprets the `P` outputs of the policy head. It samples `K` actions from a proposal
distribution beta and gives the distinct ones the prior `beta_hat / beta * pi` (Hubert et al., 2021,
section 5). If a fraction `w` of the samples comes from a flattened policy `phi` and the rest from
the policy `pi`, and action `a` is sampled `m` times:

    beta = (1 - w) pi + w phi
    logits(a) = ln(m / K) - ln beta(a) + ln pi(a)       (minus infinity for empty slots)

For `beta = pi`, the prior is the empirical frequency `m / K`. Using `pi` as the prior would count
the policy twice, because it already determines how often an action is sampled. The number of
samples from `phi` is fixed rather than random, which keeps the mean of `beta_hat / beta` at 1 and
lowers its variance.
"""

import math
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray, IntArray
from mcts.counter_random import Keys
from mcts.jit import inlined
from mcts.threads import RowThreads

ActionArray = npt.NDArray[Any]

SampleInputs = tuple[IntArray, IntArray, Keys, FloatArray]
"""Inputs of a sampling kernel: rows `[b]`, nodes `[b]`, `Samples.keys` and parameters `[b, P]`."""
SampleOutputs = tuple[ActionArray, FloatArray, FloatArray]
"""Outputs of a sampling kernel: `Samples.actions`, `Samples.log_weights` and logits `[b, K]`."""


class ActionSampler(Protocol):
    """Samples actions from policies that are described by `P` parameters each."""

    num_samples: int
    """Number of samples per node, `K`."""
    num_parameters: int
    """Number of policy parameters, `P`."""
    num_dims: int
    """Number of action factors or dimensions, `D`."""
    action_shape: tuple[int, ...]
    """Shape `S` of one action: `()` or `(D,)`."""
    action_dtype: np.dtype[Any]
    """Data type of the stored actions."""

    scratch_size: int
    """Number of scratch elements that each thread needs."""

    def check_legal(self, legal: BoolArray) -> None:
        """Raise ValueError if a row of `legal` `[B, P]` allows no action."""
        ...

    def allows(self, legal: BoolArray, actions: ActionArray) -> BoolArray:
        """Return a `[B, K]` mask of the `actions` `[B, K, *S]` that `legal` `[B, P]` allows."""
        ...

    def draw(
        self,
        threads: RowThreads,
        samples: "Samples",
        rows: IntArray,
        nodes: IntArray,
        parameters: FloatArray,
        legal: BoolArray | None,
        logits: FloatArray,
    ) -> None:
        """Sample actions for `nodes` `[b]` of `rows` `[b]`, filling `samples` and `logits`.

        `logits` `[b, K]` receives the slot priors for the search, or NaN if the parameters do not
        define a distribution. `legal` `[b, P]` masks categories; None allows all.
        """
        ...

    def log_density(
        self, parameters: FloatArray, actions: ActionArray, legal: BoolArray | None = None
    ) -> FloatArray:
        """Return `ln pi(a)` `[B, K]` for `actions` `[B, K, *S]` under `parameters` `[B, P]`.

        Illegal categories are masked out.
        """
        ...


class Samples:
    """Sampled actions, importance weights and keys for `B` trees of `num_nodes` nodes."""

    def __init__(
        self, sampler: ActionSampler, *, batch_size: int, num_nodes: int, dtype: npt.DTypeLike
    ) -> None:
        slots = (batch_size, num_nodes, sampler.num_samples)
        self.keys: Keys = np.zeros(batch_size, np.uint64)
        """`[B]` random key of each row."""
        self.actions: ActionArray = np.zeros((*slots, sampler.num_dims), sampler.action_dtype)
        """`[B, N + 1, K, D]` distinct actions; an empty slot repeats slot 0."""
        self.log_weights: FloatArray = np.full(slots, -np.inf, dtype)
        """`[B, N + 1, K]` `ln(beta_hat / beta)`; minus infinity for empty slots."""
        # Each thread uses only the first row of its range, so most pages are never touched.
        self.scratch: FloatArray = np.empty((batch_size, sampler.scratch_size))
        """`[B, scratch_size]` scratch space for the kernels."""


def count_share(name: str, share: float, num_samples: int) -> int:
    """Validate the fraction `share` and convert it to a number of samples."""
    if num_samples < 1:
        raise ValueError(f"num_samples={num_samples}: must be at least 1")
    if not 0 <= share <= 1:
        raise ValueError(f"{name}={share!r}: must be between 0 and 1")
    return round(share * num_samples)


@inlined
def add_logs(first: float, second: float) -> float:
    """Return `ln(e^first + e^second)`."""
    larger = max(first, second)
    if larger == -math.inf:
        return larger
    return larger + math.log(math.exp(first - larger) + math.exp(second - larger))


@inlined
def log_mixture(log_policy: float, log_flat: float, share: float) -> float:
    """Return the log of a mixture of two densities, with weight `share` on the second."""
    if share <= 0.0:
        return log_policy
    if share >= 1.0:
        return log_flat
    return add_logs(math.log1p(-share) + log_policy, math.log(share) + log_flat)
