"""Sampled MuZero: search over `K` sampled actions per node, for large or continuous spaces.

Shapes: `B` rows, `b` rows in one call, `N` simulations, `K` candidate slots per node, `P` policy
parameters, `*S` the shape of one action.

The tree branches over slots: `Search(settings, num_actions=K, ...)`. `SampledModel` sits between
the search and the model. It samples the actions of each expanded node, gives the search the
importance-corrected prior of the distinct actions as logits, and translates slots to actions for
the model. PUCT and Gumbel both work unchanged.
"""

from typing import Any, NamedTuple, Protocol

import numpy as np
import numpy.typing as npt

from mcts.base import (
    ROOT_INDEX,
    BoolArray,
    FloatArray,
    IntArray,
    ModelOutput,
    RootOutput,
    SearchOutput,
    Selection,
)
from mcts.counter_random import Keys
from mcts.sampling import ActionArray, ActionSampler, Samples
from mcts.threads import MIN_ROWS_PER_THREAD, RowThreads
from mcts.tree import Tree


class ActionModel(Protocol):
    """A model that takes actual actions rather than slots.

    With a `CategoricalSampler`, any `mcts.Model` over `A` actions qualifies.
    """

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Like `mcts.Model.recurrent`, with actual actions and policy parameters.

        `selection.action` is `[b, *S]` in the sampler's dtype (float32 for continuous actions). The
        returned `prior_logits` `[b, P]` are the policy parameters for the sampler.
        """
        ...


class SampledRoots(NamedTuple):
    """Root inputs for a search over sampled actions."""

    root: RootOutput
    """Slot logits `[B, K]` and values of the roots."""
    legal: BoolArray
    """`[B, K]` mask of occupied slots, for `draw_noise`, `Search.begin` and `select_actions`."""


class SampledTarget(NamedTuple):
    """Policy target over sampled actions. The loss is `-sum_i policy_i ln pi_theta(action_i)`.

    The weights are meaningless without their actions, and another search of the same position (in
    reanalyze, for example) samples different ones. Store and replace the two together.
    """

    actions: ActionArray
    """`[B, K, *S]` distinct actions; an empty slot repeats the row's first action."""
    policy: FloatArray
    """`[B, K]` visit distribution (PUCT) or improved policy (Gumbel); 0 for empty slots."""


class SampledModel:
    """Wraps a model for a search over slots, and stores the sampled actions of every node.

    A node's samples depend only on its row's key, its index and its policy, not on other rows,
    threads or call order.

    Example:
        >>> sampler = SquashedGaussianSampler(low=[-2.0], high=[2.0], num_samples=20)
        >>> sampled = SampledModel(model, sampler, batch_size=64, num_nodes=51)
        >>> search = Search(settings, batch_size=64, num_actions=20)
        >>> root, legal = sampled.roots(model.roots(observation), draw_keys(rng, 64))
        >>> output = run(search, sampled, root, legal, draw_noise(settings, legal, rng))
        >>> actions = sampled.actions_of(select_actions(output, legal, 1.0, rng))  # to play
        >>> target = sampled.target(output)  # to store

    Args:
        model: The model to wrap.
        sampler: Samples actions from the model's policy parameters.
        batch_size: Maximum number of rows.
        num_nodes: Maximum number of nodes per row (simulations + 1).
        num_threads: Number of threads to split the rows across.
        dtype: Type of the logits and policy parameters; should match the search.
        min_rows_per_thread: Minimum number of rows to give to each thread.
    """

    def __init__(
        self,
        model: ActionModel,
        sampler: ActionSampler,
        *,
        batch_size: int,
        num_nodes: int,
        num_threads: int = 1,
        dtype: npt.DTypeLike = np.float32,
        min_rows_per_thread: int = MIN_ROWS_PER_THREAD,
    ) -> None:
        for name, count in (("batch_size", batch_size), ("num_nodes", num_nodes)):
            if count < 1:
                raise ValueError(f"{name}={count}: must be at least 1")
        self.model = model
        self.sampler = sampler
        self.batch_size, self.num_nodes = batch_size, num_nodes
        self._dtype = np.dtype(dtype)
        self._threads = RowThreads(num_threads, min_rows_per_thread)
        self._samples = Samples(
            sampler, batch_size=batch_size, num_nodes=num_nodes, dtype=self._dtype
        )
        self._logits = np.zeros((batch_size, sampler.num_samples), self._dtype)
        self._num_rows = 0
        # `[rows]` number of nodes kept per row; set between `move_nodes` and `roots`.
        self._num_kept: IntArray | None = None

    @property
    def actions(self) -> ActionArray:
        """`[rows, num_nodes, K, *S]` view of the action in each slot of each node."""
        actions = self._samples.actions[: self._num_rows]
        return actions.reshape(*actions.shape[:3], *self.sampler.action_shape)

    @property
    def is_sampled(self) -> BoolArray:
        """`[rows, num_nodes, K]` mask of occupied slots; valid for the current search's nodes."""
        return self._samples.log_weights[: self._num_rows] > -np.inf

    def roots(
        self, root: RootOutput, keys: Keys, legal: BoolArray | None = None, *, kept: bool = False
    ) -> SampledRoots:
        """Sample the root actions for `B <= batch_size` rows.

        Args:
            root: Root predictions, whose `prior_logits` `[B, P]` are the policy parameters.
            keys: `[B]` keys from `draw_keys`. Use new keys for every search.
            legal: `[B, P]` mask of legal categories (`[B, A]` for a `CategoricalSampler`), or None
                if all are legal. Illegal categories have zero probability under beta and pi. The
                mask applies only at the root.
            kept: Whether to reuse subtrees after `move_nodes` on the same rows. Roots with kept
                children keep their sampled actions, since those lead to the children. Their prior
                becomes `beta_hat / beta * pi_new`, and illegal actions become absent. All other
                roots are resampled.

        Raises:
            ValueError: If a shape is wrong, or a row has no legal action (among those kept).
        """
        num_rows = len(root.value)
        sampler, samples = self.sampler, self._samples
        if not 1 <= num_rows <= self.batch_size:
            raise ValueError(
                f"root has {num_rows} rows, but this model has batch_size={self.batch_size}"
            )
        shape = (num_rows, sampler.num_parameters)
        parameters = self._fit("root.prior_logits", root.prior_logits, shape)
        if keys.shape != (num_rows,) or keys.dtype != np.uint64:
            raise ValueError(
                f"keys are {keys.dtype} of shape {keys.shape}; use draw_keys(rng, {num_rows})"
            )
        if legal is not None:
            if legal.shape != shape:
                raise ValueError(f"legal has shape {legal.shape}, expected {shape}")
            sampler.check_legal(legal)
        is_kept = self._rows_kept(num_rows) if kept else np.zeros(num_rows, np.bool_)
        self._num_kept = None
        samples.keys[:num_rows] = keys
        self._num_rows = num_rows
        logits = np.empty((num_rows, sampler.num_samples), self._dtype)
        for rows, fill in (
            (np.flatnonzero(~is_kept), self._draw_roots),
            (np.flatnonzero(is_kept), self._prior_of_kept),
        ):
            if len(rows):
                mask = None if legal is None else legal[rows]
                logits[rows] = fill(rows.astype(np.int32), parameters[rows], mask)
        is_present = ~(logits == -np.inf)
        if not is_present.any(axis=1).all():
            row = int(np.argmin(is_present.any(axis=1)))
            raise ValueError(
                f"row {row}: none of the kept actions is legal; use `keepable` to find the rows "
                "that must start a new tree"
            )
        return SampledRoots(RootOutput(logits, root.value), is_present)

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Step the model with the selected slots' actions, then sample at the new nodes."""
        rows, parents, slots, nodes = selection
        num_rows = len(rows)
        actions = self._samples.actions[rows, parents, slots]
        actions = actions.reshape(num_rows, *self.sampler.action_shape)
        answer = self.model.recurrent(Selection(rows, parents, actions, nodes))
        shape = (num_rows, self.sampler.num_parameters)
        parameters = self._fit("prior_logits", answer.prior_logits, shape)
        logits = self._logits[:num_rows]
        self.sampler.draw(self._threads, self._samples, rows, nodes, parameters, None, logits)
        return ModelOutput(answer.reward, answer.discount, logits, answer.value)

    def actions_of(self, slots: npt.NDArray[np.integer[Any]]) -> ActionArray:
        """Return the actions `[B, *S]` in the root `slots` `[B]`.

        `slots` typically comes from `select_actions` or `SearchOutput.best_action`.
        """
        return self.actions[np.arange(self._num_rows), ROOT_INDEX, slots]

    def target(self, output: SearchOutput) -> SampledTarget:
        """Return the policy target of a finished search, in new arrays."""
        return SampledTarget(self.actions[:, ROOT_INDEX].copy(), output.policy.copy())

    def keepable(
        self, tree: Tree, slots: npt.NDArray[np.integer[Any]], legal: BoolArray | None = None
    ) -> IntArray:
        """Return the argument for `Search.keep_subtrees` after `slots` `[B]` have been played.

        The result is -1 where a row must start a new tree: if its slot is -1 or unvisited, or if
        the next position's mask `legal` `[B, P]` allows none of the actions sampled there.
        """
        is_child = (tree.parents == ROOT_INDEX) & (tree.actions == slots[:, None])
        nodes = np.argmax(is_child, axis=1)
        rows = np.arange(self._num_rows)
        is_valid = is_child[rows, nodes]
        if legal is not None:
            is_allowed = self.sampler.allows(legal, self.actions[rows, nodes])
            is_valid &= (is_allowed & self.is_sampled[rows, nodes]).any(axis=1)
        return np.where(is_valid, slots, -1).astype(np.int32)

    def move_nodes(self, source: IntArray, num_nodes: IntArray) -> None:
        """Move the samples to match the node mapping returned by `Search.keep_subtrees`.

        Node `n < num_nodes[r]` of row `r` gets the samples of node `source[r, n]`. The caller must
        move the wrapped model's hidden states, then call `roots(..., kept=True)`.
        """
        samples = self._samples
        for row, count in enumerate(num_nodes.tolist()):
            before = source[row, :count]
            samples.actions[row, :count] = samples.actions[row, before]
            samples.log_weights[row, :count] = samples.log_weights[row, before]
        self._num_kept = num_nodes.copy()

    def _rows_kept(self, num_rows: int) -> BoolArray:
        if self._num_kept is None:
            raise RuntimeError(
                "SampledModel.roots(kept=True) requires a preceding call to move_nodes"
            )
        if len(self._num_kept) != num_rows:
            raise ValueError(
                f"root has {num_rows} rows, but subtrees were kept for {len(self._num_kept)}; "
                "pass the same rows as in the previous search"
            )
        return self._num_kept > 1

    def _draw_roots(
        self, rows: IntArray, parameters: FloatArray, legal: BoolArray | None
    ) -> FloatArray:
        """Sample new root actions for `rows` and return their logits `[b, K]`."""
        logits = np.empty((len(rows), self.sampler.num_samples), self._dtype)
        at_root = np.full(len(rows), ROOT_INDEX, np.int32)
        self.sampler.draw(self._threads, self._samples, rows, at_root, parameters, legal, logits)
        return logits

    def _prior_of_kept(
        self, rows: IntArray, parameters: FloatArray, legal: BoolArray | None
    ) -> FloatArray:
        """Return the logits `[b, K]` of the kept root actions under the new policies."""
        density = self.sampler.log_density(parameters, self.actions[rows, ROOT_INDEX], legal)
        return self._samples.log_weights[rows, ROOT_INDEX] + density

    def _fit(self, name: str, parameters: FloatArray, shape: tuple[int, ...]) -> FloatArray:
        if parameters.shape != shape:
            raise ValueError(
                f"the model's {name} has shape {parameters.shape}, expected {shape}: the policy "
                f"parameters of {type(self.sampler).__name__}"
            )
        return np.require(parameters, self._dtype, ["C", "A", "W"])
