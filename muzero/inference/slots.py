"""What the slots of a search stand for: all actions of a position, or some that were sampled there.

Letters: `B` rows, `N` nodes, `K` slots, `A` actions or numbers of a policy, `D` numbers of an action, `T` numbers of a policy target.
"""

import numpy as np
import numpy.typing as npt

from mcts import Model
from mcts.base import (
    ROOT_INDEX,
    BoolArray,
    FloatArray,
    ModelOutput,
    RootOutput,
    SearchOutput,
    Selection,
)
from mcts.counter_random import draw_keys
from mcts.sampled import ActionModel, SampledModel, SampledRoots
from mcts.sampled_box import SquashedGaussianSampler
from mcts.sampled_categories import CategoricalSampler, FactoredSampler
from mcts.sampling import ActionSampler
from mcts.tree import Tree
from muzero.envs.actions import ActionArray, ActionSpec

_WIDE_TEMPERATURE = 2.0
"""Of the wider policy over categories; in a box it has three times the deviation."""


class Slots:
    """Stands between a search over slots and whoever wants actions: here, with a slot for each action.

    Args:
        model: To search with.
    """

    def __init__(self, model: Model) -> None:
        self.model = model

    def roots(
        self, root: RootOutput, legal: BoolArray, rng: np.random.Generator | None
    ) -> SampledRoots:
        """The slots of roots with policies `[B, A]` and legal actions `[B, A]`.

        Without a generator equal positions get equal actions.
        """
        return SampledRoots(root, legal)

    def actions(self, slots: npt.NDArray[np.integer]) -> ActionArray:
        """The actions `[B]` or `[B, D]` that slots `[B]` of the roots stand for."""
        return slots

    def first_row(self, slots: npt.NDArray[np.integer]) -> ActionArray:
        """Like `actions`, for any number of slots of the first root."""
        return slots

    def rows_of(self, tree: Tree) -> ActionArray | None:
        """`[N, D]` the actions that led to the nodes of the first tree, where they are rows of numbers."""
        return None

    def target(self, output: SearchOutput) -> FloatArray:
        """The policy target `[B, T]` of a finished search, as replay stores it: a probability for each action."""
        return output.policy


class EveryAction(Slots):
    """A slot for each action."""


class _RootSampledModel(SampledModel):
    """Samples actions at the root only, for searches that never go deeper than one step.

    Sampling at the leaves would take half of the time of such a search.
    """

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Steps the model by the root's sampled actions; the leaves get a uniform prior."""
        actions = self.actions[selection.row, ROOT_INDEX, selection.action]
        output = self.model.recurrent(selection._replace(action=actions))
        logits = np.zeros((len(actions), self.sampler.num_samples), np.float32)
        return ModelOutput(output.reward, output.discount, logits, output.value)


class SampledActions(Slots):
    """A slot for each of `K` actions that are drawn at every position (Sampled MuZero).

    The target of rows is `K` weights and then the `K` actions that they are of; plain actions have one with a probability for
    each, as any other search makes it.
    """

    model: SampledModel

    def __init__(
        self,
        model: ActionModel,
        actions: ActionSpec,
        num_actions: int,
        *,
        wide_share: float,
        batch_size: int,
        num_simulations: int,
        num_threads: int = 1,
        max_depth: int | None = None,
    ) -> None:
        self._spec, self._num_actions = actions, num_actions
        self.model = (_RootSampledModel if max_depth == 1 else SampledModel)(
            model,
            make_sampler(actions, num_actions, wide_share),
            batch_size=batch_size,
            num_nodes=num_simulations + 1,
            num_threads=num_threads,
        )

    def roots(
        self, root: RootOutput, legal: BoolArray, rng: np.random.Generator | None
    ) -> SampledRoots:
        """See `Slots`."""
        num_rows = len(legal)
        if rng is None:
            keys = np.repeat(draw_keys(np.random.default_rng(0), 1), num_rows)
        else:
            keys = draw_keys(rng, num_rows)
        return self.model.roots(root, keys, None if self._spec.num_coordinates else legal)

    def actions(self, slots: npt.NDArray[np.integer]) -> ActionArray:
        """See `Slots`."""
        return self.model.actions_of(slots)

    def first_row(self, slots: npt.NDArray[np.integer]) -> ActionArray:
        """See `Slots`."""
        actions: ActionArray = self.model.actions[0, ROOT_INDEX, slots]
        return actions

    def rows_of(self, tree: Tree) -> ActionArray | None:
        """See `Slots`."""
        if not self._spec.is_row:
            return None
        parents, slots = tree.parents[0], tree.actions[0]
        rows: ActionArray = self.model.actions[0, np.maximum(parents, 0), np.maximum(slots, 0)]
        return rows

    def target(self, output: SearchOutput) -> FloatArray:
        """See `Slots`."""
        actions, weights = self.model.target(output)
        if self._spec.is_row:
            rows = actions.reshape(len(weights), -1).astype(np.float32)
            return np.concatenate((weights.astype(np.float32), rows), axis=1)
        policy = np.zeros((len(weights), self._num_actions), np.float32)
        # A slot without an action repeats the first one, with no weight.
        np.add.at(policy, (np.arange(len(weights))[:, None], actions), weights)
        return policy


def make_sampler(actions: ActionSpec, num_actions: int, wide_share: float) -> ActionSampler:
    """What draws `actions.num_samples` actions; `wide_share` of them come from a wider policy than the network's."""
    count = actions.num_samples
    if actions.num_coordinates:
        ones = np.ones(actions.num_coordinates)
        return SquashedGaussianSampler(-ones, ones, count, wide_share=wide_share)
    options = {"temperature": _WIDE_TEMPERATURE, "flat_share": wide_share}
    if actions.choices:
        return FactoredSampler(actions.choices, count, **options)
    return CategoricalSampler(num_actions, count, **options)
