"""Carries action masks to the networks that use them (`NetworkSpec.takes_mask`).

A mask is appended to its flattened observation, so that models, inference servers and their
transports pass on one array. A mask without a legal action is unknown.

Shapes: `B` batch size, `A` actions, `*O` observation shape.
"""

from math import prod
from typing import Any

import numpy as np
import numpy.typing as npt
from torch import Tensor

from mcts.base import BoolArray
from muzero.network.base import MuZeroNetwork, NetworkOutput, NetworkSpec


def input_shape(spec: NetworkSpec) -> tuple[int, ...]:
    """Returns the shape of one element of `with_mask`."""
    shape = spec.observation_shape
    return (prod(shape) + spec.num_actions,) if spec.takes_mask else shape


def with_mask(
    spec: NetworkSpec, observation: npt.NDArray[Any], legal: BoolArray | None
) -> npt.NDArray[Any]:
    """Returns a model's input for observations `[B, *O]` and masks `[B, A]`, or None if unknown.

    Arrays of any other shape are returned unchanged, for the model to accept or reject.
    """
    if not spec.takes_mask or observation.shape[1:] != spec.observation_shape:
        return observation
    count, size = len(observation), prod(spec.observation_shape)
    joined = np.empty((count, size + spec.num_actions), observation.dtype)
    joined[:, :size] = observation.reshape(count, size)
    joined[:, size:] = False if legal is None else legal
    return joined


def split_mask(spec: NetworkSpec, inputs: Tensor) -> tuple[Tensor, Tensor | None]:
    """Returns the observations in a result of `with_mask`, and the masks if it has any."""
    if not spec.takes_mask or inputs.shape[1:] == spec.observation_shape:
        return inputs, None
    # A copy, because packed parts are reinterpreted as floats, which must be aligned.
    observation = inputs[:, : -spec.num_actions].flatten().clone()
    return observation.view(-1, *spec.observation_shape), inputs[:, -spec.num_actions :] != 0


def root_output(network: MuZeroNetwork, inputs: Tensor) -> NetworkOutput:
    """Runs a network on observations `[B, *O]`, or on the result of `with_mask`."""
    observation, legal = split_mask(network.spec, inputs)
    if legal is None:
        return network.initial_inference(observation)
    return network.root(observation, legal)
