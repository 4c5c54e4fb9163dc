"""Plans the random-policy probe of a new run: whole episodes, within a small step budget."""

import logging
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.config.schema import Config
from muzero.envs.check import copy_problem, state_across_resets
from muzero.envs.interface import RANDOM_SCORE, with_interface
from muzero.envs.registry import make_spec
from muzero.envs.task.path_rewards import EPISODES_PER_TRIAL, NUM_TRIALS, path_reward_warning
from muzero.envs.task.random_play import (
    NUM_MOVES,
    NUM_ROWS,
    RandomPlay,
    omitted_state,
    play_randomly,
)
from muzero.envs.whole_batches import simulator_size, whole_batch
from muzero.train.resolve.game_units import unit_warnings

logger = logging.getLogger(__name__)

MOVES_PER_WARMUP_MOVE = 4
"""Limits the probe relative to `replay.min_size`."""
LONG_PROBE = 8
"""Factor by which the probe grows to finish long episodes, and for each action repeat tried."""
LONGEST_EPISODE = 50_000
"""Steps after which the probe gives up on an episode, whatever its time limit."""
BUDGET_FRACTION = 0.1
"""Fraction of `replay.max_env_steps` that all probing together may use."""
GLANCE_MOVES = 512
RESET_CHECK_MOVES = 8
"""Moves beyond the longest episode in which to look for state that survives `reset()`."""
LONGEST_RESET_CHECK = 1_000


class Probe:
    """Plays random episodes for one run, reuses the results and counts the simulator steps.

    It never creates more environments at once than self-play does.
    """

    def __init__(self, config: Config) -> None:
        self.num_steps = 0
        """Simulator steps so far; a repeated action counts each time."""
        budget = config.replay.max_env_steps
        self._budget = None if budget is None else int(BUDGET_FRACTION * budget)
        self._num_moves = min(NUM_MOVES, MOVES_PER_WARMUP_MOVE * config.replay.min_size)
        self._num_rows = min(NUM_ROWS, config.selfplay.num_games)
        self._config, self._env = config, config.env
        self._results: dict[int, RandomPlay] = {}
        # If `env.stochastic` is unset, choosing it checks the copies.
        is_set = isinstance(config.env, GymConfig) and config.env.stochastic is not None
        self._checks_copies = is_set and config.search.dynamics == "rules"

    @cached_property
    def _size(self) -> int:
        """The fewest environments that can be stepped."""
        is_gym = isinstance(self._env, GymConfig)
        return simulator_size(self._env, make_spec(self._env)) if is_gym else 1

    def result(self, env: EnvConfig, discount: float = 1.0) -> RandomPlay:
        """Returns the results of random play in `env`, over whole episodes if affordable."""
        repeat = _repeat(env)
        if repeat not in self._results:
            self._results[repeat] = self._whole_episodes(env)
        return replace(self._results[repeat], discount=discount)

    def has_played(self, env: EnvConfig) -> bool:
        """Returns whether `result` costs no further steps."""
        return _repeat(env) in self._results

    def forget(self) -> None:
        """Drops the results, after a change of the frames that they describe."""
        self._results.clear()

    def with_random_score(self, env: EnvConfig) -> EnvConfig:
        """Saves the score of a single player's random episodes, if some have been played."""
        if not self.has_played(env) or make_spec(env).num_players > 1:
            return env
        if len(scores := self.result(env).scores) < 2:
            return env
        measured = scores.mean(), scores.std(ddof=1) / len(scores) ** 0.5
        return with_interface(env, **{RANDOM_SCORE: [float(f"{each:.6g}") for each in measured]})

    def glance(self, env: EnvConfig) -> RandomPlay:
        """Plays `glance_steps`, which are enough to see which network suits a task."""
        return self._play(env, self.glance_steps, self._size)

    @property
    def glance_steps(self) -> int:
        """The number of steps of `glance`."""
        most = GLANCE_MOVES if self._budget is None else min(GLANCE_MOVES, self._budget // 8)
        return whole_batch(max(most, 2), self._size)

    def report(self, env: EnvConfig) -> None:
        """Logs the problems that random play revealed, and the number of steps it used.

        Raises:
            ValueError: The search needs copies of the environment, and they are faulty.
        """
        if self._checks_copies and (problem := copy_problem(env)):
            raise ValueError(problem)
        if isinstance(env, OpenSpielConfig):  # cheap, although no setting depends on it
            if self._budget is None:
                played = self._play(env, self._num_moves, self._num_rows)
            else:
                played = self._play(env, max(min(self._num_moves, self._budget), 1), 1)
            for message in unit_warnings(self._config, played.moments):
                logger.warning("%s", message)
        elif self._results:
            played = self.result(env)
        else:
            return
        if warning := omitted_state(env, played):
            logger.warning("%s", warning)
        if isinstance(env, GymConfig):
            self._check_path_rewards(env, played)
            # Some state changes only when an episode ends.
            num_moves = min(played.longest, LONGEST_RESET_CHECK) + RESET_CHECK_MOVES
            cost = 3 * _repeat(env) * self._size
            if self._budget is not None:
                num_moves = min(num_moves, self._left // cost)
            if num_moves >= RESET_CHECK_MOVES:
                self.num_steps += num_moves * cost
                if warning := state_across_resets(env, num_moves):
                    logger.warning("%s", warning)
        logger.info(
            "%s: the random-policy probe used up to %s environment steps%s",
            env.name,
            f"{self.num_steps:,}",
            "" if self._budget is None else ", in addition to replay.max_env_steps",
        )

    def _check_path_rewards(self, env: GymConfig, played: RandomPlay) -> None:
        """Warns of a total that is paid at the end, if the last rewards vary more than others."""
        is_last = played.onward == 0.0
        varies = len(set(played.rewards[is_last])) > len(set(played.rewards[~is_last]))
        if not (varies and played.num_ends) or env.num_players > 1 or env.num_stacked_frames > 1:
            return
        spec = make_spec(env)
        cost = EPISODES_PER_TRIAL * played.longest * _repeat(env)
        num_trials = NUM_TRIALS if self._budget is None else min(NUM_TRIALS, self._left // cost)
        if spec.is_batched or spec.actions.is_row or num_trials < 1:
            return
        self.num_steps += num_trials * cost
        if warning := path_reward_warning(env, played.longest, num_trials):
            logger.warning("%s", warning)

    def count_ends(self, env: GymConfig, repeats: Sequence[int]) -> dict[int, int]:
        """Counts terminated episodes for each action repeat, all with the same simulator steps.

        Returns nothing if the budget does not cover a whole episode with each of them.
        """
        limit = min(
            make_spec(replace(env, action_repeat=1)).max_episode_steps or 0, LONGEST_EPISODE
        )
        each, rows, unit = LONG_PROBE * self._num_moves, self._num_rows, max(repeats)
        if self._budget is not None:
            # Reserve an equal part for the probe with the chosen repeat.
            each, rows = min(each, self._left // (len(repeats) + 1)) // unit * unit, 1
        # A multiple of every repeat, or rounding would let only some reach a fixed horizon.
        length = -(-max(each // rows, limit, 1) // unit) * unit
        if self._budget is not None and length > each:
            logger.info(
                "%s: random moves found no reward, and replay.max_env_steps is too small to try "
                "repeated actions; set env.action_repeat if single actions have too little effect",
                env.name,
            )
            return {}
        rows = max(1, min(rows, each // length))
        logger.info(  # a slow simulator takes minutes
            "%s: random moves found no reward; trying repeated actions for about %s steps "
            "(env.action_repeat=1 skips this)",
            env.name,
            f"{len(repeats) * rows * length:,}",
        )
        return {
            repeat: self._play(
                replace(env, action_repeat=repeat), rows * length // repeat, rows
            ).num_ends
            for repeat in repeats
        }

    @property
    def _left(self) -> int:
        assert self._budget is not None
        return self._budget - self.num_steps

    def _whole_episodes(self, env: EnvConfig) -> RandomPlay:
        if self._budget is not None:
            left, spec = max(self._left // _repeat(env), 1), make_spec(env)
            limit = min(spec.max_episode_steps or LONG_PROBE * self._num_moves, LONGEST_EPISODE)
            num_moves = min(self._num_moves, max(left // 2, 1))
            # One game at a time leaves the fewest episodes unfinished, but the environments of a
            # simulator may differ.
            rows = max(min(self._num_rows, num_moves // limit), 1) if spec.is_batched else 1
            rows = whole_batch(rows, self._size)
            return self._play(env, num_moves, rows, min(left, rows * limit))
        played = self._play(env, self._num_moves, whole_batch(self._num_rows, self._size))
        if played.finished >= 0.5:
            return played
        most = LONG_PROBE * self._num_moves
        limit = min(make_spec(env).max_episode_steps or most, LONGEST_EPISODE)
        rows = whole_batch(max(1, min(self._num_rows, most // limit)), self._size)
        return self._play(env, self._num_moves, rows, rows * limit)

    def _play(
        self, env: EnvConfig, num_moves: int, num_rows: int, max_moves: int = 0
    ) -> RandomPlay:
        played = play_randomly(
            env, 1.0, num_moves=num_moves, num_rows=num_rows, max_moves=max_moves
        )
        self.num_steps += played.num_steps * _repeat(env)
        return played


def _repeat(env: EnvConfig) -> int:
    return (env.action_repeat or 1) if isinstance(env, GymConfig) else 1
