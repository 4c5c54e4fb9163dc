"""Search model that steps the simulator of a grid or table, and keeps the states of its trees.

Shapes: `n` nodes, `S` size of a state.
"""

from typing import TYPE_CHECKING

import numpy as np

from mcts.base import FloatArray
from muzero.envs.states import State
from muzero.inference.base import NodeArray
from muzero.inference.local import LocalModel
from muzero.inference.rules import NetworkRulesModel
from muzero.layouts.base import Layout

if TYPE_CHECKING:
    from muzero.envs.gym.rules import GymRules


class EntityRulesModel(NetworkRulesModel):
    """`NetworkRulesModel` of a `ScalarNetwork`. Each edge has one sampled outcome of chance."""

    rules: "GymRules"

    def __init__(self, rules: "GymRules", network: LocalModel, *, num_nodes: int) -> None:
        super().__init__(rules, network, num_nodes=num_nodes)
        self.spec = network.spec
        shape = self.batch_size, num_nodes, *rules.spec.observation_shape
        self._stacks = np.zeros(shape, rules.spec.frame_dtype)

    def read_nodes(self, rows: NodeArray, nodes: NodeArray) -> FloatArray:
        """Returns the states `[n, S]`, which are also the start of the learned model's latents."""
        spec = self.rules.spec
        assert self._stacks is not None
        return Layout.of(spec).states(self._stacks[rows, nodes], spec.layout).astype(np.float32)

    def state_at(self, row: int, node: int) -> State | None:
        """Returns the simulator state of a node, or None after the end of the episode."""
        return self._states[row][node]
