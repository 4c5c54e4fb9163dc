"""Predicted changes in a game whose position is a list of counts.

Shapes: `B` batch size, `F` counts, `E` entries of a frame without the player, `A` actions. A
position is `[B, F, 1]`, and `player` is `[B]`.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, cast

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.config.networks import MLPConfig
from muzero.layouts.board.transition import COPY_LOGIT, GAIN, HIDDEN_SIZE
from muzero.network.base import NetworkSpec
from muzero.network.changes.categorical import RULE_GAIN, CategoricalNetwork, Change, Reading
from muzero.network.layers import zero_init
from muzero.network.mlp import Trunk
from muzero.network.support import Support
from muzero.network.transition import Outcome

if TYPE_CHECKING:
    from muzero.layouts.counts.layout import Counts

MAX_LEVELS = 16
"""The lowest values of a count get a feature each, since rules depend on exact numbers."""
FACTOR_STEPS = 2.0**24
"""Scale of the fixed-point numbers that hold `Counts.factors`."""
INITIAL_GATE = 0.3
"""Below 1, so that the few counts which matter to an action soon stand out from the others."""


class CountFeatures(nn.Module):
    """Encodes each count divided by the square root of its range, and one-hot if it is small."""

    entries: Tensor
    levels: Tensor
    ranges: Tensor

    def __init__(self, counts: Counts) -> None:
        super().__init__()
        ranges = np.maximum(counts.highest - counts.lowest, 1)
        sizes = np.where(ranges > 1, np.minimum(ranges + 1, MAX_LEVELS), 0)
        entries = np.repeat(np.arange(len(sizes)), sizes)
        levels = counts.lowest[entries] + np.concatenate([np.arange(size) for size in sizes])
        for name, table in {"entries": entries, "levels": levels, "ranges": ranges}.items():
            self.register_buffer(name, torch.tensor(table), persistent=False)
        self.size = len(entries) + len(sizes) + 1

    def forward(self, position: Tensor, player: Tensor) -> Tensor:
        """Returns `[B, size]`."""
        counts = position[..., 0]
        distance = counts.index_select(1, self.entries) - self.levels.to(counts.dtype)
        one_hot = (1.0 - distance.abs()).relu()
        numbers = counts * self.ranges.to(counts.dtype).rsqrt()
        return torch.cat((one_hot, numbers, 2.0 * player[:, None].to(counts.dtype) - 1.0), 1)


class CountTransition(nn.Module):
    """Predicts whether each count is 0 after a move, and otherwise by how much it has changed.

    With `Counts.gates_inputs`, "buy card 3" learns to read the price of that card, and to empty its
    slot, without using any of the hidden units that all actions share.
    """

    def __init__(self, counts: Counts, num_actions: int) -> None:
        super().__init__()
        self.features = CountFeatures(counts)
        self.read = nn.Linear(self.features.size, HIDDEN_SIZE)
        self._num_sides = 1 if counts.shares_sides else 2
        num_moves = self._num_sides * num_actions
        self.action = nn.Embedding(num_moves, 2 * HIDDEN_SIZE)
        nn.init.normal_(self.action.weight, std=0.5)
        self.hidden = nn.Linear(HIDDEN_SIZE, HIDDEN_SIZE)
        self.change = zero_init(nn.Linear(HIDDEN_SIZE, 2 * len(counts.lowest) + 1))
        self.gate = None
        self.bias = None
        if counts.gates_inputs:
            self.gate = nn.Parameter(torch.full((num_moves, self.features.size), INITIAL_GATE))
            self.bias = nn.Parameter(torch.zeros(num_moves, self.change.out_features))

    def forward(self, position: Tensor, player: Tensor | None, action: Tensor) -> Change:
        """Predicts `[B, F, 2]`: the logit that a count is 0, and its value otherwise."""
        assert player is not None
        move = self._num_sides * action + (self._num_sides - 1) * player
        features = self.features(position, player)
        if self.gate is not None:
            features = features * self.gate.index_select(0, move)
        scale, shift = self.action(move).chunk(2, 1)
        x = torch.addcmul(shift, self.read(features), 1.0 + scale).relu()
        outputs = self.change(x + self.hidden(x).relu())
        if self.bias is not None:
            outputs = outputs + self.bias.index_select(0, move)

        counts = position[..., 0]
        empties, change, turn = outputs.split(counts.shape[1], 1)
        empties = GAIN * empties + COPY_LOGIT * (0.5 - counts.abs()).sign()
        return Change(torch.stack((empties, counts + change), 2), turn[:, 0])

    def outcome(self, prediction: Change, chance: Tensor | None = None) -> Outcome:
        """Returns the most likely positions and turns."""
        logits, counts = prediction.position.detach().chunk(2, 2)
        return Outcome(counts.round() * (logits <= 0.0), stays=prediction.turn > 0.0)

    def losses(self, prediction: Change, real: Outcome) -> dict[str, Tensor]:
        """Returns the loss of the next position, summed over the counts."""
        (logits, counts), is_zero = prediction.position.chunk(2, 2), (real.state == 0.0).float()
        error = F.smooth_l1_loss(counts, real.state, reduction="none", beta=0.5) * (1.0 - is_zero)
        each = error + F.binary_cross_entropy_with_logits(logits, is_zero, reduction="none")
        return {"next_frame": each.flatten(1).sum(1)}


class CountNetwork(CategoricalNetwork):
    """An MLP on the counts. If both players see them from one side, each has an output layer."""

    factors: Tensor
    partners: Tensor
    signs: Tensor

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        value_support: Support,
        reward_support: Support,
        hidden_sizes: Sequence[int],
        norm: str,
    ) -> None:
        counts = cast("Counts", spec.state_layout)
        self._num_counts = len(counts.lowest)
        if counts.has_chance:  # one more count marks an afterstate
            lowest, highest = np.append(counts.lowest, 0), np.append(counts.highest, 1)
            counts = replace(counts, lowest=lowest, highest=highest)
        shape = len(counts.lowest), 1
        super().__init__(
            spec,
            shape,
            value_support,
            reward_support,
            has_chance=counts.has_chance,
            soft_ends=counts.soft_ends,
        )
        self._parts = spec.num_actions, spec.num_actions, value_support.size, reward_support.size, 1
        # As integers, so that a cast of the network to bfloat16 does not round them.
        factors = torch.tensor(np.rint(counts.factors * FACTOR_STEPS)).long()
        self.register_buffer("factors", factors, persistent=False)
        self._hands_over = counts.partners is not None
        partners = np.stack([np.arange(shape[0])] * 2)
        signs = np.ones_like(partners)
        if counts.partners is not None and counts.signs is not None:
            partners[1, : self._num_counts] = counts.partners
            signs[1, : self._num_counts] = counts.signs
        self.register_buffer("partners", torch.tensor(partners[..., None]), persistent=False)
        self.register_buffer("signs", torch.tensor(signs[..., None]), persistent=False)
        self.features = CountFeatures(counts)
        self.transition = CountTransition(counts, spec.num_actions)
        self.trunk = Trunk(self.features.size, hidden_sizes, norm)
        self._shares_sides = counts.shares_sides
        num_outputs = sum(self._parts) * (1 if counts.shares_sides else 2)
        self.head = zero_init(nn.Linear(hidden_sizes[-1], num_outputs))

    def observe(self, observation: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the positions and players of observations, which end with the player."""
        frame = self.frames(observation)[-1].flatten(1)
        counts = frame[:, : len(self.factors)] * (self.factors.float() / FACTOR_STEPS)
        counts = F.pad(
            counts.unflatten(1, (self._num_counts, -1)).sum(2), (0, int(self.has_chance))
        )
        return counts[..., None].to(self.head.weight.dtype), (frame[:, -1] > 0.0).long()

    def read(self, position: Tensor, player: Tensor) -> Reading:
        """Evaluates positions."""
        outputs = self.head(self.trunk(self.features(position, player)))
        if not self._shares_sides:
            outputs = torch.where(player[:, None] == 0, *outputs.chunk(2, 1))
        policy, legal, value, reward, end = outputs.split(self._parts, 1)
        return Reading(policy, RULE_GAIN * legal, value, reward, RULE_GAIN * end[:, 0])

    def hand_over(self, position: Tensor, passes: Tensor) -> Tensor:
        """Shows the counts in the other player's view where `passes` `[B]` is 1."""
        if not self._hands_over:
            return position
        return position.gather(1, self.partners[passes]) * self.signs[passes]

    def follow(self, position: Tensor, state: Tensor, passes: Tensor) -> Tensor:
        """Hands `state` over, and marks it as an afterstate if the game has chance."""
        state = self.hand_over(state, passes)
        return F.pad(state[:, :-1], (0, 0, 0, 1), value=1.0) if self.has_chance else state

    def prepare_inference(self) -> None:
        """Folds BatchNorm into the linear layers, in place."""
        self.trunk.fold()


def build(config: MLPConfig, spec: NetworkSpec, **supports: Support) -> CountNetwork:
    """Builds the network from its settings."""
    return CountNetwork(spec, hidden_sizes=config.hidden_sizes, norm=config.norm, **supports)
