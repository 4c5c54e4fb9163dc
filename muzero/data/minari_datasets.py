"""Reads Minari datasets, with the preprocessing that the run applies to its environment.

Shapes: `T` steps of an episode, `D` action dimensions.
"""

import inspect
import json
import logging
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import spaces

from muzero.config.environments import GymConfig
from muzero.data.accounting import Cause, Change, InvalidRecord, RecordError
from muzero.data.episode import Episode, make_episode
from muzero.data.recorded_actions import trainer_actions
from muzero.envs.base import EnvSpec
from muzero.envs.gym.adapter import Row, make_row
from muzero.envs.gym.frames import MASK
from muzero.envs.gym.parts import encode_action
from muzero.envs.gym.spaces import SpaceChanges, describe_space
from muzero.host.extras import install_extra

logger = logging.getLogger(__name__)

_READ_ERRORS = (OSError, LookupError, TypeError, ValueError, AssertionError)
"""What Minari and its storage libraries raise for damaged files."""


def read_minari(
    path: Path,
    config: GymConfig,
    spec: EnvSpec,
    discount: float,
    *,
    warns: bool,
    clips_actions: bool = False,
) -> Iterator[Episode | InvalidRecord]:
    """Yields the episodes of the dataset whose `data` directory is `path`, one at a time.

    Args:
        warns: Whether to log differences that need not be mistakes.
        clips_actions: Whether to clip continuous actions to the space, instead of rejecting them.

    Raises:
        ValueError: The dataset cannot be opened, or was recorded in a different environment.
    """
    dataset = _open(path)
    with make_row(config) as row:
        for warning in _check_environment(path, dataset, row, config):
            if warns:
                logger.warning("%s: %s", path, warning)
        converter = _Converter(row, config, spec, discount, clips_actions)
        for index in range(dataset.total_episodes):
            where = f"{path}, episode {index}"
            try:
                (recorded,) = dataset.iterate_episodes([index])
            except _READ_ERRORS as error:
                yield InvalidRecord(where, f"it cannot be read: {type(error).__name__}: {error}")
                continue
            try:
                yield converter.episode(recorded, where)
            except ValueError as error:
                yield InvalidRecord.from_error(where, error)


def _open(path: Path) -> Any:
    try:
        import minari

        metadata = json.loads((path / "metadata.json").read_bytes())
        if not {"observation_space", "action_space"} <= metadata.keys():
            # Minari would import and create the environment that the file names.
            raise ValueError("metadata.json has no spaces; save it again with a current Minari")
        return minari.MinariDataset(path)
    except ImportError as error:
        raise ValueError(
            f"{path} is a Minari dataset, which needs a package that is missing: "
            f"{install_extra('minari')} ({error})"
        ) from error
    except (*_READ_ERRORS, AttributeError) as error:
        raise ValueError(f"{path} cannot be read as a Minari dataset: {error}") from error


def _check_environment(path: Path, dataset: Any, row: Row, config: GymConfig) -> list[str]:
    """Raises ValueError if the dataset does not fit the environment; returns any warnings."""
    env, changes = row.env, SpaceChanges()
    changes.restore(describe_space(dataset.observation_space), env.observation_space, "observation")
    changes.restore(describe_space(dataset.action_space), env.action_space, "action")
    recorded: Any = dataset.env_spec
    own: Any = env.spec
    is_comparable = recorded is not None and own is not None and config.factory is None
    if is_comparable and (recorded.namespace, recorded.name) != (own.namespace, own.name):
        raise ValueError(
            f"{path} was recorded in {recorded.id}, but the run has env.id={config.id}; set "
            f"env.id={recorded.id}"
        )
    if changes.errors or not _same_keys(dataset.observation_space, env.observation_space):
        raise ValueError(
            f"{path} does not fit env.id={config.id}: it has observations of "
            f"{dataset.observation_space} and actions of {dataset.action_space}, but the "
            f"environment has {env.observation_space} and {env.action_space}. Give it the "
            "dataset's arguments with env.kwargs, or its wrappers with env.factory"
        )
    warnings = []
    if getattr(dataset.storage, "jpeg_encoding", True) and _has_image(dataset.observation_space):
        warnings.append(
            "its images are stored as lossy JPEG, so the agent trains on other pixels than it acts "
            "on; record them with DataCollector(env, jpeg_encoding=False)"
        )
    if changes.warnings:
        warnings.append("the bounds of its spaces differ from the environment's, which are used")
    if is_comparable:
        if recorded.version != own.version:
            warnings.append(f"it was recorded in {recorded.id}, but the run uses {own.id}")
        _check_arguments(path, recorded.kwargs, env, config)
        keys = (recorded.kwargs.keys() | own.kwargs.keys()) - {"render_mode"}
        warnings += [
            f"it was recorded with {key}={recorded.kwargs.get(key, 'the default')}, but the run "
            f"uses {own.kwargs.get(key, 'the default')} (env.kwargs.{key})"
            for key in sorted(keys)
            if _as_json(recorded.kwargs.get(key)) != _as_json(own.kwargs.get(key))
        ]
        names = [{each.name for each in spec.additional_wrappers} for spec in (recorded, own)]
        if extra := names[0] - names[1] - {"RecordEpisodeStatistics", "RecordVideo"}:
            warnings.append(
                f"it was recorded through {', '.join(sorted(extra))}, which the run's environment "
                "lacks; add wrappers that change observations, actions or rewards with env.factory"
            )
    return warnings


def _check_arguments(path: Path, recorded: dict[str, Any], env: Any, config: GymConfig) -> None:
    """Raises ValueError if the run leaves an argument at another value than the recorded one."""
    parameters = inspect.signature(type(env.unwrapped)).parameters.values()
    defaults = {each.name: each.default for each in parameters if each.default is not each.empty}
    used = defaults | env.spec.kwargs
    for key in sorted((recorded.keys() & used.keys()) - {"render_mode", *config.kwargs}):
        is_equal = np.isscalar(used[key]) and recorded[key] == used[key]  # such as 10 and 10.0
        if not is_equal and _as_json(recorded[key]) != _as_json(used[key]):
            raise ValueError(
                f"{path} was recorded with {key}={recorded[key]}, but the environment has "
                f"{used[key]}, so the agent would learn other rules. Add env.kwargs.{key} with the "
                "recorded value, or with the environment's if the difference does not matter"
            )


def _has_image(space: spaces.Space[Any]) -> bool:
    """Whether Minari treats any part of the space as an image."""
    if isinstance(space, spaces.Dict | spaces.Tuple):
        return any(map(_has_image, space.values() if isinstance(space, spaces.Dict) else space))
    return (
        isinstance(space, spaces.Box)
        and len(space.shape) in (2, 3)
        and min(space.shape[:2]) >= 32
        and space.dtype == np.uint8
        and bool((space.low == 0).all() and (space.high == 255).all())
    )


def _as_json(value: Any) -> str:
    return json.dumps(value, sort_keys=True, default=str)


def _same_keys(recorded: spaces.Space[Any], own: spaces.Space[Any]) -> bool:
    """Whether the record has every entry of the environment's observations."""
    if isinstance(own, spaces.Dict) and isinstance(recorded, spaces.Dict):
        parts = {key: part for key, part in own.items() if key != MASK}
        return all(
            key in recorded.spaces and _same_keys(recorded[key], parts[key]) for key in parts
        )
    return True


class _Converter:
    """Converts episodes with the frames, actions and masks of the run's environment."""

    def __init__(
        self, row: Row, config: GymConfig, spec: EnvSpec, discount: float, clips_actions: bool
    ) -> None:
        self._row, self._config, self._spec, self._discount = row, config, spec, discount
        self._clips_actions = clips_actions
        self._needs_masks = MASK in row.reset(seed=0)[1]

    def episode(self, recorded: Any, where: str) -> Episode:
        """Raises ValueError, with the step, if the episode is invalid."""
        config, spec = self._config, self._spec
        reward = np.asarray(recorded.rewards, np.float64).reshape(-1)
        num_steps = len(reward)
        if num_steps == 0:
            raise ValueError("it has no steps")
        _check_length("observations", recorded.observations, num_steps + 1)
        for name in ("actions", "terminations", "truncations"):
            _check_length(name, getattr(recorded, name), num_steps)
        _require(np.abs(reward) <= np.finfo(np.float32).max, "the reward is not finite")
        ended = np.logical_or(recorded.terminations, recorded.truncations)
        _require(~ended[:-1], "the episode continues after its end")
        action, is_clipped = trainer_actions(
            self._row.actions, recorded.actions, num_steps, clips=self._clips_actions
        )
        starts = self._decisions(action)
        ends = [*starts[1:], num_steps]
        steps = starts if recorded.terminations[-1] else [*starts, num_steps]
        infos = recorded.infos or {}
        to_play = self._players(infos, num_steps)[steps]
        frame = np.empty((len(steps), *spec.frame_shape), spec.frame_dtype)
        legal = np.ones((len(steps), spec.num_actions), np.bool_)
        for index, step in enumerate(steps):
            try:
                observation = _at(recorded.observations, step)
                previous = action[step - 1] if step and config.previous_action else None
                self._write_frame(frame[index], observation, int(to_play[index]), previous)
                self._write_mask(legal[index], observation, infos, step)
            except ValueError as error:
                raise ValueError(f"step {step}: {error}") from error
        is_legal = np.ones(num_steps, np.bool_)
        is_legal[starts] = spec.actions.is_valid(legal[: len(starts)], action[starts])
        _require(is_legal, "the action mask forbids the recorded action")
        score = np.add.reduceat(reward, starts).astype(np.float32)
        return make_episode(
            spec,
            self._discount,
            where=where,
            changes=[Change.CLIPPED] if is_clipped else [],
            frame=frame,
            to_play=to_play,
            legal=legal,
            action=action[starts],
            reward=score * np.float32(config.reward_scale or 1.0),
            info=self._info(infos, ends, num_steps),
        )

    def _decisions(self, action: npt.NDArray[Any]) -> list[int]:
        """Returns the steps at which the run's agent would choose an action."""
        repeat, steps = self._config.action_repeat or 1, np.arange(len(action))
        _require(
            (action == action[steps // repeat * repeat]).reshape(len(action), -1).all(axis=1),
            f"the action changes, but env.action_repeat={repeat} would hold it for {repeat} "
            "steps; set env.action_repeat=1",
            Cause.SETTING,
        )
        return list(range(0, len(action), repeat))

    def _players(self, infos: dict[str, Any], num_steps: int) -> npt.NDArray[np.integer]:
        if self._config.num_players == 1:
            return np.zeros(num_steps + 1, np.int8)
        if "to_play" not in infos:
            raise RecordError(
                Cause.MISSING_INFO,
                'env.num_players=2 needs info["to_play"]; record it with '
                "DataCollector(env, record_infos=True)",
            )
        _check_length('infos["to_play"]', infos["to_play"], num_steps + 1)
        to_play = np.asarray(infos["to_play"])
        _require(np.isin(to_play[:-1], (0, 1)), 'info["to_play"] must be 0 or 1')
        return to_play

    def _write_frame(
        self, out: npt.NDArray[Any], observation: Any, to_play: int, previous: Any
    ) -> None:
        frames, actions = self._row.frames, self._row.actions
        if previous is not None:
            previous = encode_action(actions.space, actions.to_env(previous))
        with np.errstate(over="ignore"):
            out[...] = frames.frame(observation, to_play, previous)
        if not frames.is_finite(out):
            raise ValueError(frames.non_finite(out))

    def _write_mask(
        self, out: npt.NDArray[np.bool_], observation: Any, infos: dict[str, Any], step: int
    ) -> None:
        if MASK in infos:
            out[:] = self._row.actions.legal(_at(infos[MASK], step), f'info["{MASK}"]')
        elif isinstance(observation, dict) and MASK in observation:
            out[:] = self._row.actions.legal(observation[MASK], f'observation["{MASK}"]')
        elif self._needs_masks:
            raise RecordError(
                Cause.MISSING_INFO,
                f'the environment masks actions, but the dataset has no info["{MASK}"]; record it '
                "with DataCollector(env, record_infos=True)",
            )

    def _info(
        self, infos: dict[str, Any], steps: list[int], num_steps: int
    ) -> npt.NDArray[np.float32] | None:
        reader = self._row.info_reader
        if reader is None:
            return None
        for key in self._config.info_keys:
            if key not in infos:
                raise RecordError(
                    Cause.MISSING_INFO,
                    f"env.info_keys needs info[{key!r}]; record it with "
                    "DataCollector(env, record_infos=True)",
                )
            _check_length(f"infos[{key!r}]", infos[key], num_steps + 1)
        kept = {key: infos[key] for key in self._config.info_keys}
        return np.stack([reader.read(_at(kept, step), f"at step {step}") for step in steps])


def _at(values: Any, step: int) -> Any:
    """Returns one step of Minari's nested arrays."""
    if isinstance(values, dict):
        return {key: _at(part, step) for key, part in values.items()}
    if isinstance(values, tuple):
        return tuple(_at(part, step) for part in values)
    if step >= len(values):
        raise ValueError("the recorded infos end before this step")
    return values[step]


def _check_length(name: str, values: Any, expected: int) -> None:
    if isinstance(values, dict | tuple):
        for part in values.values() if isinstance(values, dict) else values:
            _check_length(name, part, expected)
    elif len(values) != expected:
        raise ValueError(f"it has {len(values)} {name}, but its rewards call for {expected}")


def _require(holds: npt.NDArray[np.bool_], reason: str, cause: Cause = Cause.DAMAGED) -> None:
    """Raises ValueError with the first step at which `holds` `[T]` is False."""
    if not holds.all():
        raise RecordError(cause, f"step {int(holds.argmin())}: {reason}")
