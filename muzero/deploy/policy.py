"""The graph from an environment's own observations to its own actions, without a search.

Arithmetic on observations and actions is in float64, as in the agent: a feature's standard
deviation can be close to the float32 resolution of its mean.

Shapes: `B` batch size, `S` stacked frames, `A` policy outputs, `D` action dimensions.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import torch
from gymnasium import spaces
from torch import Tensor, nn

from muzero.deploy.graphs import Graph, InitialInference
from muzero.deploy.preprocessing import Block, Field, Preprocessing
from muzero.envs.gym.actions import action_bounds
from muzero.envs.gym.frames import MASK
from muzero.envs.normalization import LINEAR_RANGE
from muzero.network.base import MuZeroNetwork

TO_PLAY, HAS_PREVIOUS = "to_play", "has_previous_action"


class Policy(Graph):
    """Preprocessing, initial inference, and the choice of the most likely legal action.

    Args:
        mask_layout: `joint` or `per_choice`; None if the environment has no action masks.
    """

    def __init__(self, network: MuZeroNetwork, steps: Preprocessing, mask_layout: str | None):
        super().__init__()
        self.network, self.initial = network, InitialInference(network)
        self.blocks = nn.ModuleList(map(_BlockEncoder, steps.blocks))
        self.actions = ActionDecoder(steps, mask_layout)
        names = [field.name for block in steps.blocks for field in block.fields]
        if previous := [field.name for block in steps.blocks for field in block.previous_action]:
            names += [*previous, HAS_PREVIOUS]
        names += [TO_PLAY] * (steps.to_play_value is not None) + [MASK] * (mask_layout is not None)
        self.inputs = tuple(names)
        actions = (field.name for field in steps.action_fields)
        self.outputs = (*actions, "expected_return", "latent", "policy_logits")
        self._num_frames, self._unit = steps.spec.num_stacked_frames, 1.0 / steps.reward_scale
        self._is_packed = steps.spec.layout is not None and steps.spec.layout.is_packed
        self._to_play_value, self._shape = steps.to_play_value, steps.spec.observation_shape
        self._ends_with_player = steps.player_1_actions is not None

    def forward(self, *tensors: Tensor) -> tuple[Tensor, ...]:
        """Returns the `outputs` for the `inputs`."""
        given = dict(zip(self.inputs, tensors, strict=True))
        observation = self._observation(given)
        if MASK in given:
            legal = self.actions.legal(given[MASK])
        else:
            shape = observation.shape[0], self.network.spec.num_actions
            legal = observation.new_ones(shape, dtype=torch.bool)
        latent, logits, value = self.initial(observation, legal)
        return *self.actions(logits, given), value * self._unit, latent, logits

    def _observation(self, given: Mapping[str, Tensor]) -> Tensor:
        if self._num_frames == 1:
            given = {name: tensor.unsqueeze(1) for name, tensor in given.items()}
        parts = [block(given) for block in self.blocks]
        if self._is_packed:
            parts = [part.flatten(2).float() for part in parts]
        if self._ends_with_player:
            parts = [parts[0][:, :, :-1]]
        if self._to_play_value is not None:
            player = (given[TO_PLAY].float() * self._to_play_value).to(parts[0].dtype)
            board = parts[0].shape[3:]
            player = player.reshape(-1, self._num_frames, 1, *[1] * len(board))
            parts.append(player.expand(-1, -1, 1, *board))
        frames = torch.cat(parts, 2) if len(parts) > 1 else parts[0]
        return frames if self._is_packed else frames.reshape(-1, *self._shape)


class _BlockEncoder(nn.Module):
    """Maps the inputs of a `Block` to `[B, S, *block.shape]`."""

    offset: Tensor | None
    divisor: Tensor | None
    mean: Tensor | None
    std: Tensor | None

    def __init__(self, block: Block) -> None:
        super().__init__()
        for name in ("offset", "divisor", "mean", "std"):
            value = getattr(block, name)
            self.register_buffer(name, None if value is None else _doubles(value))
        self.fields = nn.ModuleList(map(_Flatten, block.fields))
        self.previous = nn.ModuleList(map(_Flatten, block.previous_action))
        self._input_shape, self._shape = block.input_shape, block.shape
        self._channels_last, self._dtype = block.channels_last, getattr(torch, block.dtype)

    def forward(self, given: Mapping[str, Tensor]) -> Tensor:
        is_scaled = self.offset is not None or self.mean is not None
        dtype = torch.float64 if is_scaled else self._dtype
        values = [field(given).to(dtype) for field in self.fields]
        for field in self.previous:
            is_known = given[HAS_PREVIOUS].unsqueeze(2)
            values.append(torch.where(is_known, field(given).double(), 0.0).to(dtype))
        x = torch.cat(values, 2) if len(values) > 1 else values[0]
        num_frames = x.shape[1]
        x = x.reshape(-1, num_frames, *self._input_shape)
        if self.offset is not None and self.divisor is not None:
            x = (x - self.offset) / self.divisor
        if self._channels_last:
            x = x.permute(0, 1, 4, 2, 3)
        x = x.reshape(-1, num_frames, *self._shape)
        if self.mean is not None and self.std is not None:
            score = (x - self.mean) / self.std
            excess = (score.abs() - LINEAR_RANGE).clamp(min=0.0)
            x = score.clamp(-LINEAR_RANGE, LINEAR_RANGE) + score.sign() * excess.log1p()
        return x.to(self._dtype)


class _Flatten(nn.Module):
    """Maps a field `[B, S, ...]` to `[B, S, features]`, as `gymnasium.spaces.flatten` does."""

    entries: Tensor
    values: Tensor

    def __init__(self, field: Field) -> None:
        super().__init__()
        self._name, self._size = field.name, math.prod(field.space.shape or ())
        self._is_one_hot = isinstance(field.space, spaces.Discrete | spaces.MultiDiscrete)
        if self._is_one_hot:
            low, high = (np.ravel(each).astype(np.int64) for each in action_bounds(field.space))
            values = np.concatenate(list(map(np.arange, low, high + 1, strict=True)))
            entries = np.repeat(np.arange(self._size), high + 1 - low)
            self.register_buffer("entries", torch.tensor(entries))
            self.register_buffer("values", torch.tensor(values))

    def forward(self, given: Mapping[str, Tensor]) -> Tensor:
        x = given[self._name]
        x = x.reshape(-1, x.shape[1], self._size)
        return x.long().index_select(2, self.entries) == self.values if self._is_one_hot else x


class ActionDecoder(nn.Module):
    """Maps policy outputs to the fields of the environment's most likely legal action."""

    low: Tensor
    high: Tensor
    intervals: Tensor
    mirror: Tensor | None

    def __init__(self, steps: Preprocessing, mask_layout: str | None) -> None:
        super().__init__()
        fields, mirror = steps.action_fields, steps.player_1_actions
        self._sizes, self._mask_layout = steps.actions.sizes, mask_layout
        self._is_continuous = bool(steps.actions.form.num_coordinates)
        self._has_choices = bool(steps.actions.form.choices)
        bounds = zip(*(action_bounds(field.space) for field in fields), strict=True)
        for name, each in zip(("low", "high"), bounds, strict=True):
            self.register_buffer(name, _doubles(np.concatenate(each, axis=None)))
        self.register_buffer("intervals", _doubles([max(size - 1, 1) for size in self._sizes]))
        self.register_buffer("mirror", None if mirror is None else torch.tensor(mirror))
        self._shapes = [tuple(map(int, field.space.shape or ())) for field in fields]
        self._dtypes = [getattr(torch, np.dtype(field.space.dtype).name) for field in fields]

    def forward(self, logits: Tensor, given: Mapping[str, Tensor]) -> list[Tensor]:
        """Returns one tensor for each field, given `logits` `[B, A]` and the graph's inputs."""
        if self._is_continuous:
            fraction = logits[:, : len(self._sizes)].tanh().double() / 2.0 + 0.5
        else:
            fraction = self._numbers(logits, given).double() / self.intervals
        values = self.low + fraction * (self.high - self.low)
        values = torch.minimum(torch.maximum(values, self.low), self.high)
        fields, start = [], 0
        for shape, dtype in zip(self._shapes, self._dtypes, strict=True):
            part = values[:, start : (start := start + math.prod(shape))].reshape(-1, *shape)
            fields.append((part if dtype.is_floating_point else part.round()).to(dtype))
        return fields

    def _numbers(self, logits: Tensor, given: Mapping[str, Tensor]) -> Tensor:
        """Returns `[B, D]`: which of its values each dimension of the best legal action has."""
        if self.mirror is not None:
            is_second = given["observation"].flatten(1)[:, -1:] == 1
            logits = torch.where(is_second, logits.index_select(1, self.mirror), logits)
        if self._mask_layout is not None:
            logits = torch.where(self.legal(given[MASK]), logits, -math.inf)
        if self._has_choices:
            return torch.stack([part.argmax(1) for part in _split(logits, self._sizes)], 1)
        index, numbers = logits.argmax(1), []
        for size in reversed(self._sizes[1:]):
            numbers.append(index % size)
            index = index // size
        return torch.stack([index, *reversed(numbers)], 1)

    def legal(self, mask: Tensor) -> Tensor:
        """Converts the input `action_mask` to the network's `[B, A]`."""
        if self._has_choices or self._mask_layout == "joint":
            return mask
        legal, *others = _split(mask, self._sizes)
        for part in others:  # the first choice is the most significant
            legal = torch.logical_and(legal.unsqueeze(2), part.unsqueeze(1)).flatten(1)
        return legal


def _split(tensor: Tensor, sizes: Sequence[int]) -> list[Tensor]:
    """Splits `[B, sum(sizes)]` by slicing; `Tensor.split` may be exported as a sequence."""
    return [tensor[:, sum(sizes[:i]) : sum(sizes[: i + 1])] for i in range(len(sizes))]


def _doubles(values: Any) -> Tensor:
    return torch.tensor(np.array(values, np.float64))
