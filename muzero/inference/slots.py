"""Maps the candidate actions ("slots") of a search to actions: all of them, or a sampled subset.

Shapes: `B` batch size, `N` nodes, `K` candidates, `A` policy outputs, `D` action dimensions, `T`
size of a policy target.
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
from mcts.recorded_tree import AnyTree
from mcts.sampled import ActionModel, SampledModel, SampledRoots
from mcts.sampled_box import SquashedGaussianSampler
from mcts.sampled_categories import CategoricalSampler, FactoredSampler
from mcts.sampling import ActionSampler
from muzero.envs.actions import ActionArray, ActionSpec

_WIDE_TEMPERATURE = 2.0
"""Temperature of the wider discrete policy. The continuous one triples the standard deviation."""


class Slots:
    """Maps a search's candidate indices to actions. This base class has one candidate per action.

    Args:
        model: The model to search with.
    """

    def __init__(self, model: Model) -> None:
        self.model = model

    def roots(
        self, root: RootOutput, legal: BoolArray, rng: np.random.Generator | None
    ) -> SampledRoots:
        """Returns the roots over candidates, given policies `[B, A]` and masks `[B, A]`.

        Without `rng`, equal positions get equal candidates.
        """
        return SampledRoots(root, legal)

    def actions(self, slots: npt.NDArray[np.integer]) -> ActionArray:
        """Returns the actions (`[B]` or `[B, D]`) of the root candidates `slots` `[B]`."""
        return slots

    def first_row(self, slots: npt.NDArray[np.integer]) -> ActionArray:
        """Like `actions`, for any number of candidates of the first root."""
        return slots

    def rows_of(self, tree: AnyTree) -> ActionArray | None:
        """Returns the `[N, D]` actions that lead to the first tree's nodes; None if discrete."""
        return None

    def target(self, output: SearchOutput) -> FloatArray:
        """Returns the policy target `[B, T]` to store: one probability per action."""
        return output.policy


class EveryAction(Slots):
    """One candidate per action."""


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
    """`K` candidate actions that are sampled at every node (Sampled MuZero).

    For multi-discrete and continuous actions, the policy target is `K` weights followed by their
    `K` actions. For discrete actions it has one probability per action, as in any other search.

    Args:
        with_mode: Whether the first candidate of a root is the policy's most likely continuous
            action, so that the search deviates from it only for a higher value.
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
        with_mode: bool = False,
    ) -> None:
        self._with_mode = with_mode and actions.num_coordinates > 0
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
        """Samples the candidates of the roots. Without `rng`, all roots use one fixed key."""
        num_rows = len(legal)
        if rng is None:
            keys = np.repeat(draw_keys(np.random.default_rng(0), 1), num_rows)
        else:
            keys = draw_keys(rng, num_rows)
        roots = self.model.roots(root, keys, None if self._spec.num_coordinates else legal)
        if self._with_mode:
            self.model.actions[:, ROOT_INDEX, 0] = self._spec.most_likely(root.prior_logits, legal)
        return roots

    def actions(self, slots: npt.NDArray[np.integer]) -> ActionArray:
        """Returns the sampled actions of the root candidates `slots` `[B]`."""
        return self.model.actions_of(slots)

    def first_row(self, slots: npt.NDArray[np.integer]) -> ActionArray:
        """Returns the sampled actions of any number of candidates of the first root."""
        actions: ActionArray = self.model.actions[0, ROOT_INDEX, slots]
        return actions

    def rows_of(self, tree: AnyTree) -> ActionArray | None:
        """Returns the `[N, D]` actions that lead to the first tree's nodes; None if discrete."""
        if not self._spec.is_row:
            return None
        parents, slots = tree.parents[0], tree.actions[0]
        rows: ActionArray = self.model.actions[0, np.maximum(parents, 0), np.maximum(slots, 0)]
        return rows

    def target(self, output: SearchOutput) -> FloatArray:
        """Returns the policy target `[B, T]` in the layout described for this class."""
        actions, weights = self.model.target(output)
        if self._spec.is_row:
            rows = actions.reshape(len(weights), -1).astype(np.float32)
            return np.concatenate((weights.astype(np.float32), rows), axis=1)
        policy = np.zeros((len(weights), self._num_actions), np.float32)
        # An unused candidate repeats the first action, with zero weight.
        np.add.at(policy, (np.arange(len(weights))[:, None], actions), weights)
        return policy


def make_sampler(actions: ActionSpec, num_actions: int, wide_share: float) -> ActionSampler:
    """Returns a sampler of `actions.num_samples` actions.

    The fraction `wide_share` of them comes from a wider policy than the network's.
    """
    count = actions.num_samples
    if actions.num_coordinates:
        ones = np.ones(actions.num_coordinates)
        return SquashedGaussianSampler(-ones, ones, count, wide_share=wide_share)
    options = {"temperature": _WIDE_TEMPERATURE, "flat_share": wide_share}
    if actions.choices:
        return FactoredSampler(actions.choices, count, **options)
    return CategoricalSampler(num_actions, count, **options)
