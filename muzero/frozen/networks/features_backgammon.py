"""A transition over flat frames, designed and tuned for backgammon.

Shapes: `B` batch size, `F` features of a frame.
"""

import torch
from torch import Tensor, nn

from muzero.frozen.networks.conditioning import ActionGate
from muzero.network.layers import zero_init

NUM_OPERATORS = 2
"""Linear maps of the input that a `FeatureTransition` chooses among for each feature."""


class FeatureTransition(nn.Module):
    """For flat frames: an MLP decides where an action applies, and linear maps what it does there.

    A last linear map of that change adds its side effects, such as a captured piece appearing
    elsewhere.

    Args:
        chance_features: Features that show the latest chance outcome. They get their own input
            layer, because they often complete the action, as dice do.
    """

    chance_features: Tensor

    def __init__(
        self,
        size: int,
        width: int,
        num_actions: int,
        factors: tuple[int, ...],
        chance_features: tuple[int, ...],
    ) -> None:
        super().__init__()
        self.register_buffer("chance_features", torch.tensor(chance_features), persistent=False)
        self.input, self.chance = nn.Linear(size, width), nn.Linear(len(chance_features), width)
        self.gate = ActionGate(num_actions, factors, width)
        self.hidden = nn.Sequential(
            nn.LayerNorm(width), nn.ReLU(), nn.Linear(width, width), nn.LayerNorm(width), nn.ReLU()
        )
        self.selection = zero_init(nn.Linear(width, (NUM_OPERATORS + 1) * size))
        self.operators = nn.Linear(size, NUM_OPERATORS * size)
        self.side_effects = zero_init(nn.Linear(size, size))

    def forward(self, frame: Tensor, action: Tensor) -> Tensor:
        """Returns the change `[B, F]` of frames under actions `[B]`."""
        chance = frame.index_select(1, self.chance_features)
        x = self.hidden(self.gate(0.3 * self.input(frame) + 3.0 * self.chance(chance), action))
        selection = 0.3 * self.selection(x).view(len(x), NUM_OPERATORS + 1, -1)
        candidates = self.operators(frame).view(len(x), NUM_OPERATORS, -1)
        change: Tensor = selection[:, 0] + (selection[:, 1:] * candidates).sum(1)
        return change + self.side_effects(change)
