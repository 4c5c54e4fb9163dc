"""Plans toward the moves that the data lack, for tasks whose rewards random play does not find.

A model cannot predict a rule that it has never seen, such as that a key opens a door. It can lead
to the situation in which nobody has tried the action yet. A situation is a pair of adjacent cells,
together with the kinds of objects that the whole grid holds. Kinds that only some levels start
with, such as colours, are left out, because every level would otherwise be new.

Shapes: `n` states, `H, W` grid size, `P` planes, `A` actions, `K` counted situations.
"""

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, IntArray
from mcts.graph import Graph, GraphSearch, Path
from mcts.graph.storage import ILLEGAL, NONE, States
from muzero.planning.model import PackedModel
from muzero.planning.planner import Planner

NUM_COUNTS = 2**20
"""Situations are hashed, so that their counts take this many bytes."""
MAX_COUNT = 255


class Situations:
    """Counts how often each action has been played in each situation."""

    def __init__(self, model: PackedModel) -> None:
        self._model = model
        num_actions = model.network.spec.num_actions
        self.counts = np.zeros((NUM_COUNTS // num_actions, num_actions), np.uint8)
        """`[K, A]`."""
        planes, features = self._split(np.zeros((1, model.num_words), np.uint64))
        self.context_planes = np.ones(planes.shape[3], np.bool_)
        """The planes whose presence anywhere in the grid is part of a situation."""
        rng = np.random.default_rng(0)
        # Small enough that their sums are exact in float64.
        self._of_planes = rng.integers(2**36, size=(planes.shape[3], 4)) * 1.0
        self._of_features = rng.integers(2**36, size=features.shape[1]) * 1.0

    def add(self, states: States, actions: IntArray) -> None:
        """Counts `n` real moves. Those of the first call are taken as the starts of levels."""
        if not self.counts.any():
            is_present = self._split(states)[0].max((1, 2))
            self.context_planes = (is_present == is_present[0]).all(0)
        for situations, action in zip(self._of(states), actions, strict=True):
            counts = self.counts[situations, action]
            self.counts[situations, action] = counts + (counts < MAX_COUNT)

    def rarest(self, states: States) -> npt.NDArray[np.uint8]:
        """Returns `[n, A]` the lowest count of each action among the situations of each state."""
        lowest: npt.NDArray[np.uint8] = self.counts[self._of(states)].min(1)
        return lowest

    def _split(self, states: States) -> tuple[BoolArray, BoolArray]:
        """Returns the planes `[n, H, W, P]` and the features."""
        return self._model.layout.split(self._model.unpack(states))

    def _of(self, states: States) -> npt.NDArray[np.int64]:
        """Returns the situations of each state, one for each pair of adjacent cells."""
        planes, features = self._split(states)
        cells = planes @ self._of_planes
        kinds = planes.any((1, 2)) & self.context_planes
        context = kinds @ self._of_planes[:, 3] + features @ self._of_features
        vertical = cells[:, :-1, :, 0] + cells[:, 1:, :, 1]
        horizontal = cells[:, :, :-1, 2] - cells[:, :, 1:, 1]
        pairs = np.hstack([each.reshape(len(states), -1) for each in (vertical, horizontal)])
        return (pairs + context[:, None]).astype(np.int64) % len(self.counts)


class Explorer(Planner):
    """Searches breadth-first, and takes the path to the rarest move nearby.

    Args:
        familiar_count: If even that move has been played this often, the plan stays empty.
    """

    def __init__(
        self,
        model: PackedModel,
        num_simulations: int,
        simulations_per_move: int,
        familiar_count: int | None = None,
    ) -> None:
        super().__init__(
            model,
            num_simulations=num_simulations,
            simulations_per_move=simulations_per_move,
            max_moves=None,
            keeps_graphs=False,
        )
        self.situations = Situations(model)
        self._familiar_count = familiar_count

    def _run(self, search: GraphSearch) -> None:
        """Treats an untried move as the end of an episode, so that a search stops at the first."""
        while (edges := search.select()) is not None:
            output = self.model.step(*edges)
            counts = self.situations.rarest(edges.state)[np.arange(len(edges.action)), edges.action]
            is_new = counts == 0
            search.update(
                output._replace(
                    reward=is_new.astype(np.float32),
                    discount=output.discount * ~is_new,
                    value=np.ones_like(output.value),
                )
            )

    def _choose(self, graph: Graph) -> Path | None:
        depth = graph.nodes["depth"][:, None]
        is_allowed: BoolArray = graph.arrays.edges["child"][: len(graph)] != ILLEGAL
        counts = self.situations.rarest(graph.states)
        scores = self.model.config.distance_discount**depth / (0.1 + counts)
        best = (scores * (is_allowed & (depth != NONE))).argmax()
        if self._familiar_count is not None and counts.flat[best] >= self._familiar_count:
            return None
        return graph.path_through(*divmod(int(best), scores.shape[1]))
