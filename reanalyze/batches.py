"""Batches that are sampled ahead of the learner, while their targets are searched elsewhere.

A batch passes through three stages:

1. `plan_batch` samples it and builds a `SearchRequest` for its stale positions.
2. `search_request` runs in another process, without access to the replay buffer.
3. The owner of the buffer writes the result back and assembles the batch.

Only the stale positions travel to the searching process, and each of their frames only once.

Shapes: `n` positions, `F` distinct frames, `S` stacked frames, `A` actions.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.replay.buffer import Draw, IndexArray, ReplayBuffer
from reanalyze.leases import Refreshed, Roots
from reanalyze.sampled import stale_rows


@dataclass(frozen=True, slots=True)
class SearchRequest:
    """Positions to search. Consecutive positions share most of their frames."""

    frames: npt.NDArray[Any]
    """`[F, ...]` the distinct frames."""
    stacks: IndexArray
    """`[n, S]` indices into `frames`, oldest frame first."""
    legal: npt.NDArray[np.bool_]
    """`[n, A]` legal actions."""

    def __len__(self) -> int:
        return len(self.legal)

    def roots(self, part: slice) -> Roots:
        """Returns the stacked observations and legal actions of some of the positions."""
        stacked = self.frames[self.stacks[part]]
        return Roots(stacked.reshape(len(stacked), -1, *self.frames.shape[2:]), self.legal[part])


@dataclass(frozen=True, slots=True)
class PlannedBatch:
    """A sampled batch whose targets have not been built yet."""

    draw: Draw
    rows: IndexArray
    """`[n]` buffer indices of the positions to search; may be empty."""
    generation: IndexArray
    """`[n]` their generations."""
    version: int
    """Version of the weights that search them."""


def plan_batch(
    replay: ReplayBuffer,
    batch_size: int,
    *,
    version: int,
    fraction: float,
    seed: int,
    skip: Sequence[IndexArray] = (),
) -> tuple[PlannedBatch, SearchRequest]:
    """Samples a batch and collects the positions whose targets are older than `version`.

    Args:
        fraction: Fraction of the samples to refresh.
        seed: Chooses those samples.
        skip: Buffer indices that are certain to be refreshed before this batch is assembled.
    """
    draw = replay.draw(batch_size)
    rows = stale_rows(replay, draw.slot, version=version, fraction=fraction, seed=seed)
    if skip:
        rows = rows[~np.isin(rows, np.concatenate(skip))]
    planned = PlannedBatch(draw, rows, replay.stored_targets(rows).generation, version)
    return planned, SearchRequest(*replay.search_inputs(rows))


def search_request(
    request: SearchRequest, search: Callable[[Roots], Refreshed], chunk_size: int
) -> Refreshed | None:
    """Searches the positions in chunks of `chunk_size`; returns None if there are none."""
    starts = range(0, len(request), chunk_size)
    parts = [search(request.roots(slice(start, start + chunk_size))) for start in starts]
    if not parts:
        return None
    qvalues = [part.qvalues for part in parts if part.qvalues is not None]
    return replace(
        parts[0],
        policy=np.concatenate([part.policy for part in parts]),
        root_value=np.concatenate([part.root_value for part in parts]),
        qvalues=np.concatenate(qvalues) if qvalues else None,
    )
