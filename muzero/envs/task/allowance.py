"""Plans random play for a new run: whole episodes, within a small budget of steps."""

import logging
from collections.abc import Sequence
from dataclasses import replace

from muzero.config.environments import EnvConfig, GymConfig
from muzero.config.replay import PROBE_FRACTION
from muzero.config.schema import Config
from muzero.envs.registry import make_spec
from muzero.envs.task.random_play import NUM_MOVES, NUM_ROWS, RandomPlay, play_randomly
from muzero.envs.whole_batches import simulator_size, whole_batch

logger = logging.getLogger(__name__)

MOVES_PER_WARMUP_MOVE = 4
"""Limits the probe relative to `replay.min_size`."""
LONG_PROBE = 8
"""Factor by which the probe grows to finish long episodes, and for each action repeat tried."""
LONGEST_EPISODE = 50_000
"""Steps after which the probe gives up on an episode, whatever its time limit."""


class Allowance:
    """Plays random episodes and counts their steps, in no more environments than self-play has."""

    def __init__(self, config: Config) -> None:
        self.num_steps = 0
        """Simulator steps so far; a repeated action counts each time."""
        budget = config.replay.max_env_steps
        self._budget = None if budget is None else int(PROBE_FRACTION * budget)
        self.num_moves = min(NUM_MOVES, MOVES_PER_WARMUP_MOVE * config.replay.min_size)
        """The usual length of a session of random play."""
        self._num_rows = min(NUM_ROWS, config.selfplay.num_games)

    def take(self, count: int, cost: int, least: int = 1) -> int:
        """Counts up to `count` tests of `cost` steps. Returns their number, or 0 below `least`."""
        if self._budget is not None:
            count = min(count, self._left // cost)
        if count < least:
            return 0
        self.num_steps += count * cost
        return count

    def play(self, env: EnvConfig) -> RandomPlay:
        """Plays whole episodes, if the budget allows."""
        if not isinstance(env, GymConfig):  # its scales follow from its rules
            if self._budget is None:
                return self._play(env, self.num_moves, self._num_rows)
            return self._play(env, max(min(self.num_moves, self._budget), 1), 1)

        spec = make_spec(env)
        size = simulator_size(env, spec)
        most = LONG_PROBE * self.num_moves
        limit = min(spec.max_episode_steps or most, LONGEST_EPISODE)
        if self._budget is not None:
            left = max(self._left // repeat_of(env), 1)
            num_moves = min(self.num_moves, max(left // 2, 1))
            # One game at a time leaves the fewest episodes unfinished, but the environments of a
            # simulator may differ.
            rows = max(min(self._num_rows, num_moves // limit), 1) if spec.is_batched else 1
            rows = whole_batch(rows, size)
            return self._play(env, num_moves, rows, min(left, rows * limit))

        played = self._play(env, self.num_moves, whole_batch(self._num_rows, size))
        if played.finished >= 0.5:
            return played
        rows = whole_batch(max(1, min(self._num_rows, most // limit)), size)
        return self._play(env, self.num_moves, rows, rows * limit)

    def count_ends(self, env: GymConfig, repeats: Sequence[int]) -> dict[int, int]:
        """Counts terminated episodes for each action repeat, all with the same simulator steps.

        Returns nothing if the budget does not cover a whole episode with each of them.
        """
        limit = min(
            make_spec(replace(env, action_repeat=1)).max_episode_steps or 0, LONGEST_EPISODE
        )
        each = LONG_PROBE * self.num_moves
        rows = self._num_rows
        unit = max(repeats)
        if self._budget is not None:
            # Reserve an equal part for the probe with the chosen repeat.
            each = min(each, self._left // (len(repeats) + 1)) // unit * unit
            rows = 1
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

    def _play(
        self, env: EnvConfig, num_moves: int, num_rows: int, max_moves: int = 0
    ) -> RandomPlay:
        played = play_randomly(
            env,
            1.0,
            num_moves=num_moves,
            num_rows=num_rows,
            max_moves=max_moves,
            compares_stacks=getattr(env, "num_players", 1) == 2,  # one frame hides their passes
        )
        self.num_steps += played.num_steps * repeat_of(env)
        return played


def repeat_of(env: EnvConfig) -> int:
    """Returns the simulator steps of one move."""
    return (env.action_repeat or 1) if isinstance(env, GymConfig) else 1
