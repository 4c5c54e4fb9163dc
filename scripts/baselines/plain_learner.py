"""The plain learner: an MLP that values the position after every legal move, as in TD-Gammon.

It learns from the λ-returns of self-play. It has no policy, board or model, and uses the true
rules. Values are those of player 0, but the network predicts that of the player to move.
"""

import math
import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import accumulate

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor, nn
from torch.nn import functional

from baselines.plain_positions import Position, Rules
from muzero.learner.muon import Muon

Values = npt.NDArray[np.float64]

WIDTH = 128
NUM_GAMES = 64
SEGMENT_LENGTH = 16
BATCH_SIZE = 128
LEARNING_RATE = 2e-3
LAMBDA = 0.8
TEMPERATURE = 0.02
TEMPERATURE_WITH_CHANCE = 0.005
"""Lower, because the dice explore too."""
CHILDREN_WITH_CHANCE = 16
"""Self-play samples a position's chance events until it has about this many children."""
SAMPLES_PER_ROUND = 6
"""Of a move in play, between two looks at the clock."""
DISCOUNT = 0.99
"""Makes the search for play prefer a quick win."""


class ValueNetwork(nn.Module):
    """An MLP with one residual block, whose output starts at zero."""

    def __init__(self, num_inputs: int) -> None:
        super().__init__()
        self.stem = nn.Linear(num_inputs, WIDTH)
        self.first = nn.Linear(WIDTH, WIDTH)
        self.second = nn.Linear(WIDTH, WIDTH)
        self.head = nn.Linear(WIDTH, 1)
        for zeroed in (self.second.weight, self.head.weight, self.head.bias):
            nn.init.zeros_(zeroed)

    def forward(self, inputs: Tensor) -> Tensor:
        """Returns the values `[B]` of the players to move."""
        hidden = self.stem(inputs).relu()
        hidden = hidden + self.second(self.first(functional.layer_norm(hidden, [WIDTH])).relu())
        values: Tensor = self.head(hidden)[:, 0].tanh()
        return values


@dataclass
class _Node:
    """An expanded position of the search for play."""

    sign: int
    children: list[Position]
    values: Values
    expanded: dict[int, "_Node"] = field(default_factory=dict)

    @property
    def best(self) -> int:
        return int((self.sign * self.values).argmax())


def _sign(position: Position) -> int:
    return 1 - 2 * position.player


def _starts(lengths: list[int]) -> list[int]:
    return [0, *accumulate(lengths[:-1])]


def lambda_returns(values: Values, results: Values) -> Values:
    """Returns the targets `[T, games]`.

    Args:
        values: `[T + 1, games]` of the position before each move, and after the last.
        results: `[T, games]` of the games that these moves ended, and NaN for the others.
    """
    targets = np.empty_like(results)
    following = values[-1]
    for step in reversed(range(len(results))):
        mixed = (1 - LAMBDA) * values[step + 1] + LAMBDA * following
        targets[step] = following = np.where(np.isnan(results[step]), mixed, results[step])
    return targets


class PlainLearner:
    """Trains by self-play, and plays with a time per move."""

    def __init__(self, rules: Rules, *, has_chance: bool, seed: int) -> None:
        self.rules = rules
        self._has_chance = has_chance
        self._rng = random.Random(seed)
        self._noise = np.random.default_rng(seed)
        torch.manual_seed(seed)
        self.network = ValueNetwork(rules.encode([rules.start(self._rng)]).shape[1])

    def train(self, progress: Callable[[int], float]) -> int:
        """Trains until `progress(moves so far)` reaches 1, and returns the number of moves."""
        network = self.network
        matrices = [layer.weight for layer in (network.stem, network.first, network.second)]
        others = [x for x in network.parameters() if all(x is not matrix for matrix in matrices)]
        optimizer = Muon([{"params": group} for group in (matrices, others)], fused=True)
        games = [self.rules.start(self._rng) for _ in range(NUM_GAMES)]

        num_moves = 0
        while (done := progress(num_moves)) < 1:
            for group in optimizer.param_groups:  # it falls in the second half
                group["lr"] = LEARNING_RATE * min(1.0, 2 * (1 - done))
            inputs, targets = self._self_play(games)
            for batch in torch.randperm(len(inputs)).split(BATCH_SIZE):
                optimizer.zero_grad()
                functional.mse_loss(network(inputs[batch]), targets[batch]).backward()
                optimizer.step()
            num_moves += len(inputs)
        return num_moves

    def choose(self, position: Position, seconds: float) -> int:
        """Returns the best move after this much CPU time.

        It searches by best-first minimax, or with chance samples more outcomes of each move.
        """
        deadline = time.process_time() + seconds
        moves = self.rules.moves(position)
        if self._has_chance:
            totals = np.zeros(len(moves))
            while True:
                children = self._children(position, moves, SAMPLES_PER_ROUND)
                totals += self._values(children).reshape(len(moves), -1).sum(axis=1)
                if time.process_time() >= deadline:
                    return moves[int((_sign(position) * totals).argmax())]

        root = self._expand(position)
        while time.process_time() < deadline and self._deepen(root):
            pass
        return moves[root.best]

    def _self_play(self, games: list[Position]) -> tuple[Tensor, Tensor]:
        """Advances `games` by a segment, and returns its inputs and the movers' targets."""
        played: list[Position] = []
        values = np.empty((SEGMENT_LENGTH + 1, len(games)))
        results = np.full((SEGMENT_LENGTH, len(games)), math.nan)
        for step in range(SEGMENT_LENGTH):
            played += games
            moves, values[step] = self._explore(games)
            for index, move in enumerate(moves):
                games[index] = self.rules.play(games[index], move, self._rng.random())
                if games[index].is_over:
                    results[step, index] = np.sign(games[index].score)
                    games[index] = self.rules.start(self._rng)
        values[-1] = self._values(games)

        targets = lambda_returns(values, results).ravel() * [_sign(each) for each in played]
        return torch.from_numpy(self.rules.encode(played)), torch.from_numpy(targets).float()

    def _explore(self, games: Sequence[Position]) -> tuple[list[int], Values]:
        """Returns a noisy best move for each position, and the position's value."""
        options = [self.rules.moves(position) for position in games]
        children: list[Position] = []
        samples: list[int] = []
        for position, moves in zip(games, options, strict=True):
            num_samples = max(CHILDREN_WITH_CHANCE // len(moves), 1) if self._has_chance else 1
            children += self._children(position, moves, num_samples)
            samples += [num_samples] * len(moves)

        # One array holds the moves of all games, each valued for its mover.
        counts = [len(moves) for moves in options]
        starts = _starts(counts)
        signs = np.array([_sign(position) for position in games])
        totals = np.add.reduceat(self._values(children), _starts(samples))
        values = np.repeat(signs, counts) * totals / samples

        temperature = TEMPERATURE_WITH_CHANCE if self._has_chance else TEMPERATURE
        noisy = values + self._noise.gumbel(0, temperature, len(values))
        chosen = [
            moves[noisy[start : start + len(moves)].argmax()]
            for moves, start in zip(options, starts, strict=True)
        ]
        if self._has_chance:  # the best of sampled values has seen its dice
            return chosen, self._values(games)
        return chosen, signs * np.maximum.reduceat(values, starts)

    def _children(self, position: Position, moves: list[int], num_samples: int) -> list[Position]:
        """Plays each move with the same stratified samples of chance."""
        offset = self._rng.random()
        lucks = [(index + offset) / num_samples for index in range(num_samples)]
        return [self.rules.play(position, move, luck) for move in moves for luck in lucks]

    @torch.no_grad()
    def _values(self, positions: Sequence[Position]) -> Values:
        predicted = self.network(torch.from_numpy(self.rules.encode(positions))).tolist()
        return np.array(
            [
                np.sign(position.score) if position.is_over else _sign(position) * value
                for position, value in zip(positions, predicted, strict=True)
            ]
        )

    def _expand(self, position: Position) -> _Node:
        children = self._children(position, self.rules.moves(position), 1)
        discounts = [1.0 if child.is_over else DISCOUNT for child in children]
        return _Node(_sign(position), children, self._values(children) * discounts)

    def _deepen(self, node: _Node) -> bool:
        """Expands the end of the best line. Returns False if that line ends the game."""
        index = node.best
        if node.children[index].is_over:
            return False
        if index not in node.expanded:
            node.expanded[index] = self._expand(node.children[index])
        elif not self._deepen(node.expanded[index]):
            return False
        below = node.expanded[index]
        node.values[index] = DISCOUNT * below.values[below.best]
        return True
