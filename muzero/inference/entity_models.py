"""The interfaces of the search models whose states can be read, here or on a server.

Shapes: `B` trees, `k` nodes, `L` latent size, `*O` observation shape.
"""

from collections.abc import Mapping
from typing import Any, Protocol, runtime_checkable

import numpy.typing as npt
from torch import Tensor

from mcts.base import ModelOutput, RootOutput, Selection
from muzero.inference.base import NodeArray
from muzero.inference.entity_rules import EntityRulesModel
from muzero.network.base import NetworkSpec


@runtime_checkable
class LearnedModel(Protocol):
    """A `LocalModel`, or a fleet's stand-in for one, whose methods are described there."""

    spec: NetworkSpec
    batch_size: int
    num_nodes: int
    discount: float
    trust: float | None

    @property
    def version(self) -> int:
        """Version of the weights."""

    def load(self, state: Mapping[str, Tensor], version: int) -> None:
        """Loads the weights of a training network."""

    def roots(self, observation: npt.NDArray[Any]) -> RootOutput:
        """Encodes observations `[B, *O]` as roots."""

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Evaluates edges."""

    def read_nodes(self, rows: NodeArray, nodes: NodeArray) -> npt.NDArray[Any]:
        """Returns the latents `[k, L]` of nodes."""

    def write_nodes(self, rows: NodeArray, nodes: NodeArray, latents: npt.NDArray[Any]) -> None:
        """Replaces the latents of nodes."""


EntityModel = LearnedModel | EntityRulesModel
