"""Searches stored positions again.

Letters: `n` positions, `T` numbers of a policy target.
"""

from collections.abc import Callable

import numpy as np

from mcts import Model, Search, run
from muzero.inference.central.remote import RemoteModel
from muzero.inference.local import LocalModel
from muzero.inference.slots import EveryAction, Slots
from muzero.replay.reanalysis import Refreshed
from muzero.replay.storage import RootPositions


class Refresher:
    """Re-searches positions with the model's present weights, without noise.

    With the weights that made a stored noise-free target it makes the same target again: bit for bit in batches of
    the same size, up to rounding in others (matrix products of another height sum in another order).

    Args:
        search: Has room for as many rows as positions are passed at once.
        root_value: `mean` or `best`, as in self-play.
        make_slots: What the search's slots stand for, given the model.
        with_qvalues: Tell the values of all moves too, where slots are actions.
    """

    def __init__(
        self,
        model: LocalModel | RemoteModel,
        search: Search,
        *,
        root_value: str,
        make_slots: Callable[[Model], Slots] = EveryAction,
        with_qvalues: bool = False,
    ) -> None:
        self.model, self.search, self._root_value = model, search, root_value
        self._slots, self._with_qvalues = make_slots(model), with_qvalues

    def refresh(self, positions: RootPositions) -> Refreshed:
        """New targets of the positions."""
        root = self.model.roots(positions.observation)
        # Other weights look at other actions, and the same ones at the same.
        rng = np.random.default_rng(self.model.version)
        root, legal = self._slots.roots(root, positions.legal, rng)
        output = run(self.search, self._slots.model, root, legal, None)
        value = output.value if self._root_value == "mean" else output.best_value
        is_sampled = self.model.spec.actions.is_row
        qvalues = output.qvalues if self._with_qvalues else None
        policy = self._slots.target(output)
        return Refreshed(policy, value, self.model.version, is_sampled, qvalues)
