"""Refreshes the positions of a sampled batch just before its targets are built (EfficientZero).

Shapes: `B` samples, `n` positions.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

import numpy as np
import numpy.typing as npt

from muzero.config.replay import ReanalyzeConfig
from muzero.replay.buffer import ReplayBuffer
from reanalyze.leases import ReanalyzeWorker

if TYPE_CHECKING:  # replay shards import this module, and must not load torch
    from torch import Tensor

    from reanalyze.refresh import Refresher


def stale_rows(
    replay: ReplayBuffer, slot: npt.NDArray[np.int64], *, version: int, fraction: float, seed: int
) -> npt.NDArray[np.int64]:
    """Returns the positions `[n]` to search so that `fraction` of the samples `slot[B]` are fresh.

    Args:
        version: Targets of this version or a later one are fresh.
        seed: Chooses the samples.
    """
    count = round(fraction * len(slot))
    if count < len(slot):
        # Samples arrive in buffer order, so the first ones would always cover the same region.
        slot = np.random.default_rng(seed).permutation(slot)[:count]
    return replay.outdated_rows(slot, version)


class SampleRefresher:
    """Keeps the targets of each batch up to date with the loaded weights.

    Results are written back to the replay buffer. A position that is sampled again before the
    weights change is not searched again, since the targets would be the same.

    Args:
        refresher: Must support `reanalyze.batch_size` positions; more are searched in chunks.
        worker: Counts the work done.
    """

    def __init__(
        self, refresher: "Refresher", worker: ReanalyzeWorker, config: ReanalyzeConfig
    ) -> None:
        self._refresher, self._worker = refresher, worker
        self._fraction, self._chunk_size = config.fresh_fraction, config.batch_size
        self.version = -1
        """Version of the loaded weights; -1 before the first `load`."""

    def load(self, weights: Mapping[str, "Tensor"], version: int) -> None:
        """Loads the weights for the following searches."""
        self._refresher.model.load(weights, version)
        self.version = version

    def refresh(self, replay: ReplayBuffer, slot: npt.NDArray[np.int64], learner_step: int) -> None:
        """Refreshes the targets of `fresh_fraction` of the samples `slot[B]`."""
        rows = stale_rows(
            replay, slot, version=self.version, fraction=self._fraction, seed=learner_step
        )
        for first in range(0, len(rows), self._chunk_size):
            lease = self._worker.take_rows(
                replay, rows[first : first + self._chunk_size], learner_step=learner_step
            )
            self._worker.give_back(replay, lease, self._refresher.refresh(lease.positions))
