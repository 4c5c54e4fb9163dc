"""The one-move search of two-player games, which values every legal move without a tree.

Shapes: `n` positions, `A` actions, `K` most legal moves of a position, `*O` observation shape.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from mcts import SearchSettings
from mcts.base import BoolArray, FloatArray, IntArray
from mcts.search import ESTIMATE_MARGIN, ROUNDING
from muzero.envs.states import Draws, State
from muzero.inference.expanders import Expander, Results


class LegalMoves:
    """The legal moves of `n` positions, each position's at the start of a row of length `K`."""

    def __init__(self, legal: BoolArray) -> None:
        self._shape = legal.shape
        self._rows, self._columns = np.divmod(np.flatnonzero(legal), legal.shape[1])
        self.counts = np.bincount(self._rows, minlength=len(legal))
        """`[n]`."""
        self.exists = np.arange(self.counts.max()) < self.counts[:, None]
        """`[n, K]`."""
        self.actions = self.padded(self._columns.astype(np.int32), 0)
        """`[n, K]`."""

    def lists(self) -> list[list[int]]:
        """Returns the actions of each position."""
        pairs = zip(self.actions.tolist(), self.counts.tolist(), strict=True)
        return [actions[:count] for actions, count in pairs]

    def padded(self, values: npt.NDArray[Any], fill: float) -> npt.NDArray[Any]:
        """Converts one entry for each move to `[n, K]`."""
        rows = np.full(self.exists.shape, fill, values.dtype)
        rows[self.exists] = values
        return rows

    def gathered(self, dense: FloatArray) -> FloatArray:
        """Converts logits `[n, A]` to `[n, K]`, with minus infinity after the last move."""
        return self.padded(dense[self._rows, self._columns], -np.inf)

    def scattered(self, rows: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """Converts `[n, K]` to `[n, A]`, with 0 for illegal actions."""
        dense = np.zeros(self._shape, rows.dtype)
        dense[self._rows, self._columns] = rows[self.exists]
        return dense


class Looked(NamedTuple):
    """The results of a one-move search."""

    action: IntArray
    """`[n]`."""
    policy: FloatArray
    """`[n, A]` Gumbel's improved policy."""
    value: FloatArray
    """`[n]` target for the value, for the player to move."""
    num_moves: IntArray
    """`[n]` moves that were valued."""
    num_results: int
    """Positions that the network valued after those moves."""


class Lookahead:
    """Gumbel MuZero's search with one visit for every legal move (Danihelka et al., 2022).

    Args:
        settings: Of these, it uses the root noise, sigma and the normalization.
        most_draws: The most chance outcomes that are sampled for a move; 1 without chance.
    """

    def __init__(self, expander: Expander, settings: SearchSettings, most_draws: int) -> None:
        self.expander = expander
        self.settings = settings
        self.most_draws = most_draws

    def run(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None,
        rng: np.random.Generator,
        *,
        num_simulations: int | IntArray,
        explores: BoolArray,
        root_value: str,
    ) -> Looked:
        """Searches the observations `[n, *O]` with the masks `[n, A]`.

        Args:
            num_simulations: One number or `[n]`. Those beyond one for each move sample more chance.
            explores: `[n]` where the move is chosen with Gumbel noise.
            root_value: See `SearchConfig.root_value`.
        """
        moves = LegalMoves(legal)
        counts = np.clip(num_simulations // moves.counts, 1, self.most_draws).tolist()
        keys = rng.integers(2**62, size=len(legal)).tolist()
        root, positions = self.expander.roots(observation, states)
        draws = list(map(Draws, counts, keys, strict=True))
        results = self.expander.expand(positions, moves.lists(), draws, is_last=True)
        qvalues = moves.padded(results.qvalues(), 0.0)

        scores = moves.gathered(root.prior_logits) + self.sigma(qvalues, moves.exists)
        policy = softmax(scores)
        noise = self.settings.gumbel_scale * explores[:, None] * rng.gumbel(size=scores.shape)
        wins = self.wins(results, moves)
        scores = np.where(wins | ~wins.any(axis=1, keepdims=True), scores + noise, -np.inf)
        chosen = np.arange(len(legal)), scores.argmax(axis=1)

        if root_value == "best":
            value = qvalues[chosen]
        elif root_value == "policy":
            value = (policy * qvalues).sum(axis=1)
        else:
            value = (root.value + qvalues.sum(axis=1)) / (1 + moves.counts)
        # The best move of a sample has seen its dice, so it is worth more than any real choice.
        is_sampled = moves.padded(results.is_sampled, False).any(axis=1)
        value = np.where(is_sampled, root.value, value).astype(np.float32)
        target = moves.scattered(policy.astype(np.float32))
        num_moves = moves.counts.astype(np.int32)
        return Looked(moves.actions[chosen], target, value, num_moves, len(results.move))

    def sigma(self, qvalues: FloatArray, exists: BoolArray) -> FloatArray:
        """Converts the Q-values `[n, K]` of the moves that exist to logits."""
        settings = self.settings
        scale = (settings.maxvisit_init + 1.0) * settings.value_scale
        if settings.normalization == "none":
            return scale * qvalues
        if settings.normalization == "bounds":
            return scale * qvalues / (settings.value_max - settings.value_min)
        highest = qvalues.max(axis=1, keepdims=True, where=exists, initial=-np.inf)
        lowest = qvalues.min(axis=1, keepdims=True, where=exists, initial=np.inf)
        span = np.maximum(highest - lowest, max(settings.min_value_range, 1e-12))
        logits: FloatArray = scale * (qvalues - highest) / span
        return logits

    def wins(self, results: Results, moves: LegalMoves) -> BoolArray:
        """Returns `[n, K]` the moves that win at once, unless another promises clearly more.

        Both the prior and a value that overshoots would otherwise let a player put off a win.
        """
        settings = self.settings
        if settings.winning_return is None:
            return np.zeros_like(moves.exists)
        ends = (results.discount == 0.0) | (settings.win_tolerance > 0.0)
        paid = np.bincount(results.move, results.weight * results.reward * ends)
        reward = moves.padded(paid * ~results.is_sampled, 0.0)  # a gamble may win in every draw
        estimate = moves.padded(results.qvalues(), -np.inf).max(axis=1)
        return best_wins(reward, estimate, settings)


def best_wins(reward: FloatArray, estimate: FloatArray, settings: SearchSettings) -> BoolArray:
    """Returns `[n, K]` the winning moves with the highest final `reward` `[n, K]`.

    Args:
        estimate: `[n]` the values of the positions. In a game of points, one that promises clearly
            more than its best reward has no winning move.
    """
    winning = settings.winning_return
    assert winning is not None
    least = winning * (1.0 - max(settings.win_tolerance, ROUNDING))
    best = reward.max(axis=1, keepdims=True)
    wins: BoolArray = (reward >= least) & (reward >= best * (1.0 - ROUNDING))
    if not settings.win_is_highest:
        wins &= estimate[:, None] <= best + ESTIMATE_MARGIN * winning
    return wins


def softmax(logits: FloatArray) -> FloatArray:
    """Returns the probabilities of logits `[n, K]`."""
    weights = np.exp(logits - logits.max(axis=1, keepdims=True))
    probabilities: FloatArray = weights / weights.sum(axis=1, keepdims=True)
    return probabilities
