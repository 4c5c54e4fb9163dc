"""A network that predicts what a move changes on any board.

Shapes: `B` batch size, `P` planes, `N` squares, `V` squares of a window. A position is `[B, N, P]`,
and the index `N` or `V` stands for a square that does not exist.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.layouts.board.actions import ActionSquares, gather_squares
from muzero.network.changes.categorical import Change
from muzero.network.layers import zero_init
from muzero.network.transition import Outcome

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board

MAX_RADIUS = 8
"""The window reaches this many squares from the move in each direction."""
HIDDEN_SIZE, SQUARE_SIZE, MESSAGE_SIZE, SUMMARY_SIZE = 128, 16, 4, 16
COPY_LOGIT = 4.0
"""An untrained transition predicts that nothing changes, with this logit."""
GAIN = 4.0
"""With this factor, outputs saturate quickly at the learning rate of the values."""
MAX_MIXING_SIZE = 2**16
"""Largest number of weights of the layer that moves squares."""
STAY_LOGIT, MIXING_GAIN = 6.0, 32.0


class WindowTransition(nn.Module):
    """Predicts the position after a move, still in the mover's view, and who moves next.

    1. An MLP reads a window that is centered on the move's square, so all squares share what it
       learns. The move's option scales and shifts its hidden units.
    2. It sends a message to each square of the window. From that and its own content, a subclass
       predicts each square's change.
    3. If moves have few options, each option can also rearrange the squares, by attention with
       learned weights. Moves that shift or rotate a part of the board need this.
    """

    options: Tensor
    window: Tensor
    """`[N + 1, V]` the squares around each square."""
    places: Tensor
    """`[N + 1, N]` the inverse: where each square lies in the window around another."""
    is_binary: Tensor
    is_number: Tensor

    def __init__(self, board: Board, num_features: int) -> None:
        """The MLP reads `num_features` of each square."""
        super().__init__()
        size = board.height * board.width
        num_options = int(board.options.max()) + 1
        window, places = _windows(board.height, board.width)
        tables = {"window": window, "places": places, "is_binary": board.is_binary}
        tables["options"] = board.options
        tables["is_number"] = board.is_number
        self._has_numbers = bool(board.is_number.any())
        self.squares = ActionSquares(board)
        for name, table in tables.items():
            self.register_buffer(name, torch.tensor(table), persistent=False)
        self.read = nn.Linear(window.shape[1] * num_features, HIDDEN_SIZE)
        self.square = nn.Embedding(size + 1, HIDDEN_SIZE)
        self.option = nn.Embedding(2 * num_options, 2 * HIDDEN_SIZE)
        nn.init.normal_(self.square.weight, std=0.1)
        nn.init.normal_(self.option.weight, std=0.5)
        self.hidden = nn.Linear(HIDDEN_SIZE, HIDDEN_SIZE)
        self.send = nn.Linear(HIDDEN_SIZE, (window.shape[1] + 1) * MESSAGE_SIZE)
        self.mixing = None
        if board.num_square_options > 1 and num_options * size**2 <= MAX_MIXING_SIZE:
            stays = STAY_LOGIT / MIXING_GAIN * torch.eye(size)
            self.mixing = nn.Parameter(stays.repeat(num_options, 1, 1))

    def read_window(
        self,
        features: Tensor,
        square: Tensor,
        player: Tensor,
        action: Tensor,
        summary: Tensor | None = None,
    ) -> tuple[Tensor, Tensor]:
        """Returns the MLP's hidden units and its messages `[B, N, MESSAGE_SIZE]`."""
        seen = gather_squares(F.pad(features, (0, 0, 0, 1)), self.window[square])
        scale, shift = self.option(2 * self.options[player, action] + player).chunk(2, 1)
        x = self.read(seen.flatten(1)) + self.square(square)
        if summary is not None:
            x = x + summary
        x = torch.addcmul(shift, x, 1.0 + scale).relu()
        x = x + self.hidden(x).relu()
        return x, gather_squares(self.send(x).unflatten(1, (-1, MESSAGE_SIZE)), self.places[square])

    def changed(self, position: Tensor, change: Tensor, option: Tensor) -> Tensor:
        """Applies a change to the first planes of a position. Binary planes become logits."""
        position = position[..., : change.shape[2]]
        if self._has_numbers:
            change = torch.where(self.is_number, change.mean(1, keepdim=True), change)
        logits = COPY_LOGIT * (2.0 * position - 1.0) + GAIN * change
        result = torch.where(self.is_binary, logits, position + change / GAIN)
        if self.mixing is None:
            return result
        return (MIXING_GAIN * self.mixing).softmax(-1).index_select(0, option) @ result

    def outcome(self, prediction: Change, chance: Tensor | None = None) -> Outcome:
        """Returns the most likely positions and turns."""
        planes = prediction.position.detach()
        position = torch.where(self.is_binary, (planes > 0.0).to(planes.dtype), planes)
        return Outcome(position, stays=prediction.turn > 0.0)

    def errors(self, prediction: Change, real: Outcome) -> Tensor:
        """Returns the loss `[B, N, P]` of each entry of the next position."""
        planes, labels = prediction.position, real.state.clamp(0.0, 1.0)
        binary = F.binary_cross_entropy_with_logits(planes, labels, reduction="none")
        numeric = F.smooth_l1_loss(planes, real.state, reduction="none", beta=0.1)
        errors = torch.where(self.is_binary, binary, numeric)
        # A score counts once. Otherwise a rare change of it would outweigh all other losses.
        return torch.where(self.is_number, errors / planes.shape[1], errors)


class ChangeTransition(WindowTransition):
    """Predicts each square independently, from its message."""

    local_planes: Tensor
    number_planes: Tensor

    def __init__(self, board: Board, num_planes: int, *, pools: bool) -> None:
        """Reads `num_planes` planes, of which it predicts the first ones: those of the board.

        Args:
            pools: Whether the MLP also reads the largest features of all squares. These include
                what the last move changed, wherever that was.
        """
        numbers = np.flatnonzero(board.is_number)
        super().__init__(board, num_planes - len(numbers))
        local = np.setdiff1d(np.arange(num_planes), numbers)
        self.register_buffer("local_planes", torch.tensor(local), persistent=False)
        self.register_buffer("number_planes", torch.tensor(numbers), persistent=False)
        self.numbers = nn.Linear(len(numbers), HIDDEN_SIZE, bias=False) if len(numbers) else None
        self.broadcast = nn.Linear(HIDDEN_SIZE, SQUARE_SIZE + 1)
        self.receive = nn.Linear(num_planes + MESSAGE_SIZE, SQUARE_SIZE)
        self.change = zero_init(nn.Linear(SQUARE_SIZE, board.num_planes))
        self.summary = None
        if pools:
            self.summary = nn.ModuleList(
                [nn.Linear(num_planes, SUMMARY_SIZE), nn.Linear(SUMMARY_SIZE, HIDDEN_SIZE)]
            )

    def forward(self, position: Tensor, player: Tensor | None, action: Tensor) -> Change:
        """Plays the actions `[B]` of the players `[B]`."""
        assert player is not None
        summary = None
        if self.summary is not None:
            summary = self.summary[1](GAIN * self.summary[0](position).amax(1))
        square = self.squares(position, player, action)[:, 0]
        local = position
        if self.numbers is not None:
            local = position.index_select(2, self.local_planes)
            numbers = self.numbers(position[:, 0].index_select(1, self.number_planes))
            summary = numbers if summary is None else summary + numbers
        hidden, messages = self.read_window(local, square, player, action, summary)
        shared, turn = self.broadcast(hidden).split((SQUARE_SIZE, 1), 1)
        own = self.receive(torch.cat((position.to(messages.dtype), messages), 2)) + shared[:, None]
        change = self.change(own.relu_())
        result = self.changed(position, change, self.options[player, action])
        return Change(result, turn[:, 0], hidden=hidden)

    def losses(self, prediction: Change, real: Outcome) -> dict[str, Tensor]:
        """Returns the loss of the next position, summed over the board."""
        return {"next_frame": self.errors(prediction, real).flatten(1).sum(1)}


def _windows(height: int, width: int) -> tuple[np.ndarray, np.ndarray]:
    """Returns `window` and `places`. A move without a square has the window of the center."""
    size = height * width
    up, left = min(height - 1, MAX_RADIUS), min(width - 1, MAX_RADIUS)
    board = np.arange(size).reshape(height, width)
    padded = np.pad(board, ((up, up), (left, left)), constant_values=size)
    views = np.lib.stride_tricks.sliding_window_view(padded, (2 * up + 1, 2 * left + 1))
    window = views.reshape(size, -1)[[*range(size), board[height // 2, width // 2]]]
    places = np.full((size + 1, size + 1), window.shape[1])
    np.put_along_axis(places, window, np.arange(window.shape[1]), 1)
    return window, places[:, :-1]
