"""A transition over the rows and columns of a board, designed for 2048.

Shapes: `B` batch size, `C, H, W` shape of a board.
"""

from torch import Tensor, nn

from muzero.frozen.networks.conditioning import ActionGate


class LineTransition(nn.Module):
    """For boards: one MLP reads each row and another each column, and their outputs are added.

    Unlike a stack of 3x3 convolutions, it sees a whole line at once, along which pieces slide,
    drop and flip in many games.
    """

    def __init__(
        self, shape: tuple[int, ...], width: int, num_actions: int, factors: tuple[int, ...]
    ) -> None:
        super().__init__()
        num_planes, height, board_width = shape
        self.rows, self.columns = (
            _LineNetwork(length * num_planes, width, num_actions, factors)
            for length in (board_width, height)
        )

    def forward(self, frame: Tensor, action: Tensor) -> Tensor:
        """Returns the change `[B, C, H, W]` of boards under actions `[B]`."""
        by_row: Tensor = self.rows(frame.permute(0, 2, 3, 1), action).permute(0, 3, 1, 2)
        return by_row + self.columns(frame.permute(0, 3, 2, 1), action).permute(0, 3, 2, 1)


class _LineNetwork(nn.Module):
    def __init__(self, size: int, width: int, num_actions: int, factors: tuple[int, ...]) -> None:
        super().__init__()
        self.layers = nn.ModuleList([nn.Linear(size, width), nn.Linear(width, width)])
        self.gates = nn.ModuleList(
            ActionGate(num_actions, factors, width, 0.1) for _ in self.layers
        )
        self.output = nn.Linear(width, size)

    def forward(self, lines: Tensor, action: Tensor) -> Tensor:
        """Maps `[B, lines, cells, C]` to the same shape."""
        x = lines.flatten(2)
        for layer, gate in zip(self.layers, self.gates, strict=True):
            x = gate(layer(x), action).relu()
        change: Tensor = self.output(x)
        return change.view(lines.shape)
