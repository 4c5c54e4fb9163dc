"""The search of one position of a two-player game, which keeps its tree between moves.

Shapes: `A` actions, `*O` shape of an observation.
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from mcts import LeafSearch, LeafSettings, RootOutput, SearchOutput, SearchSettings
from mcts.base import BoolArray
from muzero.envs.states import State
from muzero.inference.local import LocalModel
from muzero.inference.rules import NetworkRulesModel, plant_roots

MAX_SIMULATIONS = 10_000
"""Limits the tree of a search that is given a time instead of a number of simulations."""
LATENT_TOLERANCE = 0.1
"""A learned model has predicted the position if no entry of its latent is off by more."""

Line = Sequence[Hashable]
"""Names a position: something that identifies the start, and then the network's actions."""
_ROOT = np.zeros(1, np.int64)


class PlaySearch:
    """Runs a `LeafSearch` with the weights of `model`, whose own trees it leaves alone."""

    def __init__(
        self,
        model: LocalModel | NetworkRulesModel,
        settings: SearchSettings,
        leaves: LeafSettings,
        num_actions: int,
    ) -> None:
        self._source = model
        self._settings = settings
        self._leaves = leaves
        self._num_actions = num_actions
        self._line: Line | None = None
        self._version = model.version
        self._budget = 0
        self._legal: BoolArray = np.zeros((1, num_actions), np.bool_)
        self._allocate(1)

    def _allocate(self, num_simulations: int) -> None:
        settings = replace(self._settings, num_simulations=num_simulations)
        self.search = LeafSearch(
            settings, self._leaves, batch_size=1, num_actions=self._num_actions
        )
        self._model = self._source.single_tree(num_simulations + 1)
        self.forget()

    def forget(self) -> None:
        """Discards the tree."""
        self._line = None

    def warm_up(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None,
        is_due: Callable[[], bool],
    ) -> None:
        """Allocates the largest tree, and starts, continues and cuts one to load all kernels."""
        start = (None,)
        for _ in range(2):
            _, output = self.run(observation, legal, states, start, MAX_SIMULATIONS, is_due)
        self._follow((*start, int(output.best_action[0])))
        self.forget()

    def run(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None,
        line: Line | None,
        num_simulations: int,
        is_due: Callable[[], bool] | None,
    ) -> tuple[RootOutput, SearchOutput]:
        """Searches the position `[1, *O]` until its root has `num_simulations` visits.

        Args:
            line: If it continues that of the last search, the tree below its moves is kept.
                The tree of the same position is kept only if the same moves are `legal`.
            is_due: Ends the search once it returns True.
        """
        if num_simulations > self.search.settings.num_simulations:
            self._allocate(num_simulations)
        # Visits count toward the budget, and those among other moves would leave none for new ones.
        has_other_moves = line == self._line and not np.array_equal(legal, self._legal)
        is_stale = self._version != self._source.version or num_simulations < self._budget
        if has_other_moves or is_stale:
            self.forget()
        is_kept = self._follow(line)
        self.forget()  # an error leaves no valid tree
        predicted = self._root_latent()
        root = plant_roots(self._model, observation, states, legal)
        is_kept &= np.allclose(predicted, self._root_latent(), 0.0, LATENT_TOLERANCE)

        search = self.search
        search.begin(root, legal, num_simulations=np.array([num_simulations]), kept=is_kept)
        while (selection := search.select()) is not None:
            search.update(self._model.recurrent(selection))
            if is_due is not None and is_due():
                break
        self._line = line
        self._legal = legal.copy()
        self._version = self._source.version
        self._budget = num_simulations
        return root, search.result()

    def _follow(self, line: Line | None) -> bool:
        """Moves the root to the end of `line`, and returns whether that is below the last root."""
        known = self._line
        if line is None or known is None or line[: len(known)] != known:
            return False
        self.search.keep_roots()
        for action in line[len(known) :]:
            kept = self.search.keep_subtrees(np.array([action]))
            if kept.num_nodes[0] == 0:
                return False
            self._model.move_nodes(kept.source, kept.num_nodes)
        return True

    def _root_latent(self) -> npt.NDArray[Any]:
        """Returns what the learned model holds for the root. The rules are never wrong."""
        if not isinstance(self._model, LocalModel):
            return np.zeros(0)
        # `read_nodes` returns bfloat16 as integers with the same bits.
        stored = torch.from_numpy(self._model.read_nodes(_ROOT, _ROOT))
        return stored.view(self._model.slab.dtype).float().numpy()
