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
SCORE_GAIN = 24.0
"""Factor of the score, whose few weights read means of sparse units."""
COMMON_GAIN = 0.1
"""Factor of what all directions share. That is mostly the number of pieces, and planes such as a
drawn card, so at full strength it would add noise to every value.
"""


class Lines(nn.Module):
    """Shows each square what the row, the column and the two diagonals through it hold.

    One MLP reads the sum of the planes over every line. A rule such as "four pieces with a common
    trait" or "two equal cards" is then learned once, whereas convolutions have to learn it for each
    direction and each order of the pieces.

    The same units add up to a score of the position, with weights for each direction and player.
    Through the tower, "my rows minus your columns" has no gradient until the tower has learned to
    multiply by the player, and it memorizes the games sooner than that.
    """

    members: Tensor
    """`[L, N]` 1 where a square belongs to a line."""
    through: Tensor
    """`[4 N, L]` 1 for the line through each square in each direction, if there is one."""
    means: Tensor
    """`[4, L]` averages the lines of each direction, with the gains."""

    def __init__(self, height: int, width: int, num_planes: int, hidden_size: int) -> None:
        super().__init__()
        row, column = np.divmod(np.arange(height * width), width)
        labels = np.stack((row, column, row + column, row - column + width), 1)
        labels += (height + width) * np.arange(NUM_DIRECTIONS)
        found, lengths = np.unique(labels, return_counts=True)
        through = torch.tensor(labels[..., None] == found[lengths >= MIN_LENGTH]).float()
        self.register_buffer("members", through.sum(1).T.contiguous(), persistent=False)
        self.register_buffer("through", through.flatten(0, 1), persistent=False)
        means = nn.functional.normalize(through.amax(0), p=1.0)
        means = SCORE_GAIN * (means - (1.0 - COMMON_GAIN) * means.mean(0))
        self.register_buffer("means", means, persistent=False)

        # The sums grow with the board.
        self._gain = 2.0 / max(height, width) ** 0.5
        self.hidden = nn.Linear(num_planes, hidden_size)
        nn.init.constant_(self.hidden.bias, -THRESHOLD)
        # Random features would distract the tower from local patterns, as in Connect Four.
        self.output = zero_init(nn.Linear(hidden_size, FEATURES_PER_LINE))
        # With one axis, they are trained by Adam. Muon would scale up the noise of unused ones.
        self.worth = nn.Parameter(torch.zeros(2 * NUM_DIRECTIONS * hidden_size))

    def forward(self, planes: Tensor, player: Tensor) -> tuple[Tensor, Tensor]:
        """Maps `[B, N, P]` to features `[B, N, NUM_LINE_PLANES]` and the mover's score `[B]`."""
        # With the squares first, one matrix multiplication serves the whole batch.
        sums = self.members @ planes.transpose(0, 1).flatten(1)
        sums = self._gain * sums.reshape(-1, planes.shape[2])
        units = self.hidden(sums).relu_()

        spread = self.through @ self.output(units).reshape(len(self.members), -1)
        spread = spread.reshape(planes.shape[1], NUM_DIRECTIONS, -1, FEATURES_PER_LINE)

        means = self.means @ units.reshape(len(self.members), -1)
        means = means.reshape(NUM_DIRECTIONS, -1, units.shape[1])
        worth = self.worth.reshape(2, NUM_DIRECTIONS, -1)[player].transpose(0, 1)
        return spread.permute(2, 0, 1, 3).flatten(2), (means * worth).sum((0, 2))
