"""Layers that follow straight lines of squares, designed for Othello's captures and legal moves.

Shapes: `B` batch size, `P` planes of a frame, `H, W` board size, `N = H W` squares. Boards are
`[B, N, channels]`, and the index `N` stands for a square off the board.
"""

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.network.squares import DIRECTIONS, ray_from

RAY_HIDDEN_SIZE = 64
GATE_GAIN = 4.0
"""With this factor, gates saturate quickly at the learning rate of the values."""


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
                ray = ray_from(square, direction, height, width)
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
            if not ray_from(start, (-down, -right), height, width)
            and (ray := ray_from(start, (down, right), height, width))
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
