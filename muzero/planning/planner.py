"""Follows the paths of a graph search, and searches again when one runs out or proves wrong.

Shapes: `B` episodes, `A` actions, `W` words of a state.
"""

import zlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from mcts.base import BoolArray
from mcts.graph import Graph, GraphSearch, Path
from mcts.graph.storage import States, node_bytes
from muzero.planning.model import PackedModel

MIN_WIDTH = 16
"""See `GraphSettings`."""
MAX_BYTES = 2**28
"""Limits the graphs that are searched together, and also those that are kept between moves."""


class Move(NamedTuple):
    """One step of a plan."""

    key: int
    """The checksum of the state in which it is due."""
    action: int
    value: float
    """The return that the plan predicts from that state on."""


@dataclass(slots=True, eq=False)
class Plan:
    """What a `Planner` keeps about one episode."""

    moves: list[Move] = field(default_factory=list)
    """From the current position on."""
    num_moves: int = 0
    num_simulations: int = 0
    """These two count from the start of the episode."""
    last_action: int | None = None
    graph: Graph | None = None

    def is_valid(self, key: int, legal: BoolArray) -> bool:
        """Returns whether it has a legal move for the state with this `state_key`."""
        return bool(self.moves and self.moves[0].key == key and legal[self.moves[0].action])

    def advance(self, action: int) -> None:
        """Records the move that was played."""
        del self.moves[:1]
        self.num_moves += 1
        self.last_action = action


class Planner:
    """Keeps the plans of episodes valid.

    An episode may spend `num_simulations` from its start, and `simulations_per_move` more with each
    move. Most of the search thus precedes the first move, which may be irreversible.

    Args:
        max_moves: The time limit of an episode.
        keeps_graphs: Whether later searches continue a graph. The weights must then stay the same.
        least_simulations: An episode that has fewer to spend goes without a plan.
        is_due: Ends all searches once it returns True.
    """

    def __init__(
        self,
        model: PackedModel,
        *,
        num_simulations: int,
        simulations_per_move: int,
        max_moves: int | None,
        keeps_graphs: bool,
        least_simulations: int = 1,
        is_due: Callable[[], bool] = lambda: False,
    ) -> None:
        self.model = model
        self.num_simulations = num_simulations
        self.total_simulations = 0
        """Of all searches so far."""
        self.was_interrupted = False
        """Whether `is_due` has ended a search."""
        self._least = least_simulations
        self._is_due = is_due
        self._per_move = simulations_per_move
        self.max_moves = max_moves
        self._keeps_graphs = keeps_graphs
        self._settings = replace(model.settings, min_width=MIN_WIDTH)
        self._kept: dict[Plan, int] = {}
        """The bytes of each kept graph, from the oldest search to the newest."""

    def limited(self, max_moves: int | None, is_due: Callable[[], bool]) -> "Planner":
        """Returns a new planner with the same model and budgets, and these limits."""
        return Planner(
            self.model,
            num_simulations=self.num_simulations,
            simulations_per_move=self._per_move,
            max_moves=max_moves,
            keeps_graphs=self._keeps_graphs,
            least_simulations=self._least,
            is_due=is_due,
        )

    def update(self, plans: Sequence[Plan], states: States, legal: BoolArray) -> None:
        """Makes each plan start at its episode's state. It is empty if the search finds no way."""
        due = []
        for row, plan in enumerate(plans):
            if plan.graph is not None and plan.graph.room <= self._per_move:
                self._release(plan)
            if plan.graph is not None:
                plan.graph.move(plan.last_action, states[row], legal[row])
            plan.last_action = None
            if not plan.is_valid(state_key(states[row]), legal[row]):
                plan.moves = []
                if self._budget(plan) >= self._least:
                    due.append(row)

        largest = self.num_simulations * node_bytes(legal.shape[1], states.shape[1])
        size = max(MAX_BYTES // largest, 1)
        for first in range(0, len(due), size):
            rows = due[first : first + size]
            self._search([plans[row] for row in rows], states[rows], legal[rows])

    def forget(self) -> None:
        """Releases all graphs."""
        for plan in list(self._kept):
            self._release(plan)

    def _search(self, plans: list[Plan], states: States, legal: BoolArray) -> None:
        graphs = [
            plan.graph or Graph(self._settings, state, mask)
            for plan, state, mask in zip(plans, states, legal, strict=True)
        ]
        budgets = [self._budget(plan) for plan in plans]
        search = GraphSearch(graphs, budgets, [self._moves_left(plan) for plan in plans])
        self._run(search)
        for plan, graph, spent in zip(plans, graphs, search.num_simulations, strict=True):
            path = self._choose(graph)
            plan.moves = [] if path is None else self._moves(path)
            plan.num_simulations += spent
            self.total_simulations += spent
            self._release(plan)
            if self._keeps_graphs and not self.was_interrupted:
                self._keep(plan, graph)

    def _run(self, search: GraphSearch) -> None:
        while not self.was_interrupted and (edges := search.select()) is not None:
            search.update(self.model.step(*edges))
            self.was_interrupted = self._is_due()

    def _choose(self, graph: Graph) -> Path | None:
        path = graph.best_path()
        if path is None or path.ends:
            return path
        # The last moves of an unfinished path have had the least lookahead.
        length = (len(path.actions) + 1) // 2
        return Path(path.states[:length], path.actions[:length], path.values[:length], ends=False)

    def _moves(self, path: Path) -> list[Move]:
        values = path.values + self.model.idle_value
        return list(
            map(
                Move,
                map(state_key, path.states),
                path.actions.tolist(),
                values.tolist(),
                strict=False,
            )
        )

    def _budget(self, plan: Plan) -> int:
        earned = self.num_simulations + self._per_move * plan.num_moves
        return min(max(earned - plan.num_simulations, 1), self.num_simulations)

    def _moves_left(self, plan: Plan) -> int | None:
        # The caller's environment may allow more moves than that of training.
        left = (self.max_moves or 0) - plan.num_moves
        return left if left > 0 else None

    def _keep(self, plan: Plan, graph: Graph) -> None:
        self._kept[plan] = graph.nbytes
        plan.graph = graph
        while sum(self._kept.values()) > MAX_BYTES:
            self._release(next(iter(self._kept)))

    def _release(self, plan: Plan) -> None:
        self._kept.pop(plan, None)
        plan.graph = None


def state_key(state: States) -> int:
    """Returns the checksum of one packed state `[W]`."""
    return zlib.crc32(state.tobytes())
