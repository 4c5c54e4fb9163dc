"""Limits the work that an evaluation spends on games without a time limit."""

from contextlib import closing
from dataclasses import replace
from functools import cached_property

import numpy as np

from muzero.envs.registry import make_env
from muzero.envs.whole_batches import simulator_size, whole_batch
from muzero.evaluation.patience import UNLIMITED, Patience
from muzero.runtime.assembly.components import Builder

RANDOM_GAMES = 8
RATING_MATCHES = 2


class EndlessGames:
    """Gives the matches of an evaluation as many network calls as the training before it made.

    Args:
        limit: The fallback limit of an episode. None if the games have a time limit, their own or
            `evaluation.max_episode_steps`; those are always played out.
    """

    def __init__(self, builder: Builder, limit: int | None) -> None:
        self._builder = builder
        self._limit = limit

    def patience(
        self,
        learner_step: int,
        *,
        games: int,
        simulations: int,
        interval: int | None = None,
        num_matches: int | None = None,
    ) -> Patience:
        """Returns the patience of one match.

        Args:
            learner_step: That of the evaluated weights.
            games: The games of the match.
            simulations: Those of each of its moves.
            interval: Learner steps since the previous such match, or 0 if it is the only one. None
                is that of the run's evaluations.
            num_matches: The matches that share the budget. None is those of the run's evaluations.
        """
        if self._limit is None:
            return UNLIMITED
        config = self._builder.config
        evaluation = config.evaluation
        if interval is None:  # `time_fraction` postpones expensive evaluations by itself
            interval = 0 if evaluation.time_fraction else evaluation.interval
        if num_matches is None:
            opponents = len(evaluation.opponents) if self._builder.spec.num_players > 1 else 1
            num_matches = max(opponents, 1) + RATING_MATCHES * evaluation.elo

        steps = min(learner_step, interval or learner_step)
        positions = steps * config.learner.batch_size / config.replay.samples_per_insert
        searched = config.selfplay.num_simulations or config.search.num_simulations
        # A batch that is smaller than self-play's takes hardly less time.
        cost_of_move = max(games, config.selfplay.num_games) * (simulations + 1)
        budget = positions * (searched + 1) / (cost_of_move * num_matches)
        return Patience(budget, lambda: self._random_wait)

    @cached_property
    def _random_wait(self) -> int:
        """The latest move at which one of a few random games ends, or gets its first reward."""
        assert self._limit is not None
        config = replace(self._builder.config.env, staggered=False, max_episode_steps=self._limit)
        size = whole_batch(RANDOM_GAMES, simulator_size(config, self._builder.spec))
        rng = np.random.default_rng(0)
        is_running = np.ones(size, np.bool_)
        is_rewarded = np.zeros(size, np.bool_)
        wait = 0
        with closing(make_env(config, size)) as env:
            step = env.reset(0)
            for move in range(1, self._limit):
                step = env.step(env.spec.actions.random_moves(step.legal, rng))
                has_ended = step.terminated | step.truncated
                if (is_running & (has_ended | ((step.score > 0) & ~is_rewarded))).any():
                    wait = move
                is_rewarded |= step.score > 0
                is_running &= ~has_ended
                if not is_running.any():
                    break
        return wait
