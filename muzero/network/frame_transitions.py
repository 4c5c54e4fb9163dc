"""Networks that predict how an action changes a frame.

A search takes the best of many predicted frames, so it finds every error, and the model has to be
almost exact. Both networks therefore start from a copy of their input, and the action multiplies
their features instead of only shifting them. `scripts/try_transitions.py` compares them with the
latent dynamics.

Shapes: `B` batch size, `C, H, W` shape of a board, `F` features of a flat frame.
"""

import torch
from torch import Tensor, nn

from muzero.envs.symmetry import Symmetries
from muzero.network.factored import action_rows, init_rows
from muzero.network.layers import zero_init

NUM_OPERATORS = 2
"""Linear maps of the input that a `FeatureTransition` chooses among for each feature."""


class ActionGate(nn.Module):
    """Scales and shifts features by amounts that depend on the action (FiLM).

    Args:
        shift: Factor of the shifts, which must not drown the features.
    """

    def __init__(
        self, num_actions: int, factors: tuple[int, ...], width: int, shift: float = 1.0
    ) -> None:
        super().__init__()
        self.shift = shift
        self.rows = action_rows(num_actions, 2 * width, factors)
        init_rows(self.rows, 0.7)

    def forward(self, x: Tensor, action: Tensor) -> Tensor:
        """Modulates `[B, width]` or `[B, n, width]` by the actions `[B]`."""
        scale, shift = self.rows(action).view(len(x), *[1] * (x.dim() - 2), -1).chunk(2, -1)
        return torch.addcmul(self.shift * shift, x, 1.0 + scale)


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


class Canonical(nn.Module):
    """Applies a board transition in the orientation where the action has its lowest index.

    Actions that a symmetry maps onto each other then share everything that is learned about them.
    """

    cells: Tensor
    inverse: Tensor
    actions: Tensor

    def __init__(self, transition: nn.Module, symmetries: Symmetries) -> None:
        super().__init__()
        self.transition = transition
        cells = torch.tensor(symmetries.cells[symmetries.actions.argmin(0)], dtype=torch.int64)
        actions = torch.tensor(symmetries.actions.min(0), dtype=torch.int64)
        for name, table in (("cells", cells), ("inverse", cells.argsort(1)), ("actions", actions)):
            self.register_buffer(name, table, persistent=False)

    def forward(self, frame: Tensor, action: Tensor) -> Tensor:
        """Returns the change `[B, C, H, W]` of boards under actions `[B]`."""
        change = self.transition(_permuted(frame, self.cells[action]), self.actions[action])
        return _permuted(change, self.inverse[action])


def _permuted(board: Tensor, cells: Tensor) -> Tensor:
    """Takes cell `i` of board `b` from its cell `cells[b, i]`."""
    flat = board.flatten(2)
    return flat.gather(2, cells[:, None].expand_as(flat)).view(board.shape)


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
