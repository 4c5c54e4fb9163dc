"""A network that predicts a board's next frame from its frame and a move on one of its squares.

Shapes: `B` batch size, `P` planes of a frame, `H, W` board size, `N = H W` squares. Boards are
`[B, N, channels]`, and the index `N` stands for a square off the board.
"""

import torch
from torch import Tensor, nn

from muzero.frozen.networks.rays_othello import LineScan, MoveRays
from muzero.frozen.networks.regions_go import RegionCounts
from muzero.network.squares import to_image, to_squares

OUTPUT_GAIN = 3.0
"""With this factor, outputs saturate quickly at the learning rate of the values."""


class BoardTransition(nn.Module):
    """Predicts binary frames in two stages, both of which are trained on the whole next frame.

    The first stage learns which pieces a move changes. The second reads the rounded result, so it
    can learn the planes that depend on the new position, such as its legal moves.

    Args:
        shape: `(P, H, W)`.
        width: Channels of the convolutions.
        num_blocks: Residual convolutions after the first one of each stage.
        scan_size: Channels of the second stage's `LineScan`; 0 leaves it out.
        region_planes: Planes that define the regions of `RegionCounts`; 0 leaves it out.
    """

    marks: Tensor

    def __init__(
        self,
        shape: tuple[int, ...],
        width: int,
        num_blocks: int,
        scan_size: int,
        region_planes: int = 0,
    ) -> None:
        super().__init__()
        num_planes, *board = shape
        num_squares = board[0] * board[1]
        self.rays = MoveRays(num_planes, *board)
        self.first = _Stage(shape, width, num_blocks, 0, region_planes)
        self.second = _Stage(shape, width, num_blocks, scan_size, region_planes)
        marks = torch.eye(num_squares + 1, num_squares)[..., None]  # a pass marks no square
        self.register_buffer("marks", marks, persistent=False)

    def forward(self, frame: Tensor, action: Tensor) -> tuple[Tensor, Tensor]:
        """Returns both stages' logits `[B, P, H, W]`, given such frames and actions `[B]`."""
        squares, mark = to_squares(frame), self.marks[action]
        first = self.first(torch.cat((squares, mark), 2)) + self.rays(squares, action)
        second = self.second(torch.cat(((first > 0.0).to(mark.dtype), mark), 2))
        board = frame.shape[2:]
        return to_image(OUTPUT_GAIN * first, board), to_image(OUTPUT_GAIN * second, board)


class _Stage(nn.Module):
    """Maps a frame and the marked move `[B, N, P + 1]` to logits `[B, N, P]`."""

    def __init__(
        self,
        shape: tuple[int, ...],
        width: int,
        num_blocks: int,
        scan_size: int,
        region_planes: int,
    ) -> None:
        super().__init__()
        num_planes, *self.board = shape
        num_inputs = num_planes + 1
        self.skip = nn.Linear(num_inputs, num_planes)
        self.totals = nn.Linear(num_inputs, width)
        self.conv = nn.Conv2d(num_inputs, width, 3, padding=1)
        self.scan = LineScan(num_inputs, scan_size, width, *self.board) if scan_size else None
        self.regions = (
            RegionCounts(num_inputs, region_planes, width, *self.board) if region_planes else None
        )
        self.blocks = nn.ModuleList(
            nn.Conv2d(width, width, 3, padding=1) for _ in range(num_blocks)
        )
        self.output = nn.Linear(width, num_planes)

    def forward(self, squares: Tensor) -> Tensor:
        x = to_squares(self.conv(to_image(squares, self.board)))
        x = x + self.totals(squares.sum(1, keepdim=True) / self.board[0])
        if self.scan is not None:
            x = x + self.scan(squares)
        if self.regions is not None:
            x = x + self.regions(squares)
        x = to_image(x.relu_(), self.board)
        for block in self.blocks:
            x = x + block(x).relu_()
        logits: Tensor = self.skip(squares) + self.output(to_squares(x))
        return logits
