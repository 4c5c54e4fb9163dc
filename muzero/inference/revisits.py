"""A cost for returning to a state, so that a deterministic agent does not walk in circles.

Shapes: `B` trees, `n` nodes, `H` remembered states, `L` latent size.
"""

import numpy as np

from mcts import SearchSettings
from mcts.base import ROOT_INDEX, FloatArray, ModelOutput, Selection
from muzero.envs.task.loops import MEMORY, NO_STATE, Keys
from muzero.inference.base import NodeArray
from muzero.inference.entity_models import EntityModel
from muzero.layouts.base import Layout, binary_layout

SMALLEST_VALUE = 0.1
"""Keeps the cost above 0 where the values are 0, in the units of training."""
HIGHEST_COST = 0.5
"""Of a whole path, as a fraction of the value. Waiting then stays better than losing that value."""


class StateKeys:
    """Hashes the states in the latents of a `ScalarNetwork`."""

    def __init__(self, model: EntityModel) -> None:
        self._model = model
        # Small enough that their sums are exact in float64.
        size = Layout.of(model.spec).size
        self._factors = np.random.default_rng(0).integers(2**36, size=size) * 1.0

    def of(self, latents: FloatArray) -> Keys:
        """Returns the keys `[n]` of latents `[n, L]`, which for a grid are at least 0."""
        return (latents[:, : len(self._factors)] @ self._factors).astype(np.int64)

    def at(self, rows: NodeArray, nodes: NodeArray) -> Keys:
        """Returns the keys `[n]` of nodes in the model's trees."""
        return self.of(self._model.read_nodes(rows, nodes))


def no_memories(num_episodes: int) -> Keys:
    """Returns the memories `[B, H]` of episodes that have just begun."""
    return np.full((num_episodes, MEMORY), NO_STATE, np.int64)


class RevisitCost:
    """A search model that charges for each earlier visit of the state that an edge reaches.

    Visits count both in the real episode and on the path from the root.

    Args:
        cost: Of one visit, as a fraction of the root's absolute value.
        idle_reward: If given, values count from that of earning this forever, and the cost of a
            path is limited to `HIGHEST_COST`.
    """

    def __init__(
        self, model: EntityModel, cost: float, num_nodes: int, idle_reward: float | None = None
    ) -> None:
        self._model, self._cost, self._keys = model, cost, StateKeys(model)
        horizon = 1.0 / (1.0 - model.discount) if model.discount < 1.0 else MEMORY
        self._idle_value = horizon * (idle_reward or 0.0)
        self._most_visits = np.inf if idle_reward is None else HIGHEST_COST / cost
        self._path_visits = np.zeros((model.batch_size, num_nodes), np.float32)
        self._node_keys = np.zeros((model.batch_size, num_nodes), np.int64)
        self._parents = np.zeros((model.batch_size, num_nodes), np.int32)
        self._memories, self._costs = no_memories(0), np.zeros(0, np.float32)

    def begin(self, memories: Keys, value: FloatArray) -> Keys:
        """Starts a search from the model's roots, whose values are `[B]`.

        Returns:
            The episodes' `memories` `[B, H]`, with the roots added.
        """
        rows = np.arange(len(value))
        roots = self._keys.at(rows, np.full_like(rows, ROOT_INDEX))
        self._memories = np.column_stack([memories[:, 1:], roots])
        at_stake = np.abs(value - self._idle_value) + SMALLEST_VALUE
        self._costs = (self._cost * at_stake).astype(np.float32)
        return self._memories

    def turn_off(self) -> None:
        """Charges nothing from the next search on."""
        self._cost = 0.0

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Evaluates the edges, and lowers the rewards of those that return to a state."""
        output, (row, parent, _, node) = self._model.recurrent(selection), selection
        # A server's next reply overwrites this one.
        fields = output.reward, output.discount, output.prior_logits, output.value
        output = ModelOutput(*(each.copy() for each in fields))
        keys = self._node_keys[row, node] = self._keys.at(row, node)
        self._parents[row, node] = parent
        visits = (self._memories[row] == keys[:, None]).sum(1, dtype=np.float32)
        while (is_below := parent != ROOT_INDEX).any():
            visits += is_below & (self._node_keys[row, parent] == keys)
            parent = self._parents[row, parent]

        charged = self._path_visits[row, selection.parent]
        visits = np.minimum(visits, self._most_visits - charged)
        self._path_visits[row, node] = charged + visits
        # The state after the end of an episode is arbitrary.
        reward = output.reward - self._costs[row] * visits * output.discount
        return ModelOutput(reward, output.discount, output.prior_logits, output.value)


def make_revisit_cost(
    model: object, cost: float | None, settings: SearchSettings | None, idle_reward: float | None
) -> RevisitCost | None:
    """Returns the model to search with instead of `model`.

    It is None without a cost or a search, and for models whose states cannot be compared.
    """
    if not cost or settings is None or not isinstance(model, EntityModel):
        return None
    if binary_layout(model.spec.state_layout) is None:
        return None
    return RevisitCost(model, cost, settings.num_simulations + 1, idle_reward)
