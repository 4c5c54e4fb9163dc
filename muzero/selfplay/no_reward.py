"""Warns if self-play has seen no reward."""

import logging

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.task.random_play import no_reward_warning
from muzero.selfplay.tally import Totals

logger = logging.getLogger(__name__)

MIN_GAMES = 20
"""Episodes to wait for in OpenSpiel and Atari games, which are known to have rewards."""


class NoRewardCheck:
    """Warns once per run if the learner is training on data in which every reward is 0."""

    def __init__(self, env: EnvConfig) -> None:
        self._env, self._is_done = env, False

    def resume(self, totals: Totals) -> None:
        """Leaves the warning to the session that collected the first data."""
        self._is_done = totals.env_steps > 0

    def update(self, totals: Totals) -> None:
        """Logs the warning if it is due. Call this only after training has begun."""
        if self._is_done or totals.env_steps == 0:
            return
        if totals.rewarded_steps > 0:
            self._is_done = True
        elif isinstance(self._env, GymConfig) or totals.games >= MIN_GAMES:
            self._is_done = True
            moves = f"{totals.env_steps + totals.opening_steps:,} moves of self-play"
            logger.warning("%s", no_reward_warning(self._env, moves, totals.games))
