"""A layer that computes connected groups of squares, designed for Go's captures and liberties.

Shapes: `B` batch size, `N` squares.
"""

import torch
from torch import Tensor, nn

from muzero.network.squares import DIRECTIONS, ray_from

MAX_COUNT = 4
"""`RegionCounts` does not distinguish higher counts."""
REGION_GAIN = 3.0
"""With this factor, outputs saturate quickly at the learning rate of the values."""


class RegionCounts(nn.Module):
    """Counts each binary channel over a square's region and the squares that touch the region.

    A region is a set of orthogonally connected squares with the same content, such as a chain of
    stones. Convolutions cannot follow such a set far, or count each of its neighbors once.

    Args:
        num_planes: The number of leading channels that give a square's content.
    """

    neighbors: Tensor
    """`[5, N]` each square and its four neighbors. The square itself replaces a missing one."""
    thresholds: Tensor

    def __init__(
        self, num_inputs: int, num_planes: int, num_outputs: int, height: int, width: int
    ) -> None:
        super().__init__()
        self.num_planes, self.num_rounds = num_planes, height + width
        neighbors = [
            [
                square,
                *((*ray_from(square, step, height, width), square)[0] for step in DIRECTIONS[:4]),
            ]
            for square in range(height * width)
        ]
        self.register_buffer("neighbors", torch.tensor(neighbors).T.contiguous(), persistent=False)
        self.register_buffer(
            "thresholds", torch.arange(float(MAX_COUNT))[:, None], persistent=False
        )
        self.output = nn.Linear(MAX_COUNT * num_inputs, num_outputs)

    def labels(self, squares: Tensor) -> Tensor:
        """Returns `[N, B]` the lowest index in each square's region.

        The number of rounds is fixed, so that the network can be exported and captured in a CUDA
        graph. A region that winds further than they reach counts as several.
        """
        content = squares[..., : self.num_planes].permute(1, 2, 0).contiguous()
        differs = (self._around(content) - content).abs().sum(2)
        barrier = differs.int() * len(content)
        labels = self.neighbors[0, :, None].int().expand_as(differs[0])
        for _ in range(self.num_rounds):
            labels = (self._around(labels) + barrier).amin(0)
            labels = labels.gather(0, labels.long())
        return labels.long()

    def counts(self, squares: Tensor) -> Tensor:
        """Maps boards `[B, N, channels]` to counts of the same shape."""
        labels, (batch_size, num_squares, _) = self.labels(squares), squares.shape
        touches = squares.new_zeros(batch_size, num_squares, num_squares)
        totals = touches.scatter_(1, self._around(labels).permute(2, 0, 1), 1.0) @ squares
        rows = labels + num_squares * torch.arange(batch_size, device=labels.device)
        return totals.flatten(0, 1).index_select(0, rows.T.flatten()).view_as(squares)

    def forward(self, squares: Tensor) -> Tensor:
        """Maps `[B, N, num_inputs]` to `[B, N, num_outputs]`."""
        exceeds = (self.counts(squares)[:, :, None] - self.thresholds).clamp_(0.0, 1.0)
        output: Tensor = self.output(REGION_GAIN * exceeds.flatten(2))
        return output

    def _around(self, x: Tensor) -> Tensor:
        """Maps `[N, ...]` to `[5, N, ...]`, the entries of each square and of its neighbors."""
        return x.index_select(0, self.neighbors.flatten()).unflatten(0, self.neighbors.shape)
