"""Base class for network-backed models, local or remote.

Shapes: `B` batch size, `k` nodes, `A` actions, `*O` observation shape, `*M` stored latent shape.
"""

from abc import ABC, abstractmethod
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import FloatArray, IntArray, RootOutput
from muzero.inference.masks import input_shape
from muzero.network.base import NetworkSpec

NodeArray = npt.NDArray[np.integer]


class NetworkModel(ABC):
    """Base class that adds chunked prediction and whole-tree access to latents.

    Subclasses implement prediction for one batch and access to individual nodes. A row is the index
    of a tree in the batch. In place of observations, all methods take the result of `with_mask`.
    """

    spec: NetworkSpec
    batch_size: int
    """Maximum number of trees."""

    def values(self, observation: npt.NDArray[Any]) -> FloatArray:
        """Return values `[B]` for any number of observations `[B, *O]`. Trees are unchanged."""
        return self.predict(observation).value

    def predict(self, observation: npt.NDArray[Any]) -> RootOutput:
        """Return policy logits `[B, A]` and values `[B]` for observations `[B, *O]`.

        `B` may exceed `batch_size`. Trees are unchanged.
        """
        self._check(observation)
        logits = np.empty((len(observation), self.spec.num_actions), np.float32)
        value = np.empty(len(observation), np.float32)
        for first in range(0, len(observation), self.batch_size):
            chunk = slice(first, first + self.batch_size)
            logits[chunk], value[chunk] = self._predict(observation[chunk])
        return RootOutput(logits, value)

    def move_nodes(self, source: IntArray, num_nodes: IntArray) -> None:
        """Move latents to match the renumbering done by `Search.keep_subtrees`.

        For `n < num_nodes[r]`, node `n` of row `r` receives the latent of node `source[r, n]`.
        """
        rows, nodes = used_nodes(num_nodes)
        self.copy_nodes(rows, source[rows, nodes], nodes)

    def latents(self, num_nodes: IntArray) -> npt.NDArray[Any]:
        """Return the latents of the first `num_nodes[r]` nodes of each row `r`, in row order.

        The shape is `[sum(num_nodes), *M]`. bfloat16 latents are returned as raw bits.
        """
        return self.read_nodes(*used_nodes(num_nodes))

    def restore_latents(self, num_nodes: IntArray, latents: npt.NDArray[Any]) -> None:
        """Restore latents returned by `latents`."""
        self.write_nodes(*used_nodes(num_nodes), latents)

    @abstractmethod
    def copy_nodes(self, rows: NodeArray, source: NodeArray, target: NodeArray) -> None:
        """Copy node `source[k]` to node `target[k]` in row `rows[k]`, for all `k` at once."""

    @abstractmethod
    def read_nodes(self, rows: NodeArray, nodes: NodeArray) -> npt.NDArray[Any]:
        """Return the latents `[k, *M]` of node `nodes[k]` in row `rows[k]`; bfloat16 as bits."""

    @abstractmethod
    def write_nodes(self, rows: NodeArray, nodes: NodeArray, latents: npt.NDArray[Any]) -> None:
        """Write latents in the format returned by `read_nodes`."""

    @abstractmethod
    def _predict(self, observation: npt.NDArray[Any]) -> tuple[FloatArray, FloatArray]:
        """Return logits and values for at most `batch_size` observations.

        The next call may overwrite the arrays.
        """

    def _check(self, observation: npt.NDArray[Any]) -> None:
        """Raise ValueError if the observations have the wrong shape."""
        shape = self.spec.observation_shape
        if observation.shape[1:] not in (shape, input_shape(self.spec)):
            raise ValueError(
                f"observations have shape {list(observation.shape[1:])}; "
                f"the network expects {list(shape)}"
            )

    def _check_roots(self, observation: npt.NDArray[Any]) -> None:
        """Raise ValueError if the observations have the wrong shape or exceed `batch_size`."""
        self._check(observation)
        if len(observation) > self.batch_size:
            raise ValueError(
                f"{len(observation)} observations exceed this model's batch_size {self.batch_size}"
            )


def used_nodes(num_nodes: IntArray) -> tuple[npt.NDArray[np.intp], npt.NDArray[np.intp]]:
    """Return the row and node indices of the first `num_nodes[r]` nodes of each row `r`."""
    rows, nodes = np.nonzero(np.arange(num_nodes.max(initial=0)) < num_nodes[:, None])
    return rows, nodes


def check_sizes(discount: float, **counts: int) -> None:
    """Raise ValueError if the discount is outside (0, 1] or a count is below 1."""
    if not 0.0 < discount <= 1.0:
        raise ValueError(f"targets.discount is {discount}; it must be above 0 and at most 1")
    for name, count in counts.items():
        if count < 1:
            raise ValueError(f"{name} is {count}; it must be at least 1")
