"""Decides when reanalyze runs and how many positions it refreshes."""

from muzero.config.replay import ReanalyzeConfig
from muzero.replay.buffer import ReplayBuffer


class Schedule:
    """Decides how many positions are due for a refresh.

    The stalest positions are due while the fraction of fresh targets is below `fresh_fraction` and
    reanalyze accounts for at most `max_share` of all searched positions. Both conditions depend
    only on counters, so the decision is reproducible for a given seed.
    """

    def __init__(self, config: ReanalyzeConfig) -> None:
        self._config = config

    def due(self, replay: ReplayBuffer, *, learner_step: int, refreshed: int, played: int) -> int:
        """Returns the number of positions to refresh now: one batch, or 0 if none are due.

        Args:
            refreshed: Positions searched by reanalyze so far.
            played: Positions searched by self-play so far.
        """
        config = self._config
        if not config.takes_leases or replay.size == 0:
            return 0
        allowed = played * config.max_share / (1.0 - config.max_share) - refreshed
        if allowed < config.batch_size:
            return 0
        if config.imagines:  # the stored targets stay stale
            return config.batch_size
        fresh = replay.fresh_fraction(learner_step, config.max_target_age)
        return config.batch_size if fresh < config.fresh_fraction else 0
