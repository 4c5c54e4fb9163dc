"""A transition that predicts how each row of a table changes, the reward and the end.

Shapes: `B` batch size, `N` rows, `F` columns, `G` features, `E = N F + G` entries that can change,
`S` numbers of a state, `C` channels.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.layouts.table.layers import RowEncoder, split_state
from muzero.network.changes.sampling import (
    COPY_LOGIT,
    MEDIAN,
    NEGLIGIBLE,
    sample_systematically,
    sampling_offset,
)
from muzero.network.layers import zero_init
from muzero.network.transition import Outcome

if TYPE_CHECKING:
    from muzero.layouts.table.layout import Table

REWARD_UNIT = 0.25
"""The reward that an output of 1 stands for. Returns of random play reach about 1."""
REWARD_PER_ROW, THRESHOLD_GAIN = 0.1, 3.0
"""Scale each row's term of the reward, and its first weights, since costs start at thresholds."""
REWARD_PRECISION, NUMBER_PRECISION, QUADRATIC = 0.03, 0.1, 4.0
"""Errors count in these units, and their losses are quadratic up to that many of them."""
UNCHANGED = 1e-6


class Changes(NamedTuple):
    """What a `TableTransition` predicts."""

    state: Tensor
    """`[B, S]` before the action."""
    changes: Tensor
    """`[B, E]` logits that each entry changes."""
    difference: Tensor
    """`[B, E]` by how much, if it is not a flag."""
    reward: Tensor
    """`[B]`."""
    continues: Tensor
    """`[B]` logits that the episode continues."""


class TableTransition(nn.Module):
    """One MLP for all rows, each of which also sees the chosen row and the marked ones.

    An entry that does not change is copied, so coordinates and weights stay exact at any depth.
    """

    rows: Tensor
    options: Tensor
    is_flag: Tensor

    def __init__(self, table: Table, num_channels: int) -> None:
        super().__init__()
        self._table, columns, features = table, table.num_columns, table.num_features
        for name, array in zip(("rows", "options"), table.actions, strict=True):
            self.register_buffer(name, torch.tensor(array), persistent=False)
        is_flag = np.append(
            np.tile(table.is_flag[:columns], table.num_rows), table.is_flag[columns:]
        )
        self.register_buffer("is_flag", torch.tensor(is_flag), persistent=False)
        self.encoder = RowEncoder(table, num_channels, num_marks=1)
        self.option = nn.Embedding(table.num_options, num_channels)
        self.hidden = nn.Linear(num_channels, num_channels)
        self.row_output = zero_init(nn.Linear(num_channels, 2 * columns))
        self.summary = nn.Sequential(
            nn.Linear(4 * num_channels, 2 * num_channels),
            nn.ReLU(),
            nn.Linear(2 * num_channels, 2 * num_channels),
            nn.ReLU(),
        )
        self._parts = 1, 1, features, features
        self.summary_output = zero_init(nn.Linear(2 * num_channels, sum(self._parts)))
        self.row_reward_entries = nn.Linear(3 * columns, num_channels)
        self.row_reward_context = nn.Linear(num_channels, num_channels, bias=False)
        self.row_reward_hidden = nn.Linear(num_channels, num_channels)
        self.row_reward_output = zero_init(nn.Linear(num_channels, 1))
        self.option.weight.data *= 0.3
        self.row_reward_context.weight.data *= 0.3
        self.row_reward_entries.weight.data *= THRESHOLD_GAIN

    def adam_layers(self) -> list[nn.Module]:
        """Returns the output layers and embeddings, which Muon leaves to Adam."""
        return [self.option, self.row_output, self.summary_output, self.row_reward_output]

    def forward(self, state: Tensor, player: Tensor | None, action: Tensor) -> Changes:
        """Predicts the results of the actions `[B]` in the states `[B, S]`."""
        index = torch.arange(self._table.num_rows, device=state.device)
        is_chosen = (self.rows[action][:, None] == index).to(state.dtype)[..., None]
        parts = split_state(self._table, state)
        sums, context = self.encoder(parts, is_chosen)
        option = self.option(self.options[action])
        x = (sums + option[:, None]).relu_()
        x = (x + self.hidden(x)).relu_()
        changes, difference = self.row_output(x).float().chunk(2, 2)
        pooled = [(x * is_chosen).sum(1), x.amax(1), x.mean(1), context + option]
        summary = self.summary_output(self.summary(torch.cat(pooled, 1)))
        reward, continues, others, more = summary.float().split(self._parts, 1)
        with torch.no_grad():
            is_flag = self.is_flag[: self._table.num_columns]
            step = torch.where(is_flag, 1.0 - 2.0 * parts.rows, difference)
            after = parts.rows + step * (changes - COPY_LOGIT).sigmoid()
        reward = reward + REWARD_PER_ROW * self._row_rewards(x, parts.rows, after, is_chosen)
        return Changes(
            state,
            torch.cat([changes.flatten(1), others], 1) - COPY_LOGIT,
            torch.cat([difference.flatten(1), more], 1),
            REWARD_UNIT * reward[:, 0],
            continues[:, 0] + COPY_LOGIT,
        )

    def _row_rewards(self, x: Tensor, before: Tensor, after: Tensor, is_chosen: Tensor) -> Tensor:
        """Returns a sum `[B, 1]` over the rows, from their entries `[B, N, F]` around the action.

        A row's cost is often a simple function of its next entries, as a late job's is.
        """
        chosen = (before * is_chosen).sum(1, keepdim=True).expand_as(before)
        entries = self.row_reward_entries(torch.cat([before, after, chosen], 2))
        hidden = self.row_reward_hidden((entries + self.row_reward_context(x)).relu_()).relu_()
        total: Tensor = self.row_reward_output(hidden.sum(1))
        return total

    def outcome(self, prediction: Changes, chance: Tensor | None = None) -> Outcome:
        """Samples the flags as a grid's planes are, and gives other entries their mean changes.

        Args:
            chance: `[B]` uniform random numbers that decide the outcomes; by default `MEDIAN`.
        """
        table, size = self._table, prediction.changes.shape[1]
        before, fixed = prediction.state[:, :size], prediction.state[:, size:]
        chance = torch.full_like(before[:, 0], MEDIAN) if chance is None else chance
        offset = sampling_offset(chance)
        changes = F.threshold(prediction.changes.detach().sigmoid(), NEGLIGIBLE, 0.0)
        expected = torch.where(self.is_flag, (before - changes).abs(), 0.0)
        rows, features = expected.split([size - table.num_features, table.num_features], 1)
        rows = sample_systematically(rows.unflatten(1, (table.num_rows, -1)), offset)
        flags = torch.cat([rows.flatten(1), (features + offset[:, None]).floor()], 1)
        numbers = before + (changes + offset[:, None]).floor() * prediction.difference.detach()
        following = torch.cat([torch.where(self.is_flag, flags, numbers), fixed], 1)
        return Outcome(following, prediction.reward, prediction.continues.sigmoid())

    def losses(self, prediction: Changes, real: Outcome) -> dict[str, Tensor]:
        """Returns the losses of the next state, the reward and the end."""
        assert real.reward is not None and real.continues is not None
        difference = (real.state - prediction.state)[:, : prediction.changes.shape[1]]
        changed = (difference.abs() > UNCHANGED).to(difference.dtype)
        which = F.binary_cross_entropy_with_logits(prediction.changes, changed, reduction="none")
        counted = changed * ~self.is_flag
        errors = _huber(prediction.difference - difference, NUMBER_PRECISION) * counted
        frame = which.sum(1) + errors.sum(1) / counted.sum(1).clamp(min=1.0)
        end = F.binary_cross_entropy_with_logits(
            prediction.continues, real.continues, reduction="none"
        )
        reward = _huber(prediction.reward - real.reward, REWARD_PRECISION)
        return {"next_frame": frame * real.continues, "reward": reward, "frame_end": end}


def _huber(error: Tensor, precision: float) -> Tensor:
    zeros = torch.zeros_like(error)
    return F.huber_loss(error / precision, zeros, reduction="none", delta=QUADRATIC)
