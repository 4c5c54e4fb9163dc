"""Batches turned by symmetries of the board.

Letters: `B` samples, `K` unrolled steps, `A` actions, `G` symmetries, `P` entries of a picture.
"""

from dataclasses import replace
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled
from muzero.envs.symmetry import Symmetries
from muzero.replay.batch import Batch


class SymmetryAugmenter:
    """Turns each sample of a batch by a symmetry drawn for it: observations, actions and policies together.

    Values, rewards and masks of positions do not depend on how the board lies.
    """

    def __init__(self, symmetries: Symmetries, generator: np.random.Generator) -> None:
        self._symmetries, self._generator = symmetries, generator
        # Policy targets are gathered: entry a of the turned policy is entry inverse[a] of the policy.
        self._inverse = np.argsort(symmetries.actions, axis=1)
        self._places = _places(symmetries)

    def __call__(self, batch: Batch) -> Batch:
        """The batch, turned; the given one stays as it is."""
        which = self._generator.integers(len(self._symmetries), size=len(batch.slot))
        return self.turn(batch, which)

    def turn(self, batch: Batch, which: npt.NDArray[np.integer]) -> Batch:
        """The batch with sample `b` turned by symmetry `which[b]`."""
        actions = self._symmetries.actions[which]
        places = self._places[which]

        def turned(observation: npt.NDArray[Any] | None) -> npt.NDArray[Any] | None:
            return None if observation is None else _reordered(observation, places)

        return replace(
            batch,
            observation=_reordered(batch.observation, places),
            next_observation=turned(batch.next_observation),
            bootstrap_observation=turned(batch.bootstrap_observation),
            action=np.take_along_axis(actions, batch.action, axis=1),
            policy=_reordered(batch.policy, self._inverse[which]),
        )

    def state(self) -> dict[str, Any]:
        """JSON that `restore` continues from."""
        return {"generator": self._generator.bit_generator.state}

    def restore(self, state: dict[str, Any]) -> None:
        """Continue from `state`."""
        self._generator.bit_generator.state = state["generator"]


def _places(symmetries: Symmetries) -> npt.NDArray[np.int64]:
    """`[G, P]` entry `i` of a turned picture is entry `places[g, i]` of the picture.

    A picture is one channel, or a whole frame where symmetries exchange channels.
    """
    cells, channels = symmetries.cells, symmetries.channels
    if channels is None:
        return cells
    return (channels[:, :, None] * cells.shape[1] + cells[:, None]).reshape(len(cells), -1)


def _reordered(x: npt.NDArray[Any], places: npt.NDArray[np.int64]) -> npt.NDArray[Any]:
    """`[B, ...]` with every `P` entries of sample `b` in the order `places[b]`."""
    flat = np.ascontiguousarray(x).reshape(len(places), -1, places.shape[1])
    return _gather(flat, places).reshape(x.shape)


@compiled(boundscheck=True)
def _gather(x: npt.NDArray[Any], places: npt.NDArray[np.int64]) -> npt.NDArray[Any]:
    """`take_along_axis` of `[B, n, P]` and `[B, P]`, which in NumPy is a twentieth of a small learner step."""
    taken = np.empty_like(x)
    for b in range(x.shape[0]):
        for i in range(x.shape[1]):
            for j in range(x.shape[2]):
                taken[b, i, j] = x[b, i, places[b, j]]
    return taken
