"""Checks an environment by playing random games, and describes the problems it finds.

Shapes: `B` games, `A` actions, `*F` shape of one frame.
"""

import dataclasses
import json
import logging
import math
from collections.abc import Sequence
from contextlib import closing
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.environments import AtariConfig, EnvConfig, GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import IS_ALLOWED, BatchedEnv, EnvSpec, TimeStep
from muzero.envs.check_rewards import check_rewards
from muzero.envs.layout import frame_values
from muzero.envs.registry import describe_env, make_env
from muzero.envs.task.random_play import no_reward_warning, omitted_state, play_randomly

_NUM_REPLAYED_STEPS = 20
_PROBE_MOVES = 4_096
_NUM_STEPS = 300
_MAX_STEPS = 5_000
"""Steps per game after which a check gives up on finishing an episode."""
_MAX_FRAME_VALUES = 2**25
"""Limits the memory of a recorded trajectory, and so its length with large images."""
_NOT_REPEATABLE = (
    "the same seed and actions gave different games. Training works, but runs cannot be "
    "reproduced: take all randomness from self.np_random, and make reset() clear all state of the "
    "previous game"
)
_MIN_RANGE_USED = 0.1
"""Fraction of the space's upper bound that uint8 observations are expected to reach."""


def check_env(
    config: EnvConfig, *, num_steps: int | None = None, batch_size: int = 4, seed: int = 0
) -> list[str]:
    """Returns the problems found in `batch_size` random games.

    Args:
        num_steps: Steps per game. By default, every check covers a whole episode of each game.
    """
    try:
        if isinstance(config, GymConfig) and config.interface is None:
            config = describe_env(config)  # as a new run would
        env = make_env(config, batch_size)
    except ValueError as error:
        return [str(error)]
    problems: list[str] = []
    adapters, collector = logging.getLogger("muzero.envs"), _WarningCollector(problems)
    adapters.addHandler(collector)
    try:
        length = num_steps or _episode_steps(env, seed) + _NUM_REPLAYED_STEPS
        _check_games(env, num_steps or max(length, _NUM_STEPS), seed, problems)
        if env.spec.num_players == 2 and (problem := check_rewards(config).problem):
            problems.append(problem)
        if num_steps is None:
            most = _MAX_FRAME_VALUES // (batch_size * math.prod(env.spec.frame_shape))
            length = max(min(length, most), 100)
        if isinstance(config, GymConfig):
            _check_bounds(env, config, length, seed, problems)
        carried = None
        if _is_reproducible(env, length, seed):
            if not env.spec.is_batched:  # whose environments may share a generator
                _check_independence(env, config, length, seed, problems)
        else:
            if isinstance(config, GymConfig):
                carried = state_across_resets(config, length)
            problems.append(carried or f"{env.spec.name}: {_NOT_REPEATABLE}")
        if carried is None and not env.spec.is_batched:  # otherwise it is known to fail
            _check_restore(env, length, seed, problems)
    except (ValueError, AssertionError) as error:  # errors raised by the adapters
        problems.append(str(error))
    finally:
        adapters.removeHandler(collector)
        env.close()
    return list(dict.fromkeys(problems))


def copy_problem(config: EnvConfig) -> str | None:
    """Returns why a Gymnasium environment cannot be searched with `search.dynamics=rules`."""
    from muzero.envs.gym.check_copies import check_copies  # needs gymnasium

    assert isinstance(config, GymConfig)
    try:
        check_copies(config)
    except ValueError as error:
        return str(error)
    return None


def observation_warnings(config: EnvConfig) -> list[str]:
    """Returns what limits the strength of an agent without preventing training."""
    if isinstance(config, AtariConfig):  # all actions are always legal
        return []
    played = play_randomly(
        config, 1.0, num_moves=_PROBE_MOVES, num_rows=4, max_moves=4 * _MAX_STEPS
    )
    warnings = [omitted_state(config, played)]
    if isinstance(config, GymConfig) and played.largest_reward == 0.0:
        moves, num_episodes = f"{played.num_steps:,} random moves", int((played.onward == 0).sum())
        warnings.append(no_reward_warning(config, moves, num_episodes))
    return [warning for warning in warnings if warning is not None]


def state_across_resets(config: GymConfig, num_steps: int) -> str | None:
    """Returns a warning if episodes depend on earlier ones, as they do with running statistics.

    Unlike unseeded randomness, this lets two new environments agree while a used one differs.
    """
    from muzero.envs.gym.running_statistics import FIX_OBSERVATIONS, FIX_REWARDS  # needs gymnasium

    if config.vectorization == "async":
        config = dataclasses.replace(config, vectorization="sync")
    with closing(make_env(config, 1)) as env:
        first, again = (_trajectory(env, env.reset(0), num_steps, 0) for _ in range(2))
    if _same(first, again):
        return None
    with closing(make_env(config, 1)) as env:
        if not _same(first, _trajectory(env, env.reset(0), num_steps, 0)):
            return None
    what, fix = "observations", FIX_OBSERVATIONS
    if _same(first, again, names=("frame",)):
        what, fix = "rewards or episode ends", FIX_REWARDS
    return (
        f"{config.id}: the same seed and actions gave different games ({what} differ) in an "
        "environment that had been used before, but not in a new one: it keeps state across "
        "reset(). That state is not saved, so evaluation and an exported agent meet a different "
        "environment than training did. Let reset() clear it; if it is the running statistics of "
        f"a normalizing wrapper, remove the wrapper and {fix}"
    )


class _WarningCollector(logging.Handler):
    """Records adapter warnings as problems, except those that the settings allow."""

    def __init__(self, problems: list[str]) -> None:
        super().__init__(logging.WARNING)
        self._problems = problems

    def emit(self, record: logging.LogRecord) -> None:
        if not getattr(record, IS_ALLOWED, False):
            self._problems.append(record.getMessage())
        elif not logging.getLogger().handlers and logging.lastResort is not None:
            logging.lastResort.handle(record)  # as it would be without this handler


def _episode_steps(env: BatchedEnv, seed: int) -> int:
    """Returns the steps until every game of `_trajectory` has ended once, at most `_MAX_STEPS`."""
    rng, now = np.random.default_rng(seed), env.reset(seed)
    has_ended = np.zeros(env.batch_size, np.bool_)
    for count in range(_MAX_STEPS):
        if has_ended.all() or not now.legal.any(axis=-1).all():  # `_faults` reports the latter
            return count
        now = env.step(env.spec.actions.random_moves(now.legal, rng))
        has_ended |= now.terminated | now.truncated
    return _MAX_STEPS


def _check_games(env: BatchedEnv, num_steps: int, seed: int, problems: list[str]) -> None:
    """Checks the shapes, dtypes, ranges, episode ends and returns of random games."""
    spec, rng = env.spec, np.random.default_rng(seed)
    now = env.reset(seed)
    problems += _faults(spec, env.batch_size, now)
    if now.reward.any() or now.terminated.any() or now.truncated.any():
        problems.append(f"{spec.name}: a reset reports a reward or an end")
    returns = np.zeros(env.batch_size)
    lengths = np.zeros(env.batch_size, np.int64)
    largest = 0.0
    for _ in range(num_steps):
        held = {name: value.copy() for name, value in _arrays(now).items()}
        mover, before = now.to_play, now
        now = env.step(spec.actions.random_moves(now.legal, rng))
        problems += _faults(spec, env.batch_size, now)
        if any(not np.array_equal(getattr(before, name), value) for name, value in held.items()):
            problems.append(
                f"{spec.name}: a step wrote to arrays that an earlier step had returned"
            )
        own = now.frame[:, : len(now.frame[0]) - (spec.num_players == 2)]
        largest = max(largest, float(own.max()))
        returns += np.where(mover == 0, now.reward, -now.reward)
        lengths += 1
        problems += _return_faults(spec, returns, now.terminated)
        if spec.max_episode_steps is not None and (lengths > spec.max_episode_steps).any():
            problems.append(
                f"{spec.name}: an episode is longer than its {spec.max_episode_steps} steps at most"
            )
        returns[now.terminated | now.truncated] = 0
        lengths[now.terminated | now.truncated] = 0
    if spec.observation_scale < 1 and 0 < largest * spec.observation_scale < _MIN_RANGE_USED:
        problems.append(
            f"{spec.name}: no observation held more than {largest:g}, though the space allows "
            f"{1 / spec.observation_scale:g}: after scaling they hardly differ for the network; "
            "give the space their actual bounds"
        )


def _arrays(step: TimeStep) -> dict[str, npt.NDArray[Any]]:
    values = {field.name: getattr(step, field.name) for field in dataclasses.fields(step)}
    return {name: value for name, value in values.items() if value is not None}


def _faults(spec: EnvSpec, batch_size: int, step: TimeStep) -> list[str]:
    """Returns the problems with the arrays of one time step."""
    frame = (batch_size, *spec.frame_shape), spec.frame_dtype
    row = (batch_size,)
    expected: dict[str, tuple[tuple[int, ...], Any]] = {
        "frame": frame,
        "legal": ((batch_size, spec.num_actions), np.bool_),
        "to_play": (row, np.int32),
        "reward": (row, np.float32),
        "score": (row, np.float32),
        "terminated": (row, np.bool_),
        "truncated": (row, np.bool_),
        "idle": (row, np.bool_),
        "final_frame": frame,
        "final_to_play": (row, np.int32),
        "final_legal": ((batch_size, spec.num_actions), np.bool_),
        "info": ((batch_size, spec.info_size), np.float32),
    }
    faults = []
    for name, array in _arrays(step).items():
        shape, dtype = expected[name]
        if array.shape != shape or array.dtype != dtype:
            faults.append(
                f"{name} is {array.dtype} {array.shape}, it must be {np.dtype(dtype)} {shape}"
            )
        if name != "info" and array.dtype.kind == "f" and not np.isfinite(array).all():
            faults.append(f"{name} holds a value that is not finite")
    if not step.legal.any(axis=-1).all():
        faults.append("a position has no legal action")
    if ((step.to_play < 0) | (step.to_play >= spec.num_players)).any():
        faults.append(f"to_play is not below the number of players, {spec.num_players}")
    if (step.terminated & step.truncated).any():
        faults.append("a move both terminated and truncated an episode")
    if step.truncated.any() and (step.final_frame is None or step.final_to_play is None):
        faults.append("an episode was truncated without its final frame")
    return [f"{spec.name}: {fault}" for fault in faults]


def _return_faults(
    spec: EnvSpec, returns: npt.NDArray[np.float64], ended: npt.NDArray[np.bool_]
) -> list[str]:
    if spec.return_bounds is None or not ended.any():
        return []
    lowest, highest = spec.return_bounds
    slack = 1e-3 * max(1.0, abs(lowest), abs(highest))
    outside = returns[ended][(returns[ended] < lowest - slack) | (returns[ended] > highest + slack)]
    if not outside.size:
        return []
    return [
        f"{spec.name}: an episode returned {outside[0]:g}, outside of its bounds [{lowest:g}, "
        f"{highest:g}]"
    ]


def _trajectory(env: BatchedEnv, now: TimeStep, num_steps: int, seed: int) -> list[TimeStep]:
    """Returns `now` and the steps that follow it under random actions seeded by `seed`."""
    rng, steps = np.random.default_rng(seed), [now]
    for _ in range(num_steps):
        steps.append(env.step(env.spec.actions.random_moves(steps[-1].legal, rng)))
    return steps


def _same(
    left: list[TimeStep], right: list[TimeStep], names: Sequence[str] = TimeStep.__slots__
) -> bool:
    return all(
        np.array_equal(getattr(a, name), getattr(b, name))
        for a, b in zip(left, right, strict=True)
        for name in names
    )


def _is_reproducible(env: BatchedEnv, num_steps: int, seed: int) -> bool:
    """Returns whether the seed and the actions determine the games."""
    first, second = (_trajectory(env, env.reset(seed), num_steps, seed) for _ in range(2))
    return _same(first, second)


def _check_bounds(
    env: BatchedEnv, config: GymConfig, num_steps: int, seed: int, problems: list[str]
) -> None:
    """Checks that observations stay near the bounds of their space, which are used for scaling."""
    from muzero.envs.gym.adapter import make_row  # needs gymnasium

    row = make_row(config)
    row.close()
    low, high = row.frames.bounds
    size = high - low
    steps = _trajectory(env, env.reset(seed), num_steps, seed)
    frames = [frame_values(env.spec.layout, step.frame) for step in steps]
    numbers = np.stack(frames)[:, :, : len(low)].astype(np.float64)
    beyond = np.maximum(numbers - high, low - numbers)
    # Many environments slightly exceed their declared bounds, which is harmless.
    far = np.isfinite(beyond) & (beyond > size)
    if far.any():
        times = (beyond / np.where(size > 0, size, 1.0))[far].max()
        problems.append(
            f"{env.spec.name}: an observation held a number outside of its space's bounds, by "
            f"{times:.3g} times their range; the network sees numbers scaled by these: give the "
            "space bounds that the observations respect, or none (-np.inf, np.inf)"
        )


def _check_independence(
    env: BatchedEnv, config: EnvConfig, num_steps: int, seed: int, problems: list[str]
) -> None:
    """Checks that games differ if seeds matter at all, and do not depend on the batch size."""
    runs = []
    for run_seed in (seed, seed + 1):
        step, frames = env.reset(run_seed), []
        for _ in range(num_steps):
            frames.append(step.frame)
            actions = _common_actions(env.spec, step, len(frames))
            if actions is None:
                break
            step = env.step(actions)
        runs.append(np.stack(frames))
    length = min(map(len, runs))
    seeds_matter = not np.array_equal(runs[0][:length], runs[1][:length])
    if seeds_matter and any((run[:, 1:] == run[:, :1]).all() for run in runs):
        problems.append(
            f"{env.spec.name}: all environments of a batch play the same game, although different "
            "seeds give different games"
        )

    single = make_env(config, 1)
    try:
        row, batch = single.reset(seed), env.reset(seed)
        rng = np.random.default_rng(seed)
        for _ in range(num_steps):
            if not (
                np.array_equal(row.frame[0], batch.frame[0])
                and np.array_equal(row.legal[0], batch.legal[0])
            ):
                problems.append(
                    f"{env.spec.name}: environment 0 depends on the other environments of its batch"
                )
                break
            actions = env.spec.actions.random_moves(batch.legal, rng)
            row, batch = single.step(actions[:1]), env.step(actions)
    finally:
        single.close()


def _common_actions(spec: EnvSpec, step: TimeStep, number: int) -> ActionArray | None:
    """Returns one action for all games, varying with `number`; None if none is legal in all."""
    common: npt.NDArray[np.bool_] = np.logical_and.reduce(step.legal, axis=0)
    if spec.actions.is_row:
        action = spec.actions.random_moves(common[None], np.random.default_rng(number))
        return np.repeat(action, len(step.legal), axis=0)
    (actions,) = np.nonzero(common)
    return np.full(len(step.legal), actions[number % actions.size]) if actions.size else None


def _check_restore(env: BatchedEnv, num_steps: int, seed: int, problems: list[str]) -> None:
    """Saves the games halfway through `num_steps`, and plays the second half twice."""
    name, half = env.spec.name, max(num_steps // 2, _NUM_REPLAYED_STEPS)
    now = _trajectory(env, env.reset(seed), half, seed + 1)[-1]
    try:
        saved = json.loads(json.dumps(env.state()))
    except TypeError as error:
        problems.append(f"{name}: its state cannot be written as JSON: {error}")
        return
    onwards = _trajectory(env, now, half, seed)
    again = env.restore(saved)
    # The other fields describe the previous move.
    if not _same([now], [again], names=("frame", "legal", "to_play")):
        problems.append(f"{name}: a restored state shows different positions than were saved")
    elif not _same(onwards[1:], _trajectory(env, again, half, seed)[1:]):
        problems.append(
            f"{name}: games that continue from a restored state differ from those that were saved"
        )
