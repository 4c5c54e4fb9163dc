"""The search with which a run that looks one move ahead in self-play plays its real games.

It values every legal move, and then deepens the best few. The policy decides nothing that the
values can, because a small network's policy is often much weaker than its values.

Shapes: `n` positions, `A` actions, `K` most legal moves of a position, `m` moves of one position,
`*O` observation shape.
"""

import math
import zlib
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts import RootOutput, SearchOutput
from mcts.base import BoolArray, FloatArray
from mcts.recorded_tree import RecordedTree
from muzero.envs.states import Draws, State
from muzero.inference.expanders import Position
from muzero.inference.lookahead import LegalMoves, Lookahead, softmax
from muzero.inference.move_tree import Leaf, Node

MOST_CANDIDATES = 8
"""The root moves that get more draws, and the most that one round deepens."""
MIN_COMPARED = 2
"""A step that a time limit interrupts counts for the moves that it has finished, if there are this
many. They are the best so far, and their new values can be compared with each other."""
ROOT_DRAWS = 36
"""The draws for those moves: a multiple of a die's faces, and enough to list the rolls of two."""
SIMULATIONS_PER_ROOT_DRAWS = 128
MOST_ROOT_DRAWS = 4 * ROOT_DRAWS
"""Larger searches get multiples of `ROOT_DRAWS`, since depth does not reduce the root's noise."""
NUM_ROUNDS = 4
"""A round leaves room for this many, if later rounds are affordable at all."""
CALL_SIZE = 64
"""The most positions that are expanded together."""
TIMED_CALL_RESULTS = 128
"""A time limit is checked between calls, so those have only about this many results. One position
of backgammon has more, and each takes a step of the game."""
MAX_DEPTH = 128
"""In moves. A learned model may predict a line that never ends, and the tree is recursive."""
TIE_BREAK = 1e-6
"""The weight of the policy's logits if the transitions are exact."""


@dataclass(slots=True)
class _Root:
    """The state of the search of one position."""

    node: Node
    key: int
    bias: FloatArray
    """`[m]` what the policy and any noise add to sigma."""
    candidates: list[int]
    """The moves that may still be deepened and played."""
    budget: int
    """Simulations that are left."""
    num_made: int = 1
    num_rounds: int = 0

    def spend(self, num_simulations: int) -> None:
        """Counts simulations, up to the budget."""
        num_simulations = min(num_simulations, self.budget)
        self.budget -= num_simulations
        self.num_made += num_simulations


class Deepening:
    """Expands, in rounds, the positions that decide the values of the best moves.

    A simulation expands one position: it values all its moves, each over the same draws of chance.
    Without chance, this is best-first minimax (Korf and Chickering, 1996) below each candidate.
    With chance, a round expands every sampled outcome of a candidate, and a move that sits out a
    round is dropped, because values from different depths have different errors.

    Args:
        is_exact: Whether it plays moves with the rules. In a learned model, the policy counts as
            it does in self-play, since it corrects some of the model's errors.
    """

    def __init__(self, lookahead: Lookahead, *, is_exact: bool) -> None:
        self._is_exact = is_exact
        self._lookahead = lookahead
        self._expander = lookahead.expander
        self._num_draws = lookahead.most_draws
        self._max_depth = min(lookahead.settings.max_depth or MAX_DEPTH, MAX_DEPTH)

    def run(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None,
        noise: FloatArray | None = None,
        num_simulations: int | None = None,
        is_due: Callable[[], bool] | None = None,
    ) -> tuple[RootOutput, SearchOutput, RecordedTree]:
        """Searches the observations `[n, *O]`; also returns the tree of the first.

        The draws depend only on the observation, so the same position gets the same move.

        Args:
            noise: `[n, A]` standard Gumbel samples.
            num_simulations: Replaces the settings' number, for one position.
            is_due: Ends the search once it returns True, but not before every move has a value.
        """
        settings = self._lookahead.settings
        budget = num_simulations or settings.num_simulations
        moves = LegalMoves(legal)
        num_entered = budget - 1 if self._max_depth > 1 else 0
        network, positions = self._expander.roots(observation, states, num_entered)
        keys = [zlib.crc32(each.tobytes()) for each in observation]
        actions = moves.lists()
        results = self._expander.expand(positions, actions, [self._draws(key) for key in keys])

        logits = moves.gathered(network.prior_logits)
        bias = logits * (TIE_BREAK if self._is_exact else 1.0)
        if noise is not None:
            bias = bias + settings.gumbel_scale * moves.gathered(noise)
        wins = self._lookahead.wins(results, moves)
        roots = []
        for row, node in enumerate(Node.of_batch(actions, results)):
            count = len(node.actions)
            candidates = np.flatnonzero(wins[row]).tolist() or list(range(count))
            left = 0 if wins[row].any() else budget - 1
            roots.append(_Root(node, keys[row], bias[row, :count], candidates, left))

        is_sampled = moves.padded(results.is_sampled, False).any(axis=1)
        sampled = [row for row in np.flatnonzero(is_sampled) if roots[row].budget > 0]
        if sampled:
            self._resample([roots[x] for x in sampled], [positions[x] for x in sampled], is_due)
        while self._deepen(roots, is_due):
            pass
        return network, *self._report(roots, moves, logits, network.value)

    def _draws(self, *numbers: int, count: int | None = None) -> Draws:
        return Draws(count or self._num_draws, hash(numbers) % 2**62)

    def _ranked(self, root: _Root) -> list[int]:
        """Returns the candidates, best first."""
        qvalues = root.node.qvalues[None]
        scores = root.bias + self._lookahead.sigma(qvalues, np.ones(qvalues.shape, np.bool_))[0]
        return sorted(root.candidates, key=(-scores).tolist().__getitem__)

    def _distinct(self, root: _Root, count: int) -> list[int]:
        """Returns up to `count` of the best candidates. Many games have several equal moves."""
        found: dict[Hashable, int] = {}
        for move in self._ranked(root):
            found.setdefault(root.node.appearance(move), move)
            if len(found) == count:
                break
        return list(found.values())

    def _expand(
        self,
        positions: Sequence[Position],
        actions: Sequence[list[int]],
        draws: Sequence[Draws],
        is_due: Callable[[], bool] | None,
    ) -> list[Node]:
        """Returns the nodes of the positions, or of the first ones if the time runs out."""
        nodes: list[Node] = []
        num_results = 0
        for last, (own, drawn) in enumerate(zip(actions, draws, strict=True), start=1):
            num_results += len(own) * drawn.size
            if last < len(actions) and (is_due is None or num_results < TIMED_CALL_RESULTS):
                continue
            if is_due is not None and is_due():
                break
            part = slice(len(nodes), last)
            results = self._expander.expand(positions[part], actions[part], draws[part])
            nodes += Node.of_batch(actions[part], results)
            num_results = 0
        return nodes

    def _resample(
        self, roots: list[_Root], positions: list[Position], is_due: Callable[[], bool] | None
    ) -> None:
        """Values the best moves again with more draws, and drops the others."""
        multiple = max(roots[0].budget // SIMULATIONS_PER_ROOT_DRAWS, 1)
        count = max(min(ROOT_DRAWS * multiple, MOST_ROOT_DRAWS), self._num_draws)
        parents, actions, draws = [], [], []
        for root, position in zip(roots, positions, strict=True):
            affordable = root.budget * len(root.node.actions) * self._num_draws // count
            root.candidates = self._distinct(root, min(max(affordable, 2), MOST_CANDIDATES))
            parents += [position] * len(root.candidates)
            actions += [[root.node.actions[move]] for move in root.candidates]
            draws += [self._draws(root.key, -1, count=count)] * len(root.candidates)

        nodes = iter(self._expand(parents, actions, draws, is_due))
        for root in roots:
            valued = list(zip(root.candidates, nodes, strict=False))
            if len(valued) < min(len(root.candidates), MIN_COMPARED):
                return
            root.candidates = [move for move, _ in valued]
            for move, node in valued:
                root.node.replace(move, node)
            cost = len(valued) * count / (len(root.node.actions) * self._num_draws)
            root.spend(math.ceil(cost))

    def _deepen(self, roots: list[_Root], is_due: Callable[[], bool] | None) -> bool:
        """Plays one round for all roots. Returns False if there was none, or the time ran out."""
        if is_due is not None and is_due():
            return False
        rounds = [(root, chosen) for root in roots if (chosen := self._choose(root))]
        leaves, draws = [], []
        for root, chosen in rounds:
            for own in chosen.values():
                leaves += own
                # The same outcome of different candidates is followed by the same draws.
                draws += [self._draws(root.key, root.num_rounds, rank) for rank in range(len(own))]

        nodes: list[Node] = []
        for first in range(0, len(leaves), CALL_SIZE):
            part = slice(first, first + CALL_SIZE)
            positions, legal = self._expander.enter([leaf.position for leaf in leaves[part]])
            nodes += self._expand(positions, LegalMoves(legal).lists(), draws[part], is_due)
            if len(nodes) < first + len(positions):
                break

        first = 0
        for root, chosen in rounds:
            last = first + sum(map(len, chosen.values()))
            self._end_round(root, chosen, nodes[first:last])
            first = last
        return bool(rounds) and len(nodes) == len(leaves)

    def _end_round(self, root: _Root, chosen: dict[int, list[Leaf]], nodes: list[Node]) -> None:
        """Backs up the moves of a round whose leaves are all among its first `nodes`."""
        ends = accumulate(map(len, chosen.values()))
        moves = [move for move, end in zip(chosen, ends, strict=True) if end <= len(nodes)]
        if len(moves) < MIN_COMPARED:
            return
        leaves = [leaf for move in moves for leaf in chosen[move]]
        for node, leaf in zip(nodes, leaves, strict=False):
            node.attach(leaf)
        root.spend(len(leaves))
        root.num_rounds += 1
        if self._num_draws > 1:
            root.candidates = moves

    def _choose(self, root: _Root) -> dict[int, list[Leaf]]:
        """Returns the moves of the next round with their leaves, or nothing if the search ends."""
        if root.budget == 0:
            return {}
        chosen: dict[int, list[Leaf]] = {}
        cost = num_open = 0
        share = root.budget // NUM_ROUNDS
        for move in self._distinct(root, MOST_CANDIDATES):
            leaves = list(root.node.leaves(move, self._max_depth))
            if not chosen and not leaves and root.node.qvalues[move] > 0.0:
                break  # the quickest win is the first that is found
            if num_open == 0 and 2 * len(leaves) ** 2 > root.budget:
                share = root.budget  # the next round would have that many leaves
            if cost + len(leaves) > (root.budget if num_open < 2 else share):
                break
            chosen[move] = leaves
            cost += len(leaves)
            num_open += bool(leaves)
        if num_open > 0 and len(chosen) > 1:
            return chosen
        root.budget = 0
        return {}

    def _best(self, root: _Root) -> int:
        """Returns the best of the moves that were deepened, unless that is known not to win."""
        ranked, node = self._ranked(root), root.node
        for move in ranked:
            if next(node.leaves(move, self._max_depth), None) is None:
                return move if node.qvalues[move] > 0.0 else ranked[0]
            if node.expansions[move] > 0:
                return move
        return ranked[0]

    def _report(
        self, roots: list[_Root], moves: LegalMoves, logits: FloatArray, network_value: FloatArray
    ) -> tuple[SearchOutput, RecordedTree]:
        qvalues = moves.padded(np.concatenate([root.node.qvalues for root in roots]), 0.0)
        visits = moves.padded(np.concatenate([root.node.expansions for root in roots]) + 1, 0)
        best = np.arange(len(roots)), np.array([self._best(root) for root in roots])
        value = qvalues[best].astype(np.float32)
        policy = softmax(logits + self._lookahead.sigma(qvalues, moves.exists))
        output = SearchOutput(
            visits=moves.scattered(visits),
            policy=moves.scattered(policy.astype(np.float32)),
            value=value,
            qvalues=moves.scattered(qvalues.astype(np.float32)),
            best_action=moves.actions[best],
            best_value=value,
            depth=np.array(
                [root.node.depth_sum / (1 + root.node.expansions.sum()) for root in roots],
                np.float32,
            ),
            num_simulations=np.array([root.num_made for root in roots], np.int32),
        )
        return output, roots[0].node.recorded(value[0], network_value[0], softmax(logits[:1])[0])
