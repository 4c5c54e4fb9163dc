"""A network that predicts a board's next frame from its frame and a move on one of its squares.

Shapes: `B` batch size, `P` planes of a frame, `H, W` board size, `N = H W` squares. Boards are
`[B, N, channels]`, and the index `N` stands for a square off the board.
"""

from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional as F

DIRECTIONS = ((0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, -1), (1, -1), (-1, 1))
"""Row and column steps. Opposite ones are adjacent, and the diagonal ones come last."""
RAY_HIDDEN_SIZE = 64
MAX_COUNT = 4
"""`RegionCounts` does not distinguish higher counts."""
OUTPUT_GAIN = 3.0
GATE_GAIN = 4.0
REGION_GAIN = 3.0
"""With these factors, outputs and gates saturate quickly at the learning rate of the values."""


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


class MoveRays(nn.Module):
    """One MLP reads each of the eight rays that start at the move, and writes to the same squares.

    All squares and directions share its weights, so it soon learns even rare long captures.
    """

    rays: Tensor

    def __init__(self, num_planes: int, height: int, width: int) -> None:
        super().__init__()
        num_squares, length = height * width, max(height, width) - 1
        rays = torch.full((num_squares + 1, len(DIRECTIONS), length), num_squares)
        for square in range(num_squares):
            for index, direction in enumerate(DIRECTIONS):
                ray = _ray(square, direction, height, width)
                rays[square, index, : len(ray)] = torch.tensor(ray, dtype=torch.int64)
        self.register_buffer("rays", rays.flatten(1), persistent=False)
        size = length * num_planes
        self.mlp = nn.Sequential(
            nn.Linear(size, RAY_HIDDEN_SIZE), nn.ReLU(), nn.Linear(RAY_HIDDEN_SIZE, size)
        )

    def forward(self, squares: Tensor, action: Tensor) -> Tensor:
        """Maps boards `[B, N, P]` and actions `[B]` to `[B, N, P]`, which is 0 off the rays."""
        padded = F.pad(squares, (0, 0, 0, 1))
        index = self.rays[action][..., None].expand(-1, -1, squares.shape[2])
        rays = padded.gather(1, index)
        change = self.mlp(rays.unflatten(1, (len(DIRECTIONS), -1)).flatten(2)).view_as(rays)
        return torch.zeros_like(padded, dtype=change.dtype).scatter(1, index, change)[:, :-1]


class LineScan(nn.Module):
    """A gated linear recurrence along every row, column and diagonal, in both directions.

    It detects patterns of any length, such as a run of the opponent's pieces that ends in one's
    own. Each square receives the states of its eight neighbors. The output layer reads their sums
    and the products of opposite ones, separately for straight and diagonal lines.

    Args:
        size: Channels of the recurrent state; even.
    """

    senders: Tensor
    """`[steps, lines]` the square that each line reads at each step."""
    received: Tensor
    """`[8 N]` for each direction and square, the flat index in `senders` of its neighbor."""

    def __init__(
        self, num_inputs: int, size: int, num_outputs: int, height: int, width: int
    ) -> None:
        super().__init__()
        num_squares = height * width
        lines = [
            (index, start, ray)
            for index, (down, right) in enumerate(DIRECTIONS)
            for start in range(num_squares)
            if not _ray(start, (-down, -right), height, width)
            and (ray := _ray(start, (down, right), height, width))
        ]
        senders = torch.zeros(max(height, width) - 1, len(lines), dtype=torch.int64)
        received = torch.full((len(DIRECTIONS), num_squares), senders.numel())
        for line, (index, start, ray) in enumerate(lines):
            senders[: len(ray), line] = torch.tensor([start, *ray[:-1]])
            received[index, ray] = torch.arange(len(ray)) * len(lines) + line
        self.register_buffer("senders", senders, persistent=False)
        self.register_buffer("received", received.flatten(), persistent=False)
        self.gates = nn.ModuleList(nn.Linear(num_inputs, size) for _ in range(3))
        self.output = nn.Linear(3 * size, num_outputs)

    def messages(self, squares: Tensor) -> Tensor:
        """Returns the states `[8, N, B, size]` that arrive at each square; 0 from off the board."""
        # With the squares as the first axis, indexing copies long contiguous blocks.
        x, order = squares.transpose(0, 1).contiguous(), self.senders.flatten()
        keeps, adds, sends = (
            (GATE_GAIN * gate(x))
            .sigmoid()
            .index_select(0, order)
            .unflatten(0, self.senders.shape)
            .unbind()
            for gate in self.gates
        )
        state = adds[0]
        sent = [sends[0] * state]
        for keep, add, send in zip(keeps[1:], adds[1:], sends[1:], strict=True):
            state = torch.addcmul(add, keep, state)
            sent.append(send * state)
        arrived = torch.cat((*sent, torch.zeros_like(state[:1]))).index_select(0, self.received)
        return arrived.unflatten(0, (len(DIRECTIONS), -1))

    def forward(self, squares: Tensor) -> Tensor:
        """Maps `[B, N, num_inputs]` to `[B, N, num_outputs]`."""
        arrived = self.messages(squares).unflatten(0, (2, 2, 2))  # is diagonal, axis, sign
        first, second = arrived.chunk(2, -1)
        sums, products = arrived.sum((1, 2)), (first * second.flip(2)).sum((1, 2))
        output: Tensor = self.output(torch.cat((*sums.unbind(), *products.unbind()), -1))
        return output.transpose(0, 1)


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
            [square, *((*_ray(square, step, height, width), square)[0] for step in DIRECTIONS[:4])]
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


def _ray(square: int, direction: tuple[int, int], height: int, width: int) -> list[int]:
    """Returns the squares after `square` in a direction, up to the edge of the board."""
    (row, column), ray = divmod(square, width), []
    while (
        0 <= (row := row + direction[0]) < height and 0 <= (column := column + direction[1]) < width
    ):
        ray.append(row * width + column)
    return ray


def to_squares(image: Tensor) -> Tensor:
    """Reshapes `[B, channels, H, W]` to `[B, N, channels]`."""
    return image.permute(0, 2, 3, 1).flatten(1, 2)


def to_image(squares: Tensor, board: Sequence[int]) -> Tensor:
    """Reshapes `[B, N, channels]` to channels-last `[B, channels, H, W]`, given `(H, W)`."""
    return squares.unflatten(1, tuple(board)).permute(0, 3, 1, 2)
