"""Search model for Stochastic MuZero networks, which have `M` chance codes."""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import IntArray, ModelOutput, Selection
from mcts.chance import AfterstateOutput
from muzero.accel.interface import ChanceEvaluator, too_many_nodes
from muzero.inference.local import LocalModel
from muzero.network.chance import StochasticNetwork


class StochasticLocalModel(LocalModel):
    """`LocalModel` for a network with chance codes, for searches with `num_chance_outcomes=M`.

    It behaves like `mcts.chance.AlternatingModel`. An edge from a state leads to an afterstate,
    with reward 0, discount 1 and the chance distribution sigma as prior. An edge from an afterstate
    leads to a state. The model tracks the kind of each node itself, so it can replace a
    `LocalModel` anywhere. MLPs run compiled on a CPU, and all networks as CUDA graphs on a GPU.

    Args:
        network: Network to copy. Its current weights are used until `load` is called.
        batch_size, num_nodes, options: As in `LocalModel`. One environment step takes two edges.
    """

    evaluator: ChanceEvaluator

    def __init__(
        self, network: StochasticNetwork, *, batch_size: int, num_nodes: int, **options: Any
    ) -> None:
        super().__init__(network, batch_size=batch_size, num_nodes=num_nodes, **options)
        self.num_chance_codes = network.num_chance_codes
        self._is_afterstate = np.zeros((batch_size, num_nodes), np.bool_)
        width = max(self.spec.num_actions, self.num_chance_codes)
        self._logits = np.zeros((batch_size, width), np.float32)
        self._reward, self._discount, self._value = np.zeros((3, batch_size), np.float32)

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Step each edge with the afterstate or the state dynamics, depending on its parent."""
        row, parent, _, node = selection
        if node.max() >= self.num_nodes:
            raise too_many_nodes(self.num_nodes)
        from_afterstate = self._is_afterstate[row, parent]
        self._is_afterstate[row, node] = ~from_afterstate
        num_edges, num_outcomes = len(row), np.count_nonzero(from_afterstate)
        reward, discount = self._reward[:num_edges], self._discount[:num_edges]
        value, logits = self._value[:num_edges], self._logits[:num_edges]
        if num_outcomes < num_edges:
            # In the common case all edges are of one kind, and need no gather or scatter.
            actions = np.flatnonzero(~from_afterstate) if num_outcomes > 0 else slice(None)
            chance = self.afterstates(_part(selection, actions))
            logits[actions, : self.num_chance_codes] = chance.chance_logits
            logits[actions, self.num_chance_codes :] = -np.inf
            value[actions], reward[actions], discount[actions] = chance.value, 0.0, 1.0
        if num_outcomes > 0:
            outcomes = np.flatnonzero(from_afterstate) if num_outcomes < num_edges else slice(None)
            state = self.states(_part(selection, outcomes))
            logits[outcomes, : self.spec.num_actions] = state.prior_logits
            logits[outcomes, self.spec.num_actions :] = -np.inf
            value[outcomes], reward[outcomes] = state.value, state.reward
            discount[outcomes] = state.discount
        return ModelOutput(reward, discount, logits, value)

    def afterstates(self, selection: Selection) -> AfterstateOutput:
        """Step from states to afterstates, as `mcts.chance.StochasticModel` specifies."""
        rows = self._rows_of(len(selection.row))
        rows.fill(selection, self.num_nodes)
        return AfterstateOutput(*self.evaluator.afterstates(self.slab, rows))

    def states(self, selection: Selection) -> ModelOutput:
        """Step from afterstates to states, as `mcts.chance.StochasticModel` specifies."""
        rows = self._rows_of(len(selection.row))
        rows.fill(selection, self.num_nodes)
        return self._output(self.evaluator.states(self.slab, rows))

    def move_nodes(self, source: IntArray, num_nodes: IntArray) -> None:
        """Move the latents and the afterstate flags to match `Search.keep_subtrees`."""
        super().move_nodes(source, num_nodes)
        before = self._is_afterstate.copy()
        for row, count in enumerate(num_nodes.tolist()):
            self._is_afterstate[row, :count] = before[row, source[row, :count]]


def _part(selection: Selection, places: npt.NDArray[np.intp] | slice) -> Selection:
    """Return the edges of `selection` at the given indices."""
    return Selection(*(array[places] for array in selection))
