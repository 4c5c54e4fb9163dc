"""The positions that reanalyze has given targets for one player, which every batch samples.

They come from imagined episodes, or from stored ones whose returns were refreshed.

Shapes: `B` batch size, `k` such positions per real sample, `S` size of a state, `A` actions.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.layouts.base import Layout

Records = npt.NDArray[np.void]

BATCHES_KEPT = 80
"""The pool holds the positions of this many batches. Older targets come from older weights."""


def imagined_dtype(layout: Layout, num_actions: int) -> np.dtype[np.void]:
    """Returns the record of one position: its state, legal actions and targets."""
    return np.dtype(
        [
            ("state", np.bool_ if layout.has_binary_states else np.float32, (layout.size,)),
            ("legal", np.bool_, (num_actions,)),
            ("policy", np.float32, (num_actions,)),
            ("value", np.float32),
            ("weight", np.float32),  # 1, or 0 where the pool is still empty
            ("is_real", np.float32),  # 1 if the remaining fields are known
            ("action", np.int32),
            ("action_return", np.float32),
            ("reward", np.float32),
            ("continues", np.float32),  # 0 if the action ended the episode
            ("is_followed", np.float32),  # 1 if the next record is the result of the action
        ],
        align=True,
    )


def imagined_fraction(trust: float, min_trust: float | None) -> float:
    """Returns the fraction of the leases that imagine; see `ReanalyzeConfig.min_trust`."""
    if min_trust is None:
        return 1.0
    if trust <= min_trust:
        return 0.0
    return min(2.0 * (trust - min_trust) / (1.0 - min_trust), 1.0)


class ImaginedPool:
    """A ring buffer of the newest positions with targets.

    Args:
        per_sample: `k`.
        window: Consecutive positions that are sampled together. It must divide `k`.
    """

    def __init__(
        self,
        dtype: np.dtype[np.void],
        batch_size: int,
        per_sample: int,
        min_trust: float | None = None,
        recent_fraction: float = 0.0,
        window: int = 1,
    ) -> None:
        self.recent_fraction = recent_fraction
        """See `ReanalyzeConfig.recent_fraction`."""
        self.trust = 0.0
        """That of the weights which made the latest targets."""
        self._records = np.zeros(BATCHES_KEPT * batch_size * per_sample, dtype)
        self._per_sample = per_sample
        self._window = window
        self._min_trust = min_trust
        self._num_added = 0
        self._credit = 0.0

    def imagines_next(self) -> bool:
        """Decides whether the next lease imagines, so that `imagined_fraction` of them do."""
        fraction = imagined_fraction(self.trust, self._min_trust)
        is_due, self._credit = divmod(self._credit + fraction, 1.0)
        return bool(is_due)

    def add(self, records: Records) -> None:
        """Adds positions in place of the oldest ones."""
        capacity = len(self._records)
        records = records[-capacity:]
        self._records[(self._num_added + np.arange(len(records))) % capacity] = records
        self._num_added += len(records)

    def sample(self, batch_size: int, rng: np.random.Generator) -> Records:
        """Returns `[B, k]` positions, in windows that are sampled uniformly with replacement."""
        size = min(max(self._num_added, 1), len(self._records))
        starts = rng.integers(size, size=(batch_size, self._per_sample // self._window, 1))
        index = (starts + np.arange(self._window)) % size
        return self._records.take(index.reshape(batch_size, self._per_sample))

    def state(self) -> tuple[npt.NDArray[np.uint8], dict[str, Any]]:
        """Returns a view of the positions as bytes, and the JSON for `restore`."""
        return self._records[: self._num_added].view(np.uint8), {
            "num_imagined": self._num_added,
            "imagined_fields": list(self._records.dtype.names or ()),
            "imagined_trust": self.trust,
            "imagined_credit": self._credit,
        }

    def restore(self, saved: npt.NDArray[np.uint8], meta: dict[str, Any]) -> None:
        """Restores the result of `state`, also into a pool of another size."""
        dtype = self._records.dtype
        names = meta["imagined_fields"]
        saved_dtype = np.dtype([(name, dtype[name]) for name in names], align=True)
        stored = np.ascontiguousarray(saved).view(saved_dtype)
        records = np.zeros(len(stored), dtype)
        for name in names:
            records[name] = stored[name]

        num_added = meta["num_imagined"]
        self._num_added = num_added - len(records) if len(records) == len(self._records) else 0
        self.add(np.roll(records, -num_added))
        self.trust = meta["imagined_trust"]
        self._credit = meta["imagined_credit"]
