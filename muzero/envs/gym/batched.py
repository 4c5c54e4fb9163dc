"""Batched Gymnasium environments for one or two players.

Shapes: `B` environments, `A` actions, `*F` shape of one frame.
"""

from collections.abc import Iterable, Sequence
from contextlib import closing
from dataclasses import replace
from functools import partial
from math import prod
from typing import Any

import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.adapter_checks import (
    MAX_PROBE_STEPS,
    NUM_PROBE_GAMES,
    check_actions,
    check_batch_size,
    check_turns,
    digests,
    resolve_turn_order,
    steps_at_start,
)
from muzero.envs.base import BatchedEnv, BoolArray, EnvSpec, TimeStep, check_size
from muzero.envs.copy_failures import CopyGuard
from muzero.envs.gym.adapter import Row, make_row, not_deterministic
from muzero.envs.gym.compare_copies import spot_checked_step
from muzero.envs.gym.pettingzoo import AECAdapter
from muzero.envs.gym.players import once_per_game, shows_two_players
from muzero.envs.gym.rules import GymRules
from muzero.envs.gym.running_statistics import running_statistics
from muzero.envs.gym.simulated import SimulatedEnv, check_simulator
from muzero.envs.gym.simulator import FirstOfBatch
from muzero.envs.gym.vector import AsyncRows, LoopRows, Positions
from muzero.envs.interface import saved_interface, with_interface
from muzero.envs.probe_progress import count_moves
from muzero.envs.states import GameRules, RunningEnv

__all__ = ["GymEnv", "describe_env", "make_batch", "make_spec"]

_LONGEST_REPLAY = 100_000
"""Most actions kept per episode for `restore` to replay.

Without a limit, an endless episode would fill the memory, and resuming would take as long as the
run itself.
"""
_ROWS: dict[str, type[LoopRows | AsyncRows]] = {"sync": LoopRows, "async": AsyncRows}


def describe_env(config: GymConfig) -> GymConfig:
    """Returns `config` with the spaces saved in `env.interface`, and the number of its players.

    Raises:
        ValueError: The environment is not supported, or a wrapper keeps running statistics.
    """
    if config.num_players == 1 and shows_two_players(config):
        config = replace(config, num_players=2)
    with closing(make_row(config)) as env:
        if problems := running_statistics(env):
            raise ValueError("\n".join(f"{config.id}: {problem}" for problem in problems))
        if env.actions.masks.is_ambiguous:
            env.actions.masks.needs_layout = True
            env.reset(seed=0)
        if isinstance(env.unwrapped, FirstOfBatch) and config.action_repeat is None:
            config = replace(config, action_repeat=1)
        described = with_interface(config, **env.describe())
    _check_is_new(config, env)
    return described


def _check_is_new(config: GymConfig, earlier: Row) -> None:
    """Raises ValueError if creating the environment again returns the same object."""
    with closing(make_row(config, 1)) as env:
        if _innermost(env) is _innermost(earlier):
            raise ValueError(
                f"{config.id} returns the same environment at every call, but a run steps many of "
                "them at once. Create it inside the function, as in "
                "muzero.train(env=lambda: gymnasium.make('CartPole-v1'))"
            )


def _innermost(env: Row) -> Any:
    inner = env.unwrapped
    if isinstance(inner, FirstOfBatch):
        return inner.simulator.env.unwrapped
    return inner.game.unwrapped if isinstance(inner, AECAdapter) else inner


def make_spec(config: GymConfig) -> EnvSpec:
    """Returns the spec of the configured environment. Raises ValueError if it is unsupported."""
    return _inspect(config)[0]


def make_batch(config: GymConfig, batch_size: int) -> BatchedEnv:
    """Creates `batch_size` environments. Raises ValueError if they are unsupported."""
    spec, row = inspected = _inspect(config)
    if spec.is_batched:
        return SimulatedEnv(config, batch_size, spec, row)
    return GymEnv(config, batch_size, inspected)


def _inspect(config: GymConfig) -> tuple[EnvSpec, Row]:
    """Returns the spec, and a closed environment with its conversions."""
    _check_settings(config)
    env = make_row(config)
    limits = [
        limit for limit in (config.max_episode_steps, env.max_episode_steps) if limit is not None
    ]
    bounds, scale = config.return_bounds, _reward_scale(config)
    notes = list(env.frames.notes)
    try:
        if "spec" not in saved_interface(config):
            size = prod(env.frames.frame_shape)
            check_size(config.id, size, env.num_actions, config.num_players)
        if isinstance(env.unwrapped, FirstOfBatch):
            notes += check_simulator(config, env.unwrapped.simulator)
        turn_order = resolve_turn_order(
            config.turn_order, config.num_players, lambda: _repeats_turns(config, env)
        )
    finally:
        env.close()
    spec = EnvSpec(
        name=config.name,
        frame_shape=env.frames.frame_shape,
        frame_dtype=env.frames.frame_dtype,
        observation_scale=env.frames.observation_scale,
        layout=env.frames.layout,
        num_stacked_frames=config.num_stacked_frames,
        num_actions=env.num_actions,
        actions=env.actions.form,
        action_factors=env.actions.factors,
        num_players=config.num_players,
        turn_order=turn_order,
        return_bounds=None if bounds is None else (bounds[0] * scale, bounds[1] * scale),
        max_episode_steps=min(limits, default=None),
        info_shapes=() if env.info_reader is None else env.info_reader.shapes,
        is_batched=isinstance(env.unwrapped, FirstOfBatch),
        notes=tuple(notes),
        warnings=tuple(env.warnings),
    )
    return spec, env


class GymEnv:
    """`B` copies of one Gymnasium environment.

    Each episode has its own seed, derived from the seed of `reset`, the environment's index and the
    episode number. An environment's state is therefore its episode number and the actions since the
    episode began, which `restore` replays.
    """

    def __init__(
        self, config: GymConfig, batch_size: int, inspected: tuple[EnvSpec, Row] | None = None
    ):
        """Raises ValueError if the environment is unsupported or the settings do not fit it."""
        self.spec, row = inspected or _inspect(config)
        self._frames = row.frames
        self.batch_size = batch_size
        self._reward_scale = _reward_scale(config)
        self._repeat = config.action_repeat or 1
        self._max_steps = config.max_episode_steps
        if config.staggered:  # also applies to the environment's own limit
            self._max_steps = self.spec.max_episode_steps
        self._steps_at_start = steps_at_start(config, self._max_steps, batch_size)
        self._rows = _ROWS[config.vectorization](config, batch_size, self.spec.num_actions)
        self._seed = 0
        self._episodes = [0] * batch_size
        self._actions: list[list[Any]] = [[] for _ in range(batch_size)]
        self._num_steps = np.zeros(batch_size, np.int64)
        self._now: Positions

    def reset(self, seed: int) -> TimeStep:
        """Starts a new episode in every environment."""
        self._seed = seed
        self._episodes = [0] * self.batch_size
        self._actions = [[] for _ in range(self.batch_size)]
        self._num_steps[:] = self._steps_at_start
        self._now = self._checked(self._rows.reset(self._seeds(range(self.batch_size))))
        return TimeStep.standing(*self._now)

    def step(self, actions: ActionArray) -> TimeStep:
        """Plays `actions` (`[B]` or `[B, D]`) and resets the environments whose episode ended.

        Raises ValueError if an action is illegal or the environment returns invalid data.
        """
        before, actions = self._now, np.asarray(actions)
        check_actions(self.spec, before.legal, actions)
        after, (reward, terminated, truncated, info) = self._rows.step(actions)
        for played, action in zip(self._actions, actions.tolist(), strict=True):
            if len(played) <= _LONGEST_REPLAY:
                played.append(action)
        self._num_steps += 1
        self._checked(after)
        score = reward.astype(np.float32)
        if np.count_nonzero(np.isfinite(score)) < len(score):
            row = int(np.argmin(np.isfinite(score)))
            raise ValueError(
                f"{self.spec.name}: a reward is not finite: it is {score[row]} {self._where(row)}"
            )
        if self._max_steps is not None:
            truncated = truncated | (self._num_steps >= self._max_steps)
        truncated = truncated & ~terminated
        ended, is_truncated = terminated | truncated, np.count_nonzero(truncated) > 0
        check_turns(self.spec, before.to_play, after.to_play, ended)
        self._now = self._restart(after, ended) if np.count_nonzero(ended) else after
        return TimeStep(
            frame=self._now.frame.copy(),
            legal=self._now.legal.copy(),
            to_play=self._now.to_play.copy(),
            reward=score * np.float32(self._reward_scale),
            score=score,
            terminated=terminated,
            truncated=truncated,
            final_frame=after.frame if is_truncated else None,
            final_to_play=after.to_play if is_truncated else None,
            final_legal=after.legal if is_truncated else None,
            info=info,
        )

    def successes(self) -> Sequence[float]:
        """Returns 1, 0 or NaN for the last step of each environment; see `SolvableEnv`."""
        return self._rows.successes()

    def states(self, rows: Sequence[int]) -> list[RunningEnv] | None:
        """Returns the live states of the environments `rows`; None if they run in subprocesses."""
        return self._rows.states(rows) if isinstance(self._rows, LoopRows) else None

    def spot_check(self, rules: GameRules, guard: CopyGuard | None = None) -> None:
        """From now on, compares some steps with those of `rules`; see `spot_checked_step`."""
        if isinstance(self._rows, LoopRows) and isinstance(rules, GymRules):
            guard = guard or CopyGuard(tolerates=False)
            self._rows.step_row = partial(spot_checked_step, rules, guard)

    def state(self) -> dict[str, Any]:
        """Returns the seed, and each environment's episode number, actions and frame digest."""
        return {
            "seed": self._seed,
            "episodes": list(self._episodes),
            "actions": [list(actions) for actions in self._actions],
            "digests": digests(self._now.frame),
        }

    def restore(self, state: dict[str, Any]) -> TimeStep:
        """Restores `state` by replaying its actions.

        Raises:
            ValueError: The replay would take too long, the batch size differs, or the environment
                is not deterministic.
        """
        check_batch_size(self.spec, len(state["actions"]), self.batch_size)
        if max(map(len, state["actions"])) > _LONGEST_REPLAY:
            raise ValueError(
                f"{self.spec.name}: an episode of more than {_LONGEST_REPLAY:,} moves would have "
                "to be replayed; set env.max_episode_steps=... in a new run to truncate episodes"
            )
        self._seed = state["seed"]
        self._episodes = list(state["episodes"])
        self._actions = [list(actions) for actions in state["actions"]]
        self._num_steps[:] = [len(actions) for actions in self._actions]
        self._num_steps += np.where(np.array(self._episodes) == 0, self._steps_at_start, 0)
        seeds = self._seeds(range(self.batch_size))
        self._now = self._checked(self._rows.reset(seeds, dict(enumerate(self._actions))))
        if digests(self._now.frame) != state["digests"]:
            raise ValueError(
                not_deterministic(
                    self.spec.name, "a replayed episode reached a different observation"
                )
            )
        return TimeStep.standing(*self._now)

    def close(self) -> None:
        """Closes the environments."""
        self._rows.close()

    def _restart(self, after: Positions, ended: BoolArray) -> Positions:
        """Returns `after` with new episodes in the environments that `ended`."""
        rows = ended.nonzero()[0].tolist()
        for row in rows:
            self._episodes[row] += 1
            self._actions[row] = []
        self._num_steps[ended] = 0
        fresh = self._checked(self._rows.reset(self._seeds(rows)))
        now = Positions(after.frame.copy(), after.legal.copy(), after.to_play.copy())
        for array, fresh_array in zip(now, fresh, strict=True):
            for row in rows:  # few, so this is faster than indexing with a list
                array[row] = fresh_array[row]
        return now

    def _seeds(self, rows: Iterable[int]) -> dict[int, int]:
        """Returns the seeds of the current episodes, by environment index."""
        return {row: episode_seed(self._seed, row, self._episodes[row]) for row in rows}

    def _checked(self, positions: Positions) -> Positions:
        if not self._frames.is_finite(positions.frame):
            row = [self._frames.is_finite(frame) for frame in positions.frame].index(False)
            raise ValueError(
                f"{self.spec.name}: an observation holds a value that is not finite: "
                f"{self._frames.non_finite(positions.frame[row])} {self._where(row)}"
            )
        return positions

    def _where(self, row: int) -> str:
        """Describes the current step and seed of an environment, so an error can be reproduced."""
        is_first = self._episodes[row] == 0
        step = self._num_steps[row] - (self._steps_at_start[row] if is_first else 0)
        repeat = f" (with env.action_repeat={self._repeat})" if self._repeat > 1 else ""
        when = f"at step {step}{repeat}" if step else "at the reset"
        return f"{when} of the episode with seed {self._seeds([row])[row]}"


def episode_seed(seed: int, row: int, episode: int) -> int:
    """Returns the seed of an episode of environment `row` in a batch reset with `seed`."""
    return int(np.random.SeedSequence(seed, spawn_key=(row, episode)).generate_state(1)[0])


def _check_settings(config: GymConfig) -> None:
    if config.num_players == 2 and (config.action_repeat or 1) > 1:
        raise ValueError(
            f"env.action_repeat={config.action_repeat} with env.num_players=2 would play a "
            "player's action for the other one as well; set it to 1"
        )
    if "" in config.info_keys or len(set(config.info_keys)) < len(config.info_keys):
        raise ValueError(f"env.info_keys={config.info_keys} must hold distinct, non-empty names")
    bounds = config.return_bounds
    if bounds is not None and (len(bounds) != 2 or not bounds[0] <= bounds[1]):
        raise ValueError(f"env.return_bounds={bounds} must be [lowest, highest] or null")


def _reward_scale(config: GymConfig) -> float:
    """Returns the reward scale, which is 1 until a run has chosen one."""
    return 1.0 if config.reward_scale is None else config.reward_scale


def _repeats_turns(config: GymConfig, env: Row) -> bool:
    """Calls `_finds_repeated_turn` once for each game, since every spec and batch needs it."""
    name = (
        "turns",
        config.action_repeat or 1,
        env.num_actions,
        getattr(env.unwrapped.spec, "kwargs", None),
    )
    return once_per_game(config, _innermost(env), lambda: _finds_repeated_turn(env), *name)


def _finds_repeated_turn(env: Row) -> bool:
    """Returns whether a player moves twice in a row in a fixed set of random games."""
    rng = np.random.default_rng(0)
    everything = np.ones(env.num_actions, np.bool_)
    for game in range(NUM_PROBE_GAMES):
        _, info = env.reset(seed=game)
        for _ in range(MAX_PROBE_STEPS):
            count_moves("the order of turns")
            mover = info["to_play"]
            legal = info.get("action_mask", everything)
            _, _, terminated, truncated, info = env.step(env.actions.form.random_move(legal, rng))
            if terminated or truncated:
                break
            if info["to_play"] == mover:
                return True
    return False
