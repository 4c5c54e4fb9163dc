"""Features of the rows, columns and diagonals of a board.

Shapes: `B` batch size, `N = H W` squares, `L` lines, `P` planes.
"""

import numpy as np
import torch
from torch import Tensor, nn

from muzero.network.layers import zero_init

NUM_DIRECTIONS = 4
FEATURES_PER_LINE = 2
NUM_LINE_PLANES = NUM_DIRECTIONS * FEATURES_PER_LINE
MIN_LENGTH = 3
"""A convolution already sees a shorter diagonal whole."""
THRESHOLD = 0.5
"""Few units are active at first, so that each can learn one combination of pieces."""
FULL_GAIN = 8.0
"""Input of a plane that fills a line. Full lines are rare, so they have to stand out."""


class Lines(nn.Module):
    """Shows each square what the row, the column and the two diagonals through it hold.

    One MLP reads the sum of the planes over every line. A rule such as "four pieces with a common
    trait" or "two equal cards" is then learned once, whereas convolutions have to learn it for each
    direction and each order of the pieces.

    The MLP also reads how full each plane makes the line, to the fourth power. On sums alone, a
    unit first has to move its threshold between a full line and a nearly full one, which rare
    examples achieve only by luck.
    """

    members: Tensor
    """`[L, N]` 1 where a square belongs to a line."""
    through: Tensor
    """`[4 N, L]` 1 for the line through each square in each direction, if there is one."""

    def __init__(self, height: int, width: int, num_planes: int, hidden_size: int) -> None:
        super().__init__()
        row, column = np.divmod(np.arange(height * width), width)
        labels = np.stack((row, column, row + column, row - column + width), 1)
        labels += (height + width) * np.arange(NUM_DIRECTIONS)
        found, lengths = np.unique(labels, return_counts=True)
        through = torch.tensor(labels[..., None] == found[lengths >= MIN_LENGTH]).float()
        self.register_buffer("members", through.sum(1).T.contiguous(), persistent=False)
        self.register_buffer("through", through.flatten(0, 1), persistent=False)

        self._longest = max(height, width)
        # The sums grow with the board.
        self._gain = 2.0 / self._longest**0.5
        self.hidden = nn.Linear(2 * num_planes, hidden_size)
        nn.init.constant_(self.hidden.bias, -THRESHOLD)
        # Random features would distract the tower from local patterns, as in Connect Four.
        self.output = zero_init(nn.Linear(hidden_size, FEATURES_PER_LINE))

    def forward(self, planes: Tensor) -> Tensor:
        """Maps `[B, N, P]` to `[B, N, NUM_LINE_PLANES]`."""
        # With the squares first, one matrix multiplication serves the whole batch.
        sums = self.members @ planes.transpose(0, 1).flatten(1)
        sums = sums.reshape(-1, planes.shape[2])
        # A score can exceed the range of random games, to which the planes are scaled.
        fullness = (sums / self._longest).square().clamp(max=1.0).square()
        inputs = torch.cat((self._gain * sums, FULL_GAIN * fullness), 1)
        features = self.output(self.hidden(inputs).relu_())

        spread = self.through @ features.reshape(len(self.members), -1)
        spread = spread.reshape(planes.shape[1], NUM_DIRECTIONS, -1, FEATURES_PER_LINE)
        return spread.permute(2, 0, 1, 3).flatten(2)
