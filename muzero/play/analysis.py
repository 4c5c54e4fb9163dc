"""Results of searching one position, copied out of the search's buffers.

`A` is the number of actions.
"""

from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from mcts.base import BoolArray, FloatArray, IntArray
from muzero.envs.actions import ActionArray
from muzero.envs.numbering import Numbering
from muzero.evaluation.acting import Decision
from muzero.evaluation.saved_tree import SavedTree


@dataclass(frozen=True, slots=True)
class Analysis:
    """Results of one search of one position with one checkpoint."""

    step: int
    """Learner step of the weights."""
    planned: int
    """Number of simulations requested."""
    made: int
    """Visits of the root's moves; fewer than `planned` after a proof, or at the time limit."""
    legal: BoolArray
    """`[A]` legal actions."""
    prior: FloatArray
    """`[A]` prior probability of the root's actions; 0 where illegal."""
    visits: IntArray
    """`[A]` visit counts. This and the two fields below are defined as in `mcts.SearchOutput`."""
    qvalues: FloatArray
    policy: FloatArray
    value: float
    """Q-value of `best_action`. All values here are from the perspective of the player to move."""
    network_value: float
    """The network's value of the root."""
    best_action: int
    """Index into `actions` and the other per-action arrays."""
    depth: float
    tree: SavedTree
    actions: ActionArray
    """`[A]` or `[A, D]` environment action for each root entry."""
    decision: Decision
    """In the network's action numbers."""
    proof: tuple[float, int] | None = None
    """The result under optimal play and the moves until then, if the search has proved it."""

    @property
    def move(self) -> Any:
        """The best action as `Stage.step` takes it: a number or a list of numbers."""
        return self.actions[self.best_action].tolist()

    def renumbered(self, numbering: Numbering, player: int) -> "Analysis":
        """Return the analysis with the game's action numbers, given the player to move."""
        return replace(
            self,
            legal=numbering.columns(self.legal, player),
            prior=numbering.columns(self.prior, player),
            visits=numbering.columns(self.visits, player),
            qvalues=numbering.columns(self.qvalues, player),
            policy=numbering.columns(self.policy, player),
            best_action=int(numbering.actions(self.best_action, player)),
            tree=self.tree.renumbered(numbering, player),
        )

    def summary(self) -> dict[str, Any]:
        """Return the summary statistics of the search as JSON types."""
        names = ("step", "planned", "made", "value", "network_value", "depth")
        return {name: getattr(self, name) for name in names} | {"is_proved": bool(self.proof)}

    def numbers_of(self, slot: int) -> dict[str, Any]:
        """Return the statistics of one root action as JSON types."""
        return {
            "prior": float(self.prior[slot]),
            "visits": int(self.visits[slot]),
            "q": float(self.qvalues[slot]),
            "policy": float(self.policy[slot]),
            "best": slot == self.best_action,
        }

    def draw_move(self, temperature: float, rng: np.random.Generator) -> int:
        """Sample a legal action from the prior. Higher temperatures are closer to uniform."""
        (legal,) = np.nonzero(self.legal)
        weights = np.maximum(self.prior[legal].astype(np.float64), 1e-12) ** (1.0 / temperature)
        return int(rng.choice(legal, p=weights / weights.sum()))
