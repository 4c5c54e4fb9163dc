"""Converts a batch to tensors on the learner's device, with unroll steps as the first axis.

Shapes: `B` batch size, `K` unroll steps, `T` size of a policy target, `*O` observation shape.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

from muzero.network.support import require_finite
from muzero.replay.batch import Batch


class Inputs(NamedTuple):
    """The fields of a `Batch` that the loss uses, with unroll steps as the first axis."""

    observation: Tensor
    """`[B, *O]`."""
    next_observation: Tensor | None
    """`[K * B, *O]`; None unless a loss or chance codes need it (`learner.next_observations`)."""
    action: Tensor
    """`[K, B]`, or `[K, B, D]` for continuous or multi-discrete actions."""
    reward: Tensor
    """`[K, B]`."""
    reward_mask: Tensor
    """`[K, B]`."""
    value: Tensor
    """`[K+1, B]`, including the bootstrap value."""
    value_mask: Tensor
    """`[K+1, B]`."""
    policy: Tensor
    """`[K+1, B, T]`."""
    policy_mask: Tensor
    """`[K+1, B]`."""
    turn: Tensor
    """`[K, B]`."""
    turn_mask: Tensor
    """`[K, B]`."""
    observation_mask: Tensor
    """`[K, B]`."""
    weight: Tensor
    """`[B]`."""
    info: Mapping[str, Tensor] = MappingProxyType({})
    """For each of `env.info_keys`, the float32 values `[K, B, ...]` returned for `action`."""
    info_mask: Tensor | None = None
    """`[K, B]` 1 where `info` is real; None without `env.info_keys`."""


def check_targets(batch: Batch) -> None:
    """Raises a ValueError that names any target with a NaN or an infinity."""
    # Checked on the host, which needs no device synchronization. The two-hot encoding relies on it.
    for name in ("reward", "value", "policy", "weight"):
        require_finite(getattr(batch, name), f"the {name} target of a batch")
    if batch.bootstrap_discount is not None:
        require_finite(batch.bootstrap_discount, "bootstrap_discount of a batch")


def to_inputs(
    batch: Batch, value: Tensor | None, device: torch.device, *, with_next_observation: bool
) -> Inputs:
    """Copies a batch to the device.

    Args:
        value: `[K+1, B]` value targets that were bootstrapped on the device; None uses the batch's.
    """

    def steps_first(array: npt.NDArray[Any]) -> Tensor:
        return to_tensor(array.swapaxes(0, 1), device)

    following = None
    if with_next_observation:
        if batch.next_observation is None:
            raise ValueError(
                "learner.consistency_loss_weight or latent_loss_weight is above 0, or the network "
                "has chance codes, but the batch has no next observations: "
                "build the replay buffer with with_next_observation=True"
            )
        following = steps_first(batch.next_observation).flatten(0, 1)
    info = {}
    if batch.info is not None:
        info = {key: steps_first(batch.info[key]) for key in batch.info.dtype.names or ()}
    return Inputs(
        observation=to_tensor(batch.observation, device),
        next_observation=following,
        action=steps_first(batch.action),
        reward=steps_first(batch.reward),
        reward_mask=steps_first(batch.reward_mask),
        value=steps_first(batch.value) if value is None else value,
        value_mask=steps_first(batch.value_mask),
        policy=steps_first(batch.policy),
        policy_mask=steps_first(batch.policy_mask),
        turn=steps_first(batch.turn),
        turn_mask=steps_first(batch.turn_mask),
        observation_mask=steps_first(batch.observation_mask),
        weight=to_tensor(batch.weight, device),
        info=info,
        info_mask=None if batch.info_mask is None else steps_first(batch.info_mask),
    )


def to_tensor(array: npt.NDArray[Any], device: torch.device) -> Tensor:
    """Returns a contiguous copy on the device, in memory allocated by torch."""
    # Always copy: the rounding of a matrix multiplication depends on the alignment of its inputs,
    # and NumPy's alignment varies between runs.
    tensor = torch.empty(array.shape, dtype=torch.from_numpy(np.empty(0, array.dtype)).dtype)
    np.copyto(tensor.numpy(), array)
    return tensor.to(device)
