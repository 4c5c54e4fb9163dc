"""PUCT for few positions: several leaves of each tree per call of the model, and proved results."""

import math
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts import leaf_kernels
from mcts.base import (
    ROOT_INDEX,
    BoolArray,
    FloatArray,
    IntArray,
    KeptSubtrees,
    ModelOutput,
    RootOutput,
    SearchOutput,
    Selection,
)
from mcts.kernels import NO_FAULT
from mcts.policies import SearchSettings
from mcts.search import Search


@dataclass(frozen=True, kw_only=True, slots=True)
class LeafSettings:
    """What `LeafSearch` adds to PUCT. With the defaults, its results are those of `Search`."""

    num_leaves: int = 1
    """Most edges of each tree in one `Selection`."""
    proves: bool = False
    """Whether the model is the true rules, without chance. A discount of 0 then ends the game."""
    winning_return: float = math.inf
    """A return that no move can exceed. One move with it proves a node."""
    prior_temperature: float = 1.0
    """Divides the logits. Above 1, the search also tries moves that a sharp policy rules out."""
    backup_sharpness: float = 0.0
    """A move weighs `visits * exp(backup_sharpness * q)` in its parent's value and in the policy.
    Above 0, the poor moves that fill a batch hardly lower the value of a good position.
    """
    first_play_reduction: float = 0.0
    """Lowers the normalized value of a node's unvisited moves by this times the square root of the
    prior of its visited ones, as in KataGo.
    """
    max_logit_gap: float = math.inf
    """Below the root, a move whose logit is lower than the highest by more than this is never
    tried. A tiny prior does not prevent that, because unvisited moves have their parent's value.
    """

    def __post_init__(self) -> None:
        for name in ("num_leaves", "winning_return", "prior_temperature", "max_logit_gap"):
            if not getattr(self, name) > 0:
                raise ValueError(f"{name}={getattr(self, name)!r}: must be above 0")
        for name in ("backup_sharpness", "first_play_reduction"):
            if not 0.0 <= getattr(self, name) < math.inf:
                raise ValueError(f"{name}={getattr(self, name)!r}: must be finite and at least 0")
        if self.proves and self.max_logit_gap < math.inf:
            raise ValueError("a proof needs all moves; leave out max_logit_gap or proves")


class LeafSearch(Search):
    """A search that can stop at any time, and fills the model's batch from a single tree.

    A `Selection` has up to `num_leaves` entries for each row. A row ends early once its root is
    proved. The visits of a kept tree count toward the budget, so it may need no simulation at all.

    Example:
        >>> settings = SearchSettings(kind="puct", num_simulations=800)
        >>> leaves = LeafSettings(num_leaves=16, proves=True, winning_return=1.0)
        >>> search = LeafSearch(settings, leaves, batch_size=1, num_actions=7)
        >>> output = run(search, model, root, legal)

    Raises:
        ValueError: The settings are not those of plain PUCT.
    """

    def __init__(
        self,
        settings: SearchSettings,
        leaves: LeafSettings,
        *,
        batch_size: int,
        num_actions: int,
        dtype: npt.DTypeLike | None = None,
    ) -> None:
        required = {"kind": "puct", "max_depth": None, "num_chance_outcomes": 0}
        for name, value in (required | {"forced_playouts": 0, "stop_early": False}).items():
            if getattr(settings, name) != value:
                raise ValueError(f"{name}={getattr(settings, name)!r}: LeafSearch needs {value!r}")
        super().__init__(settings, batch_size=batch_size, num_actions=num_actions, dtype=dtype)
        self.leaves = leaves
        shape = batch_size, settings.num_simulations + 1
        self._outcome = np.full(shape, np.nan, self._dtype)
        self._length = np.zeros(shape, np.int32)
        waiting = np.zeros(shape, np.int32)
        proofs = self._outcome, self._length, float(leaves.winning_return)
        extras = (
            waiting,
            *proofs,
            float(leaves.backup_sharpness),
            float(leaves.first_play_reduction),
        )
        self._arguments: tuple[Any, Any, Any] = *self._rule.shared, extras
        self._edges = np.zeros((4, batch_size * leaves.num_leaves), np.int32)
        self._num_edges = 0
        self._num_left: IntArray = np.zeros(0, np.int32)

    def begin(
        self, root: RootOutput, legal: BoolArray, noise: FloatArray | None = None, **options: Any
    ) -> None:
        """Initialize the roots, with the arguments of `Search.begin`."""
        softened = np.asarray(root.prior_logits) / self.leaves.prior_temperature
        super().begin(RootOutput(softened, root.value), legal, noise, **options)

    def _start(self, planned: IntArray) -> None:
        self._num_left = np.maximum(planned - self.tree.num_kept, 0)
        leaf_kernels.start_roots(*self._arguments, len(planned))

    def select(self) -> Selection | None:
        """Return the next edges to evaluate, or None if all rows are done."""
        if not self._is_begun:
            raise RuntimeError("Call Search.begin before Search.select")
        while not self._is_selected and self._num_left.any():
            self._num_edges = leaf_kernels.select_leaves(
                *self._arguments, self.leaves.num_leaves, self._num_left, self._edges
            )
            self._is_selected = self._num_edges > 0
        return Selection(*self._edges[:, : self._num_edges]) if self._is_selected else None

    def update(self, output: ModelOutput) -> None:
        """Expand the selected edges and back up their values; see `Search.update`."""
        if not self._is_selected:
            raise RuntimeError("Call Search.select before each Search.update")
        arrays = []
        for name in ("reward", "discount", "prior_logits", "value"):
            array = np.array(getattr(output, name), self._dtype, order="C")
            expected = (self._num_edges, self.num_actions)[: 1 + (name == "prior_logits")]
            if array.shape != expected:
                raise ValueError(f"the model's {name} has shape {array.shape}, expected {expected}")
            arrays.append(array)
        reward, discount, logits, value = arrays
        if self.leaves.max_logit_gap < math.inf:
            logits[logits < logits.max(1, keepdims=True) - self.leaves.max_logit_gap] = -np.inf
        logits /= self.leaves.prior_temperature

        self._is_selected = False
        fault = leaf_kernels.update_leaves(
            *self._arguments, self.leaves.proves, (reward, discount, logits, value), self._edges
        )
        if fault != NO_FAULT:
            self._is_begun = False
            row, node, action, _ = self._edges[:, fault]
            raise ValueError(
                f"the model returned non-finite values: row {row}, action {action} at node {node}"
            )

    def _statistics(self) -> SearchOutput:
        """Return the root statistics. The policy and the best action follow the proofs."""
        self._check_updated()
        output = super()._statistics()
        leaf_kernels.restrict_to_proofs(*self._arguments[1:], output.policy)
        if self.leaves.backup_sharpness:
            qvalues = np.where(output.policy > 0.0, output.qvalues, -np.inf)
            regret = qvalues.max(1, keepdims=True) - qvalues
            weights = output.policy * np.exp(-self.leaves.backup_sharpness * regret)
            output = replace(output, policy=weights / weights.sum(1, keepdims=True))
        is_best = output.policy == output.policy.max(1, keepdims=True)
        best = np.where(is_best, output.qvalues, -np.inf).argmax(1).astype(np.int32)
        return output.with_best_action(best)

    def _num_made(self) -> IntArray:
        root_visits = self.tree.visits[:, ROOT_INDEX]
        made: IntArray = root_visits - 1 - self.tree.num_kept
        return made

    def proof(self, row: int = 0) -> tuple[float, int] | None:
        """Return a root's undiscounted return under optimal play, and the moves until the end.

        That number is the length of the proof, so a faster win may exist. None if it is not proved.
        """
        outcome = float(self._outcome[row, ROOT_INDEX])
        return None if math.isnan(outcome) else (outcome, int(self._length[row, ROOT_INDEX]))

    def keep_roots(self) -> None:
        """Keep the whole trees, to continue them with `begin(kept=True)`."""
        self._check_updated()
        if not self._is_begun:
            raise RuntimeError("keep_roots requires a search started with Search.begin")
        self._is_begun = False
        self._is_kept = True

    def keep_subtrees(
        self, actions: npt.NDArray[np.integer], outcomes: npt.NDArray[np.integer] | None = None
    ) -> KeptSubtrees:
        """Keep the subtrees with their proofs. Call it again to follow a further move."""
        self._check_updated()
        self._is_begun |= self._is_kept
        kept = super().keep_subtrees(actions, outcomes)
        for by_node in (self._outcome, self._length):
            by_node[: len(actions)] = np.take_along_axis(by_node[: len(actions)], kept.source, 1)
        return kept

    def restore_kept(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restore trees from `kept_state`, which has no proofs."""
        super().restore_kept(arrays)
        self._outcome[:] = np.nan

    def _check_updated(self) -> None:
        if self._is_selected:
            raise RuntimeError("The selected leaves wait for the model; call Search.update first")
