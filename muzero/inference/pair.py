"""Two copies of a network, one for each half of the batch, for pipelined search.

Shapes: `B` batch size. The first half has `ceil(B / 2)` trees.
"""

from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt
from torch import Tensor

from mcts.base import FloatArray, IntArray, RootOutput
from mcts.pipeline import call_both, split_rows
from muzero.inference.local import LocalModel


class ModelPair:
    """Replacement for `LocalModel` in pipelined self-play. Each of `halves` serves its own trees.

    Args:
        first, second: Models of one network, with batch sizes `ceil(B / 2)` and `floor(B / 2)`.
    """

    def __init__(self, first: LocalModel, second: LocalModel) -> None:
        self.halves = (first, second)
        self.spec, self.device, self.discount = first.spec, first.device, first.discount
        self.num_nodes = first.num_nodes
        self.batch_size = first.batch_size + second.batch_size

    @property
    def version(self) -> int:
        """Version of the weights."""
        return self.halves[0].version

    def load(self, state: Mapping[str, Tensor], version: int) -> None:
        """Load a training network's state dict into both halves."""
        for half in self.halves:
            half.load(state, version)

    def roots(self, observation: npt.NDArray[Any]) -> RootOutput:
        """Set the roots of both halves concurrently; return their logits and values."""
        first = split_rows(len(observation))
        if first == len(observation):
            return self.halves[0].roots(observation)
        a, b = call_both(
            lambda stop: self.halves[0].roots(observation[:first]),
            lambda stop: self.halves[1].roots(observation[first:]),
        )
        return RootOutput(
            np.concatenate([a.prior_logits, b.prior_logits]), np.concatenate([a.value, b.value])
        )

    def values(self, observation: npt.NDArray[Any]) -> FloatArray:
        """Return the values of any number of observations. Trees are unchanged."""
        return self.halves[0].values(observation)

    def predict(self, observation: npt.NDArray[Any]) -> RootOutput:
        """Return the logits and values of any number of observations. Trees are unchanged."""
        return self.halves[0].predict(observation)

    @property
    def latent_format(self) -> str:
        """Memory layout of the latents, as in `LocalModel.latent_format`."""
        return self.halves[0].latent_format

    def move_nodes(self, source: IntArray, num_nodes: IntArray) -> None:
        """Apply `LocalModel.move_nodes` to both halves."""
        for half, rows in self._rows(num_nodes):
            half.move_nodes(source[rows], num_nodes[rows])

    def latents(self, num_nodes: IntArray) -> npt.NDArray[Any]:
        """Return the concatenated `LocalModel.latents` of both halves."""
        return np.concatenate([half.latents(num_nodes[r]) for half, r in self._rows(num_nodes)])

    def restore_latents(self, num_nodes: IntArray, latents: npt.NDArray[Any]) -> None:
        """Restore latents returned by `latents`."""
        for half, rows in self._rows(num_nodes):
            count = int(num_nodes[rows].sum())
            half.restore_latents(num_nodes[rows], latents[:count])
            latents = latents[count:]

    def _rows(self, num_nodes: IntArray) -> list[tuple[LocalModel, slice]]:
        """Return each half with its slice of the batch."""
        first = split_rows(len(num_nodes))
        return list(zip(self.halves, (slice(first), slice(first, None)), strict=True))
