"""Layers through which an action conditions a predicted frame.

A search takes the best of many predicted frames, so it finds every error, and the model has to be
almost exact. Transitions therefore start from a copy of their input, and the action multiplies
their features instead of only shifting them. `scripts/try_transitions.py` compares them with the
latent dynamics.

Shapes: `B` batch size, `C, H, W` shape of a board.
"""

import torch
from torch import Tensor, nn

from muzero.envs.symmetry import Symmetries
from muzero.network.factored import action_rows, init_rows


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
