"""The positions of imagined episodes, which reanalyze adds and batches sample.

Shapes: `B` batch size, `k` imagined positions per real sample, `S` size of a state, `A` actions.
"""

import numpy as np
import numpy.typing as npt

from muzero.envs.task.grid import Grid
from muzero.envs.task.table import Table

Records = npt.NDArray[np.void]

BATCHES_KEPT = 80
"""The pool holds the positions of this many batches. Older targets come from older weights."""


def imagined_dtype(entities: Grid | Table, num_actions: int) -> np.dtype[np.void]:
    """Returns the record of one position: its state, legal actions and search targets."""
    return np.dtype(
        [
            ("state", np.bool_ if isinstance(entities, Grid) else np.float32, (entities.size,)),
            ("legal", np.bool_, (num_actions,)),
            ("policy", np.float32, (num_actions,)),
            ("value", np.float32),
            ("weight", np.float32),  # 1, or 0 where the pool is still empty
        ],
        align=True,
    )


class ImaginedPool:
    """A ring buffer of the newest imagined positions.

    Args:
        per_sample: `k`.
    """

    def __init__(self, dtype: np.dtype[np.void], batch_size: int, per_sample: int) -> None:
        self._records = np.zeros(BATCHES_KEPT * batch_size * per_sample, dtype)
        self._per_sample, self._num_added = per_sample, 0

    def add(self, records: Records) -> None:
        """Adds positions in place of the oldest ones."""
        capacity = len(self._records)
        records = records[-capacity:]
        self._records[(self._num_added + np.arange(len(records))) % capacity] = records
        self._num_added += len(records)

    def sample(self, batch_size: int, rng: np.random.Generator) -> Records:
        """Returns `[B, k]` positions, sampled uniformly with replacement."""
        size = min(max(self._num_added, 1), len(self._records))
        return self._records[rng.integers(size, size=(batch_size, self._per_sample))]

    def state(self) -> tuple[npt.NDArray[np.uint8], int]:
        """Returns a view of the positions as bytes, and the number that were ever added."""
        return self._records[: self._num_added].view(np.uint8), self._num_added

    def restore(self, saved: npt.NDArray[np.uint8], num_added: int) -> None:
        """Restores the result of `state`, also into a pool of another size."""
        records = np.ascontiguousarray(saved).view(self._records.dtype)
        self._num_added = num_added - len(records) if len(records) == len(self._records) else 0
        self.add(np.roll(records, -num_added))
