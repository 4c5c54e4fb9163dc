"""The transition of a board for rules that reach far (`network.pooled_transition`).

Shapes: `B` batch size, `P` planes, `N` squares, `A` actions, `M` squares of one action.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.layouts.board.actions import gather_squares
from muzero.layouts.board.regions import RegionPooling
from muzero.layouts.board.transition import (
    HIDDEN_SIZE,
    MESSAGE_SIZE,
    SQUARE_SIZE,
    WindowTransition,
)
from muzero.network.changes.categorical import Change
from muzero.network.layers import zero_init
from muzero.network.squares import to_image, to_squares
from muzero.network.transition import Outcome

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board

WINDOW_FEATURES = 3
"""The MLP reads a projection of the planes, since its first layer is slow to train."""
OVERVIEW_SIZE = 64
MESSAGE_GAIN = 0.1
"""Messages are sums over many hidden units, and would drown out the planes."""
NUM_COUNTER_CHANGES = 4
_IMPOSSIBLE_LOGIT = -1e4


class PooledTransition(WindowTransition):
    """Lets each square's change depend on its region and on the whole board.

    - A convolution's features are pooled over regions, so a group of any size changes as one.
    - A square can copy the content of the move's square, so all kinds of pieces move alike.
    - A counter, which fills a whole plane, stays, steps up or down, or returns to 0.
    """

    counter_steps: Tensor
    """`[P]`; see `Board`."""

    def __init__(self, board: Board, num_planes: int) -> None:
        """Reads `num_planes` planes, of which it predicts the first ones: those of the board."""
        super().__init__(board, WINDOW_FEATURES)
        self._board = board.height, board.width
        steps = np.zeros(board.num_planes) if board.counter_steps is None else board.counter_steps
        self._has_counters = bool(steps.any())
        self._parts = SQUARE_SIZE, 1, NUM_COUNTER_CHANGES * board.num_planes * self._has_counters
        self.register_buffer("counter_steps", torch.tensor(steps).float(), persistent=False)

        num_inputs = num_planes + 1 + MESSAGE_SIZE
        self.project = nn.Linear(num_planes, WINDOW_FEATURES)
        self.local = nn.Conv2d(num_inputs, SQUARE_SIZE, 3, padding=1)
        self.location = nn.Parameter(0.3 * torch.randn(board.height * board.width, SQUARE_SIZE))
        self.regions = RegionPooling(board)
        self.overview = nn.Linear(HIDDEN_SIZE + SQUARE_SIZE + num_planes, OVERVIEW_SIZE)
        self.broadcast = nn.Linear(OVERVIEW_SIZE, sum(self._parts))
        self.receive = nn.Linear(num_inputs + 2 * SQUARE_SIZE, SQUARE_SIZE)
        self.change = zero_init(nn.Linear(SQUARE_SIZE, board.num_planes))
        self.copy = zero_init(nn.Linear(SQUARE_SIZE, 1))

    def forward(self, position: Tensor, player: Tensor | None, action: Tensor) -> Change:
        """Plays the actions `[B]` of the players `[B]`. Counters keep their present values."""
        assert player is not None
        planes = position[..., : len(self.is_binary)]
        squares = self.squares(position, player, action)
        padded = F.pad(position, (0, 0, 0, 1))
        moved = gather_squares(padded, squares[:, :1])
        marks = torch.zeros_like(padded[..., 0]).scatter(1, squares, 1.0)[:, :-1, None]

        # What each square, its region and the whole board know of the move
        hidden, messages = self.read_window(self.project(position), squares[:, 0], player, action)
        inputs = torch.cat((position, marks, MESSAGE_GAIN * messages.to(position.dtype)), 2)
        local = (to_squares(self.local(to_image(inputs, self._board))) + self.location).relu()
        region = self.regions(planes, local).tanh()
        overview = self.overview(torch.cat((hidden, local.amax(1), moved[:, 0]), 1)).relu()
        shared, turn, counters = self.broadcast(overview).split(self._parts, 1)

        own = (self.receive(torch.cat((inputs, local, region), 2)) + shared[:, None]).relu()
        change = self.change(own) + self.copy(own) * (moved[..., : planes.shape[2]] - planes)
        result = self.changed(planes, change, self.options[player, action])
        if not self._has_counters:
            return Change(result, turn[:, 0], hidden=hidden)
        result = torch.where(self.counter_steps > 0.0, planes, result)
        return Change(result, turn[:, 0], counters.unflatten(1, (-1, NUM_COUNTER_CHANGES)), hidden)

    def outcome(self, prediction: Change, chance: Tensor | None = None) -> Outcome:
        """Returns the most likely positions and turns."""
        outcome = super().outcome(prediction)
        if prediction.counters is None:
            return outcome
        chosen = prediction.counters.argmax(2, keepdim=True)
        values = self._candidates(prediction).gather(2, chosen).transpose(1, 2)
        return outcome._replace(state=torch.where(self.counter_steps > 0.0, values, outcome.state))

    def losses(self, prediction: Change, real: Outcome) -> dict[str, Tensor]:
        """Returns the loss of the next position, summed over the board. A counter counts once."""
        by_plane = self.errors(prediction, real).sum(1)
        if prediction.counters is not None:
            distance = (self._candidates(prediction) - real.state[:, 0, :, None]).abs()
            # Near 0, several changes give the same value.
            tolerance = distance.amin(2, keepdim=True) + self.counter_steps[:, None] / 2
            likelihoods = prediction.counters.float().log_softmax(2)
            right = likelihoods.masked_fill(distance > tolerance, _IMPOSSIBLE_LOGIT).logsumexp(2)
            by_plane = torch.where(self.counter_steps > 0.0, -right, by_plane)
        return {"next_frame": by_plane.sum(1)}

    def _candidates(self, prediction: Change) -> Tensor:
        """Returns the values `[B, P, NUM_COUNTER_CHANGES]` that each counter may have next."""
        now = prediction.position[:, 0].detach()
        steps = self.counter_steps
        values = torch.stack((now, now + steps, now - steps, torch.zeros_like(now)), 2)
        return torch.where(self.is_binary[:, None], values.clamp(0.0, 1.0), values)
