"""Batched search: `begin`, then `select` and `update` once per simulation, then `result`."""

import math
from typing import Any, cast

import numpy as np
import numpy.typing as npt

from mcts import kernels, reuse, saved_trees
from mcts.base import (
    BoolArray,
    FloatArray,
    IntArray,
    KeptSubtrees,
    Model,
    ModelArrays,
    ModelOutput,
    RootOutput,
    SearchOutput,
    Selection,
)
from mcts.certainty import choose_certain
from mcts.checks import check_integers, check_root_fault, check_roots, check_shape
from mcts.policies import SearchSettings
from mcts.records import Trees
from mcts.rule import RuleCalls
from mcts.threads import MIN_ROWS_PER_THREAD, RowThreads
from mcts.tree import Tree, narrowest_dtype

ROUNDING = 1e-5
"""The relative error of an exact return, as a sum of scaled rewards in float32."""
ESTIMATE_MARGIN = 0.1
"""The fraction of a win by which a network may overshoot it, if no better result exists."""


class Search:
    """Monte Carlo tree search over a batch of roots, with preallocated trees.

    The search never calls the model. The caller evaluates the edges returned by `select` and passes
    the model's output to `update`; `run` implements this loop.

    Args:
        settings: Search algorithm and hyperparameters.
        batch_size: Maximum number of roots per search.
        num_actions: Size of the action space.
        num_threads: Number of threads to split the rows across. Does not affect the results.
        dtype: Floating-point type of the trees. Defaults to float32 for up to 32,768 actions and to
            float64 above that. float32 is adequate for values up to a few thousand; float64 is
            useful for comparisons with other implementations.
        min_rows_per_thread: Minimum number of rows to give to each thread.
    """

    def __init__(
        self,
        settings: SearchSettings,
        *,
        batch_size: int,
        num_actions: int,
        num_threads: int = 1,
        dtype: npt.DTypeLike | None = None,
        min_rows_per_thread: int = MIN_ROWS_PER_THREAD,
    ) -> None:
        for name, count in (("batch_size", batch_size), ("num_actions", num_actions)):
            if count < 1:
                raise ValueError(f"{name}={count}: must be at least 1")
        self.settings = settings
        self.num_actions = num_actions
        self.batch_size = batch_size
        self._is_gumbel = settings.kind == "gumbel"
        self._has_chance = settings.num_chance_outcomes > 0
        # Actions and outcomes share the columns of the tree.
        num_columns = max(num_actions, settings.num_chance_outcomes)
        self._threads = RowThreads(num_threads, min_rows_per_thread)
        num_simulations = settings.num_simulations
        self._dtype = narrowest_dtype(num_columns) if dtype is None else np.dtype(dtype)
        self.tree = Tree(
            batch_size=batch_size,
            num_simulations=num_simulations,
            num_actions=num_columns,
            dtype=self._dtype,
            holds_logits=self._is_gumbel,
            has_chance=self._has_chance,
        )
        # Double buffer for the current and the next selection, swapped after every simulation.
        self._selection, self._following = np.zeros((2, 4, batch_size), np.int32)
        self._logits = np.zeros((batch_size, num_columns), self._dtype)
        self._noise = np.zeros((batch_size, num_columns), self._dtype)
        # The model's most recent output, in the form the kernels take.
        nothing = np.zeros(0, self._dtype)
        self._output: ModelArrays = (nothing, nothing, nothing, nothing)
        self._no_output = self._output
        self._explored = np.zeros(batch_size, np.bool_)
        self._reward, self._discount, self._value = np.zeros((3, batch_size), self._dtype)
        self._rule = RuleCalls(settings, self.tree, self._threads)
        # All rows start together. A row stays active until it has run its planned simulations.
        self._num_planned: IntArray = np.zeros(batch_size, np.int32)
        self._num_steps = self._next_end = 0
        self._num_rows = self._num_active = batch_size
        self._is_begun = self._is_selected = self._is_kept = False
        self._all_rows = np.arange(batch_size, dtype=np.int32)
        self._resize_selections(batch_size)

    def begin(
        self,
        root: RootOutput,
        legal: BoolArray,
        noise: FloatArray | None = None,
        *,
        num_simulations: npt.NDArray[np.integer] | None = None,
        explored: BoolArray | None = None,
        kept: bool = False,
    ) -> None:
        """Initialize the roots of a new search.

        Args:
            root: Model predictions for the root states.
            legal: `[B, A]` mask of legal actions, with `B <= batch_size`.
            noise: `[B, A]` root noise from `draw_noise`, or None for no noise.
            num_simulations: `[B]` simulation budget per row, from 1 to `settings.num_simulations`.
                None gives every row the maximum.
            explored: `[B]` mask of the rows that get noise and forced playouts. None means all.
            kept: Whether to reuse the subtrees from a preceding `keep_subtrees` call on the same
                rows. Children whose action is now illegal or absent are pruned. The remaining
                visits count toward the budget, but each row runs at least one new simulation.

        Raises:
            ValueError: If a row has no action that is both legal and present, a budget is out of
                range, or the model output or the noise is not finite.
        """
        num_rows = len(legal)
        if not 1 <= num_rows <= self.batch_size:
            raise ValueError(f"legal has {num_rows} rows; this search takes 1 to {self.batch_size}")
        most = self.settings.num_simulations
        shape = (num_rows, self.num_actions)
        check_roots(shape, root, legal, noise, explored, num_simulations, most)
        if kept and not self._is_kept:
            raise RuntimeError(
                "Search.begin(kept=True) requires a preceding call to Search.keep_subtrees"
            )
        if kept and num_rows != self._num_rows:
            raise ValueError(
                f"legal has {num_rows} rows, but subtrees were kept for {self._num_rows}; pass "
                "the same rows as in the previous search"
            )
        self._is_begun = self._is_selected = self._is_kept = False
        self._logits[:num_rows, : self.num_actions] = root.prior_logits
        self._logits[:num_rows, self.num_actions :] = -np.inf
        self._value[:num_rows] = root.value
        self._noise[:num_rows, : self.num_actions] = 0 if noise is None else noise
        self._explored[:num_rows] = True if explored is None else explored
        tree = self.tree
        tree.legal[:num_rows, : self.num_actions] = legal
        noise_weight = 0.0 if noise is None else self._rule.noise_weight
        fault = self._threads.call(
            kernels.init_roots,
            num_rows,
            self._is_gumbel,
            self._rule.max_considered,
            kept,
            (self._logits, self._value, tree.legal),
            (self._noise, noise_weight, self.settings.forced_playouts, self._explored),
            tree.arrays,
        )
        check_root_fault(fault)
        tree.num_rows = self._num_rows = num_rows
        planned = self._num_planned[:num_rows]
        planned[:] = most if num_simulations is None else num_simulations
        if kept:
            self._threads.call(
                reuse.attach_kept_children, num_rows, self._is_gumbel, self._has_chance, tree.arrays
            )
        self._start(planned)
        self._is_begun = True

    def _start(self, planned: IntArray) -> None:
        """Select the first edges of the initialized roots, whose budgets are `planned` `[B]`."""
        num_rows = len(planned)
        planned[:] = np.maximum(1, planned - self.tree.num_kept)
        self._rule.prepare(planned)
        self._num_steps = 0
        self._next_end = int(planned.min())
        self._selection[0, :num_rows] = self._following[0, :num_rows] = self._all_rows[:num_rows]
        self._resize_selections(num_rows)
        self._rule.start(num_rows, self._selection)

    def select(self) -> Selection | None:
        """Return the next edge to evaluate for each active row, or None if all rows are done.

        The arrays are double-buffered, so the call after the next one overwrites them.
        """
        if not self._is_begun:
            raise RuntimeError("Call Search.begin before Search.select")
        if self._num_steps >= self._next_end:
            self._drop_finished_rows()
        if self._num_active == 0:
            return None
        self._is_selected = True
        return self._selections[0]

    def update(self, output: ModelOutput) -> None:
        """Expand the selected edges with the model's output and back up the values.

        A logit of minus infinity marks an action as absent at the new node.

        Raises:
            ValueError: If the output is otherwise not finite. The search must then be restarted
                with `begin`.
        """
        if not self._is_selected:
            raise RuntimeError("Call Search.select before each Search.update")
        self._is_selected = False
        reward, discount, logits, value = self._output
        if not (
            output.reward is reward
            and output.discount is discount
            and output.prior_logits is logits
            and output.value is value
        ):
            self._prepare_output(output)
        fault = self._rule.step(self._num_active, self._output, self._selection, self._following)
        if fault != kernels.NO_FAULT:
            self._is_begun = False
            row, node, action, _ = self._selection[:, fault]
            raise ValueError(
                f"the model returned non-finite values: row {row}, simulation {self._num_steps}, "
                f"action {action} at node {node}"
            )
        self._num_steps += 1
        self._selection, self._following = self._following, self._selection
        self._selections.reverse()
        if self.settings.stop_early:
            self._rule.stop(self._num_active, self._num_steps, self._selection, self._num_planned)
            self._next_end = self._num_steps

    def result(self) -> SearchOutput:
        """Return the root statistics in new arrays; may be called before the search is done."""
        return self.prefer_certain(self._statistics())

    def prefer_certain(self, output: SearchOutput) -> SearchOutput:
        """Replace each `best_action` that a proved result overrules; see `winning_return`.

        `result` does this. Call it again after choosing the actions in another way.
        """
        settings = self.settings
        if settings.winning_return is None:
            return output
        winning = float(np.array(settings.winning_return, self._dtype))
        tolerance = winning * max(settings.win_tolerance, ROUNDING)
        margin = math.inf if settings.win_is_highest else winning * ESTIMATE_MARGIN
        num_nodes = settings.num_simulations + 1
        best = output.best_action.astype(np.int32)
        choose_certain(
            cast(Trees, self.tree.arrays),
            (winning, tolerance, margin),
            settings.win_tolerance > 0,
            self._has_chance,
            np.empty(num_nodes, self._dtype),
            np.zeros(num_nodes, np.int32),
            output.policy,
            output.qvalues,
            best,
        )
        return output.with_best_action(best)

    def _statistics(self) -> SearchOutput:
        if not self._is_begun:
            raise RuntimeError(
                "Call Search.begin before Search.result, and again after a failed update"
            )
        num_rows = self._num_rows
        shape = (num_rows, self.num_actions)
        output = SearchOutput(
            visits=np.empty(shape, np.int32),
            policy=np.empty(shape, self._dtype),
            value=np.empty(num_rows, self._dtype),
            qvalues=np.empty(shape, self._dtype),
            best_action=np.empty(num_rows, np.int32),
            best_value=np.empty(num_rows, self._dtype),
            depth=np.empty(num_rows, self._dtype),
            num_simulations=self._num_made(),
        )
        self._rule.summarise(output)
        is_finite = np.isfinite(output.value) & np.isfinite(output.policy).all(axis=1)
        if not is_finite.all():
            row = int(np.argmin(is_finite))
            raise ValueError(f"row {row}: the model's rewards and values overflow {self._dtype}")
        return output

    def _num_made(self) -> IntArray:
        return np.minimum(self._num_planned[: self._num_rows], self._num_steps)

    def keep_subtrees(
        self,
        actions: npt.NDArray[np.integer],
        outcomes: npt.NDArray[np.integer] | None = None,
    ) -> KeptSubtrees:
        """Make the subtree under each played action the new tree, for `begin(kept=True)`.

        `result` is unavailable after this call until the next `begin`.

        Args:
            actions: `[B]` action played in each row. With -1 or an unvisited action, the row starts
                a new tree.
            outcomes: `[B]` chance outcome that followed each action. Required if and only if the
                search has chance nodes. With -1 or an unvisited outcome, the row starts a new tree.

        Returns:
            The node mapping. The model must move its hidden states accordingly.
        """
        if not self._is_begun:
            raise RuntimeError("Search.keep_subtrees requires a search started with Search.begin")
        check_shape("actions", actions, (self._num_rows,))
        check_integers("actions", actions, -1, self.num_actions - 1, "where -1 starts a new tree")
        num_outcomes = self.settings.num_chance_outcomes
        if (outcomes is not None) != self._has_chance:
            raise ValueError(
                f"outcomes={outcomes!r}: keep_subtrees takes outcomes if and only if the search "
                f"has chance nodes (num_chance_outcomes={num_outcomes})"
            )
        if outcomes is None:
            outcomes = np.full(self._num_rows, -1, np.int32)
        else:
            check_shape("outcomes", outcomes, (self._num_rows,))
            check_integers("outcomes", outcomes, -1, num_outcomes - 1, "where -1 starts a new tree")
        self._is_begun = self._is_selected = False
        shape = (self._num_rows, self.tree.nodes.shape[1])
        kept = KeptSubtrees(np.empty(shape, np.int32), np.empty(self._num_rows, np.int32))
        self._threads.call(
            reuse.keep_subtrees,
            self._num_rows,
            self._has_chance,
            actions.astype(np.int32),
            outcomes.astype(np.int32),
            np.empty(shape, np.int32),
            kept.source,
            kept.num_nodes,
            self.tree.arrays,
        )
        self._is_kept = True
        return kept

    def kept_state(self) -> dict[str, npt.NDArray[Any]]:
        """Return the trees left by `keep_subtrees` as arrays to save, for `restore_kept`."""
        if not self._is_kept:
            raise RuntimeError(
                "Search.kept_state requires a preceding call to Search.keep_subtrees"
            )
        return saved_trees.kept_arrays(self.tree)

    def restore_kept(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restore trees from `kept_state`. Call `begin(kept=True)` next.

        Raises:
            ValueError: If the arrays are damaged or were saved with different search settings.
        """
        saved_trees.restore_kept(self.tree, arrays)
        self._num_rows = self.tree.num_rows
        self._is_begun = self._is_selected = False
        self._is_kept = True

    def _drop_finished_rows(self) -> None:
        """Remove the rows that have used their simulation budget from the selection."""
        planned = self._num_planned[: self._num_rows]
        rows = np.flatnonzero(planned > self._num_steps)
        count = len(rows)
        if count > 0:
            self._next_end = int(planned[rows].min())
        if count == self._num_active:
            return
        if count > 0:
            entries = np.searchsorted(self._selections[0].row, rows)
            self._selection[:, :count] = self._selection[:, entries]
            self._following[0, :count] = rows
        self._resize_selections(count)

    def _resize_selections(self, count: int) -> None:
        """Restrict both selection buffers to their first `count` entries."""
        self._num_active = count
        self._output = self._no_output
        both = self._selection, self._following
        self._selections = [Selection(*selection[:, :count]) for selection in both]

    def _prepare_output(self, output: ModelOutput) -> None:
        """Validate the model's arrays and cache them, since most models reuse their buffers."""
        self._output = (
            self._prepare_array("reward", output.reward, self._reward),
            self._prepare_array("discount", output.discount, self._discount),
            self._prepare_array("prior_logits", output.prior_logits, self._logits),
            self._prepare_array("value", output.value, self._value),
        )

    def _prepare_array(self, name: str, array: FloatArray, buffer: FloatArray) -> FloatArray:
        """Return `array` if the kernels can use it directly, otherwise a copy in `buffer`."""
        expected = (self._num_active, *buffer.shape[1:])
        if array.shape != expected:
            raise ValueError(f"the model's {name} has shape {array.shape}, expected {expected}")
        if array.dtype == self._dtype and array.flags.carray:
            return array
        buffer[: self._num_active] = array
        return buffer


def run(
    search: Search,
    model: Model,
    root: RootOutput,
    legal: BoolArray,
    noise: FloatArray | None = None,
    **options: Any,
) -> SearchOutput:
    """Run a complete search and return its results.

    Args:
        search: The search to run.
        model: Evaluates the selected edges. Its root states must already be set up.
        root: Model predictions for the root states.
        legal: `[B, A]` mask of legal actions.
        noise: `[B, A]` root noise from `draw_noise`, or None for no noise.
        **options: Keyword arguments for `Search.begin`.
    """
    search.begin(root, legal, noise, **options)
    while (selection := search.select()) is not None:
        search.update(model.recurrent(selection))
    return search.result()
