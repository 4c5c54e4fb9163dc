"""Fully connected networks.

Shapes: `B` batch size, `L` latent size, `*O` observation shape.
"""

from collections.abc import Sequence
from itertools import pairwise
from math import prod
from typing import Any

import torch
from torch import Tensor, nn

from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.encoders.pooled_stem import PooledStem
from muzero.network.factored import FactoredRows, action_outputs, action_rows, init_rows, scale_rows
from muzero.network.layers import LatentScaling, folded, norm_scale, zero_init
from muzero.network.row_actions import RowInput, read_policy
from muzero.network.step_norm import StepNorm1d, norm_relu
from muzero.network.support import Support
from muzero.network.towers import LeanStem

ACTION_SCALE = 0.5
"""Initial standard deviation of action embeddings, to match a latent of 64 units in [0, 1]."""


class Trunk(nn.Module):
    """Hidden layers with normalization and ReLU. The first can add a per-sample offset.

    Args:
        norm: `batch` or `none`.
    """

    def __init__(self, num_inputs: int, hidden_sizes: Sequence[int], norm: str = "none"):
        super().__init__()
        self.num_inputs = num_inputs
        # The normalization layer has its own bias.
        self.layers = nn.ModuleList(
            nn.Linear(*pair, bias=norm == "none") for pair in pairwise([num_inputs, *hidden_sizes])
        )
        self.norms = nn.ModuleList(
            StepNorm1d(size) if norm == "batch" else nn.Identity() for size in hidden_sizes
        )

    def forward(self, x: Tensor, offset: Tensor | None = None) -> Tensor:
        """Maps `[B, num_inputs]` and an offset `[B, hidden_sizes[0]]` to the last hidden layer."""
        for layer, norm in zip(self.layers, self.norms, strict=True):
            x = layer(x)
            if offset is not None:
                x, offset = x + offset, None
            x = self.activate(norm, x)
        return x

    def activate(self, norm: nn.Module, x: Tensor) -> Tensor:
        """Computes `relu(norm(x))`."""
        return norm_relu(norm, x)

    def fold(self, rows: nn.Embedding | nn.Linear | FactoredRows | None = None) -> None:
        """Folds BatchNorm, in place, into the layers and the embedding `rows` of the offsets."""
        for index, norm in enumerate(self.norms):
            if not isinstance(norm, StepNorm1d):
                continue
            layer = self.layers[index]
            assert isinstance(layer, nn.Linear)
            if index == 0 and rows is not None:
                scale_rows(rows, norm_scale(norm))
            weight, bias = folded(layer, norm)
            layer.weight = nn.Parameter(weight, requires_grad=False)
            layer.bias = nn.Parameter(bias, requires_grad=False)
            self.norms[index] = nn.Identity()


class MLPFunctions(MuZeroNetwork):
    """Base of the MLP networks: h, g and f each consist of a trunk and an output layer.

    All heads of a function share one matrix multiplication. The output of g holds the next latent
    state, the reward logits and any turn logit. The output of f holds the policy and value logits.

    Subclasses create their own layers and then call `add_dynamics_and_prediction`. Keep this order,
    because it determines which initial weights a seed gives.

    Args:
        num_channels: Channels of a convolutional encoder before h, or 0 for none.
        downsample: Factor by which that encoder shrinks images.
        global_pooling: Whether the encoder is a `PooledStem` instead of a `LeanStem`.
        view_radius: Argument of the `PooledStem`.
        frame_differences: Whether the `LeanStem` reads the differences between stacked frames.
    """

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        value_support: Support,
        reward_support: Support,
        latent_size: int,
        hidden_sizes: Sequence[int],
        residual_dynamics: bool = False,
        norm: str = "none",
        num_channels: int = 0,
        downsample: int = 16,
        global_pooling: bool = False,
        view_radius: int = 0,
        frame_differences: bool = False,
    ):
        super().__init__()
        self.spec = spec
        self.stem: LeanStem | PooledStem | None = None
        num_inputs = prod(spec.observation_shape)
        if num_channels > 0:
            num_planes, *shape = spec.observation_shape
            if global_pooling:
                self.stem = PooledStem(num_planes, num_channels, shape, view_radius)
                num_inputs = self.stem.num_outputs
            else:
                num_frames = spec.num_stacked_frames if frame_differences else 1
                self.stem = LeanStem(num_planes, num_channels, shape, downsample, norm, num_frames)
                num_inputs = num_channels * prod(-(-side // downsample) for side in shape)
            # Channels-last convolutions are twice as fast on a CPU.
            self.stem.to(memory_format=torch.channels_last)  # type: ignore[call-overload]
        self.value_support = value_support
        self.reward_support = reward_support
        self.latent_shape = (latent_size,)
        self.scale_latent = LatentScaling()
        self.residual_dynamics = residual_dynamics
        self.hidden_sizes, self.norm = hidden_sizes, norm
        self.representation = Trunk(num_inputs, hidden_sizes, norm)
        self.representation_output = nn.Linear(hidden_sizes[-1], latent_size)

    def add_dynamics_and_prediction(self) -> None:
        """Creates the layers of g and f."""
        spec, (latent_size,), width = self.spec, self.latent_shape, self.hidden_sizes[-1]
        self.dynamics_splits = [latent_size, self.reward_support.size, int(spec.has_turn_head)]
        self.dynamics = self.trunk()
        self.dynamics_output = zero_init(
            nn.Linear(width, sum(self.dynamics_splits)), sum(self.dynamics_splits[1:])
        )
        self.prediction = self.trunk()
        self.prediction_splits = [spec.num_actions, self.value_support.size]
        self.prediction_output = zero_init(
            action_outputs(
                width, sum(self.prediction_splits), spec.num_actions, spec.action_factors
            )
        )

    def trunk(self) -> Trunk:
        """Returns a new trunk that takes latent states."""
        return Trunk(self.latent_shape[0], self.hidden_sizes, self.norm)

    def represent(self, observation: Tensor) -> Tensor:
        """Maps observations `[B, *O]` of any dtype to latent states `[B, L]`."""
        x = self.features(observation)
        return self.scale_latent(self.representation_output(self.representation(x)))

    def apply_dynamics(
        self, latent: Tensor, offset: Tensor
    ) -> tuple[Tensor, Tensor, Tensor | None]:
        """Applies g, given the embedding `offset` `[B, hidden]` of an action or chance code."""
        outputs = self.dynamics_output(self.dynamics(latent, offset))
        next_latent, reward_logits, turn_logit = torch.split(outputs, self.dynamics_splits, dim=1)
        if self.residual_dynamics:
            next_latent = next_latent + latent
        turn = turn_logit.squeeze(1) if self.spec.has_turn_head else None
        return self.scale_latent(next_latent), reward_logits, turn

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy and value logits of latent states `[B, L]`."""
        outputs = self.prediction_output(self.prediction(latent))
        policy_logits, value_logits = torch.split(outputs, self.prediction_splits, dim=1)
        return read_policy(self.spec.actions, policy_logits), value_logits

    def prepare_inference(self) -> None:
        """Folds BatchNorm into the convolutions and linear layers, in place."""
        super().prepare_inference()
        for module in self.modules():
            if isinstance(module, Trunk):
                module.fold()

    def features(self, observation: Tensor) -> Tensor:
        """Returns the flat, scaled input of the representation trunk, encoding any image."""
        dtype = self.dynamics_output.weight.dtype
        if self.stem is None:
            return self.scaled(observation.flatten(1), dtype)
        # This is memory-bound, so reorder the pixels while they are bytes and scale in place.
        pixels = observation.to(memory_format=torch.channels_last)
        x = pixels.to(dtype, copy=True).mul_(self.spec.observation_scale)
        # Flattening in channels-last order needs no copy.
        return self.stem(x).permute(0, 2, 3, 1).flatten(1)


class MLPNetwork(MLPFunctions):
    """Fully connected MuZero network with deterministic dynamics.

    Args:
        options: Arguments of `MLPFunctions`.
    """

    def __init__(self, spec: NetworkSpec, **options: Any):
        super().__init__(spec, **options)
        # Adding an embedding to the first layer is equivalent to a one-hot input, and cheaper.
        self.action: nn.Embedding | FactoredRows | RowInput
        if spec.actions.is_row:
            self.action = RowInput(spec.actions, self.hidden_sizes[0])
            init_rows(self.action, ACTION_SCALE / spec.actions.shape[0] ** 0.5)
        else:
            self.action = action_rows(spec.num_actions, self.hidden_sizes[0], spec.action_factors)
            init_rows(self.action, ACTION_SCALE)
        self.add_dynamics_and_prediction()

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Returns the next latent states, the reward logits and any turn logits."""
        return self.apply_dynamics(latent, self.action(action))

    def prepare_inference(self) -> None:
        """Folds BatchNorm into the layers and the action embedding, in place."""
        self.dynamics.fold(self.action)
        super().prepare_inference()
