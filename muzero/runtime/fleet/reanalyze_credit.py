"""Throttles a fleet's reanalyze by the samples that its learner consumes."""

from muzero.config.schema import Config
from muzero.replay.imagined import BATCHES_KEPT


class ReanalyzeCredit:
    """Allows as many searched positions per learner sample as a local run has.

    Unused credit is limited to that of `BATCHES_KEPT` learner steps. More targets at once would
    overwrite each other before they were sampled.
    """

    def __init__(self, config: Config) -> None:
        share = config.reanalyze.max_share
        self._per_sample = share / (1.0 - share) / config.replay.samples_per_insert
        self._batch_size = config.reanalyze.batch_size
        kept = BATCHES_KEPT * config.learner.batch_size * self._per_sample
        self._most = self._batch_size + kept
        self._credit = self._most
        self._samples = 0
        samples = BATCHES_KEPT * config.learner.batch_size
        self.positions = int(samples / config.replay.samples_per_insert)
        """The inserts that allow those learner steps."""

    def batches(self, samples: int) -> int:
        """Returns the number of batches that are due after `samples` learner samples in total."""
        earned = (samples - self._samples) * self._per_sample
        self._credit = min(self._credit + earned, self._most)
        self._samples = samples
        return int(self._credit // self._batch_size)

    def spend(self, batches: int) -> None:
        """Records leased batches."""
        self._credit -= batches * self._batch_size
