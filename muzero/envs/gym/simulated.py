"""`BatchedEnv` on top of batched simulators.

Shapes: `B` environments in all, `N` environments of one simulator, `*F` shape of one frame.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import fields
from itertools import accumulate
from typing import Any, NoReturn

import numpy as np
import numpy.typing as npt
from gymnasium.vector import AutoresetMode

from muzero.config.environments import GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.adapter_checks import check_actions, steps_at_start
from muzero.envs.base import BoolArray, EnvSpec, FloatArray, TimeStep
from muzero.envs.gym.adapter import Row
from muzero.envs.gym.creation import describe_error, make_simulator
from muzero.envs.gym.info import SUCCESS, success_of
from muzero.envs.gym.masks import MISSING_MASK
from muzero.envs.gym.parts import encode_action
from muzero.envs.gym.simulator import (
    Info,
    Masks,
    Simulator,
    Stepped,
    final_mask,
    final_observations,
    info_of,
    take,
    to_numpy,
)
from muzero.envs.gym.simulator_arrays import batch_actions, batch_frames, write_legal

_LARGEST_REWARD = np.finfo(np.float32).max
_DECLARE = 'set metadata["autoreset_mode"] to the gymnasium.vector.AutoresetMode that it implements'


def check_simulator(config: GymConfig, simulator: Simulator) -> list[str]:
    """Returns notes on how a simulator is used. Raises ValueError for an unsupported setting."""
    for is_set, setting, fix in (
        (config.num_players == 2, "num_players=2", "use a single environment"),
        (
            (config.action_repeat or 1) > 1,
            f"action_repeat={config.action_repeat}",
            "repeat actions inside the simulator",
        ),
        (config.max_restarts > 0, f"max_restarts={config.max_restarts}", "set it to 0"),
        (config.vectorization == "async", "vectorization=async", "leave it out"),
        (config.staggered and not simulator.resets_some, "staggered=true", "disable its autoreset"),
    ):
        if is_set:
            raise ValueError(
                f"env.{setting} is not supported with {config.id}, a batched simulator; {fix}"
            )
    if simulator.declares_mode:
        return []
    return [f"assuming Gymnasium's default, next-step autoreset; {_DECLARE}"]


def _simulators(config: GymConfig, batch_size: int) -> list[Simulator]:
    """Creates simulators with `batch_size` environments in all, and as few more as possible."""
    simulators: list[Simulator] = []
    left, most = batch_size, batch_size
    while left > 0:
        simulator = make_simulator(config, min(left, most))
        if simulator.size > left and min(left, most) > 1:
            # The factory rounds `num_envs` up, or multiplies it. Use its smallest simulators.
            simulator.env.close()
            most = 1
            continue
        simulators.append(simulator)
        left -= simulator.size
    return simulators


class SimulatedEnv:
    """`B` environments of batched simulators.

    There is one simulator, unless a factory fixes its size. There are then as many as `B` needs.
    Surplus environments play their first legal action; `whole_batch` gives a `B` without any.

    Unlike in other batches, the environments may share a random generator, and cannot be restored.

    Args:
        row: Provides the conversions of observations and actions; it is not stepped.
    """

    def __init__(self, config: GymConfig, batch_size: int, spec: EnvSpec, row: Row) -> None:
        """Raises ValueError if a simulator cannot be created."""
        self.spec, self.batch_size = spec, batch_size
        self._blocks = [_Block(each, config, spec, row) for each in _simulators(config, batch_size)]
        self._starts = [0, *accumulate(block.simulator.size for block in self._blocks)]
        self._is_whole = self._starts == [0, batch_size]

    def reset(self, seed: int) -> TimeStep:
        """Starts a new episode in every environment."""
        rng = np.random.default_rng(seed)
        return self._joined([block.reset(int(rng.integers(2**30))) for block in self._blocks])

    def step(self, actions: ActionArray) -> TimeStep:
        """Plays `actions`. Raises ValueError if one is illegal or a simulator fails."""
        actions = np.asarray(actions)
        if self._is_whole:
            return self._blocks[0].step(actions)
        surplus = self._blocks[-1].legal[self.batch_size - self._starts[-2] :]
        actions = np.concatenate([actions, self.spec.actions.first_legal(surplus)])
        parts = np.split(actions, self._starts[1:-1])
        return self._joined(
            [each.step(part) for each, part in zip(self._blocks, parts, strict=True)]
        )

    def state(self) -> dict[str, Any]:
        """Returns nothing, because a simulator's state cannot be saved."""
        return {}

    def restore(self, state: dict[str, Any]) -> TimeStep:
        """Raises ValueError."""
        raise ValueError(
            f"{self.spec.name} is a batched simulator, whose episodes cannot be replayed one by one"
        )

    def close(self) -> None:
        """Closes the simulators."""
        for block in self._blocks:
            block.simulator.env.close()

    def successes(self) -> Sequence[float]:
        """Returns 1, 0 or NaN for the last step of each environment; see `SolvableEnv`."""
        return [each for block in self._blocks for each in block.successes][: self.batch_size]

    def _joined(self, steps: Sequence[TimeStep]) -> TimeStep:
        arrays: dict[str, Any] = {}
        for name in (field.name for field in fields(TimeStep)):
            parts = [getattr(step, name) for step in steps]
            if (given := next((part for part in parts if part is not None), None)) is not None:
                filled = [
                    np.zeros((len(step.frame), *given.shape[1:]), given.dtype)
                    if part is None
                    else part
                    for part, step in zip(parts, steps, strict=True)
                ]
                arrays[name] = np.concatenate(filled)[: self.batch_size]
        return TimeStep(**arrays)


class _Block:
    """Steps one simulator and translates its episode boundaries.

    Not every simulator can reset chosen environments. With next-step autoreset, an environment is
    then idle (`TimeStep.idle`) during the step that resets it. And once the trainer's own step
    limit truncates an episode, each environment stays idle from the end of its episode until all
    are, and the whole simulator is reset.
    """

    def __init__(self, simulator: Simulator, config: GymConfig, spec: EnvSpec, row: Row) -> None:
        self.simulator, self._spec, self._row, self._size = simulator, spec, row, simulator.size
        self._scale = np.float32(config.reward_scale or 1.0)
        self._shows_actions = bool(config.previous_action)
        self._limit = spec.max_episode_steps
        self._steps_at_start = steps_at_start(config, self._limit, self._size)
        self._num_steps = np.zeros(self._size, np.int64)
        self._is_idle = np.zeros(self._size, np.bool_)
        self._is_draining = False
        self._rng: np.random.Generator
        self.legal = np.ones((self._size, spec.num_actions), np.bool_)
        self._has_mask = np.zeros(self._size, np.bool_)  # at the current position
        self._had_mask = np.zeros(self._size, np.bool_)
        self._uses_masks = bool(simulator.has_mask_method.any())  # otherwise steps skip that work
        self.successes = np.full(self._size, np.nan)

    def reset(self, seed: int) -> TimeStep:
        self._rng = np.random.default_rng(seed)
        frame = self._reset_all()
        self._num_steps[:] = self._steps_at_start
        self._complete(frame, ~self._is_idle)
        return TimeStep.standing(frame, self.legal, np.zeros(self._size, np.int32))

    def step(self, actions: ActionArray) -> TimeStep:
        check_actions(self._spec, self.legal, actions)
        mode, was_idle = self.simulator.mode, self._is_idle
        played = batch_actions(self._row.actions, actions)
        previous = self._encoded(played)
        stepped = self._call("step", self.simulator.step, played)
        self._check_step(stepped)
        terminated = stepped.terminated & ~was_idle
        score = np.where(was_idle, np.float32(0), stepped.reward.astype(np.float32))
        own_end = stepped.terminated | stepped.truncated
        ended = own_end | was_idle
        self._num_steps += 1
        if self._limit is not None:
            ended |= self._num_steps >= self._limit
        truncated = ended & ~terminated
        self._num_steps[ended] = 0
        was_reset = own_end if mode is AutoresetMode.SAME_STEP else was_idle
        frame = self._frames(stepped.observation, None, previous, was_reset)
        is_over = ended & ~was_reset  # these positions belong to no episode that goes on
        # An environment that waits for the others is still stepped, and needs legal actions.
        needs_mask = ~own_end | (mode is AutoresetMode.SAME_STEP)
        self._read_masks(stepped.observation, stepped.info, needs_mask)
        info = self._info(stepped.info, own_end)
        self._read_successes(stepped.info, ended & ~was_idle, was_reset)
        final_frame = frame.copy() if truncated.any() else None
        final_legal = None
        if final_frame is not None:
            final_legal = self._final_legal(stepped, truncated & ~was_idle, was_reset)
        if mode is AutoresetMode.SAME_STEP and final_frame is not None:
            rows = np.flatnonzero(truncated & own_end & ~was_idle)
            if len(rows):
                final_frame[rows] = self._frames(self._final(stepped.info), rows, previous)
        if self.simulator.resets_some:
            if is_over.any():
                observation, fresh = self._call("reset", self.simulator.reset_some, is_over)
                frame[is_over] = self._frames(observation, np.flatnonzero(is_over))
                self._read_masks(observation, fresh, is_over)
                needs_mask[:] = True
        else:
            self._is_draining |= bool((is_over & ~own_end).any())
            self._is_idle = ended if self._is_draining else is_over
            # Otherwise the simulator resets itself, which may continue a game after a lost life.
            if self._is_draining and self._is_idle.all():
                frame, needs_mask[:] = self._reset_all(), True
        self._complete(frame, needs_mask)
        if final_frame is not None:
            self._check_finite(final_frame)
        return TimeStep(
            frame=frame,
            legal=self.legal.copy(),
            to_play=np.zeros(self._size, np.int32),
            reward=score * self._scale,
            score=score,
            terminated=terminated,
            truncated=truncated,
            final_frame=final_frame,
            final_to_play=None if final_frame is None else np.zeros(self._size, np.int32),
            final_legal=final_legal,
            info=info,
            idle=self._is_idle.copy() if self._is_idle.any() else None,
        )

    def _reset_all(self) -> npt.NDArray[Any]:
        self._is_idle, self._is_draining = np.zeros(self._size, np.bool_), False
        seed = int(self._rng.integers(2**30))
        observation, info = self._call("reset", self.simulator.reset, seed)
        self._read_masks(observation, info, ~self._is_idle)
        return self._frames(observation)

    def _call[Result](self, name: str, method: Callable[[Any], Result], argument: Any) -> Result:
        try:
            return method(argument)
        except Exception as error:
            message = f"{self._spec.name}: the simulator raised {describe_error(error)} in {name}"
            raise ValueError(message) from error

    def _encoded(self, played: Any) -> list[Any] | None:
        """Returns each environment's action as `env.previous_action` shows it, if that is set."""
        if not self._shows_actions:
            return None
        space = self._row.actions.space
        return [encode_action(space, take(played, row)) for row in range(self._size)]

    def _frames(
        self,
        observation: Any,
        rows: npt.NDArray[np.intp] | None = None,
        previous: list[Any] | None = None,
        was_reset: BoolArray | None = None,
    ) -> npt.NDArray[Any]:
        if previous is not None and was_reset is not None:
            previous = [
                None if new else each for each, new in zip(previous, was_reset, strict=True)
            ]
        return batch_frames(self._row.frames, observation, self._size, rows, previous)

    def _read_masks(self, observation: Any, info: Info, rows: BoolArray) -> None:
        """Takes the masks of `rows` from results that the next call may overwrite."""
        if self._uses_masks:
            self.legal[rows], self._has_mask[rows] = True, False
        self._write_masks(self.simulator.masks_in, observation, info, rows)

    def _write_masks(self, find: Callable[..., list[Masks]], *arguments: Any) -> None:
        try:
            found = find(*arguments)
        except ValueError as error:
            raise ValueError(f"{self._spec.name}: {error}") from error
        for masks in found:
            write_legal(self._row.actions, masks, self.legal)
            self._has_mask |= masks.rows
            self._uses_masks = True

    def _final(self, info: Info) -> Any:
        if (final := final_observations(info)) is None:
            self._fail(
                'an episode was truncated, but info has no "final_obs". With same-step autoreset '
                "it must hold the last observation, from which the value is bootstrapped"
            )
        return final

    def _final_legal(self, stepped: Stepped, rows: BoolArray, was_reset: BoolArray) -> BoolArray:
        """Returns the `[N, A]` legal actions where `rows` were truncated; none if unknown."""
        simulator, actions = self.simulator, self._row.actions
        legal = np.zeros_like(self.legal)
        legal[~(self._had_mask | self._has_mask)] = True
        missing = rows & ~was_reset
        found = simulator.masks_in(stepped.observation, stepped.info, missing)
        for masks in found:
            missing = missing & ~masks.rows
        with suppress(ValueError):  # the method need not work after an episode's end
            found += simulator.masks_of_method(missing)
        for masks in found:
            write_legal(actions, masks, legal)
        for row in np.flatnonzero(rows & was_reset).tolist():
            if (mask := final_mask(stepped.info, row)) is not None:
                legal[row] = actions.legal(mask, "the action_mask of a final state")
        return legal

    def _info(self, info: Info, own_end: BoolArray) -> FloatArray | None:
        """Returns the `[N, info_size]` values of `env.info_keys`."""
        if (reader := self._row.info_reader) is None:
            return None
        is_final = own_end & (self.simulator.mode is AutoresetMode.SAME_STEP)
        return np.stack(
            [
                reader.unknown()
                if self._is_idle[row]
                else reader.read(
                    info_of(info, row, is_final=is_final[row]), f"in environment {row}"
                )
                for row in range(self._size)
            ]
        )

    def _read_successes(self, info: Info, ended: BoolArray, was_reset: BoolArray) -> None:
        self.successes[:] = np.nan
        if info.keys() & {SUCCESS, "success", "final_info"}:
            for row in np.flatnonzero(ended).tolist():
                self.successes[row] = success_of(info_of(info, row, is_final=was_reset[row]) or {})

    def _check_step(self, stepped: Stepped) -> None:
        for name, array in zip(
            ("rewards", "terminations", "truncations"), stepped[1:4], strict=True
        ):
            if array.shape != (self._size,) or array.dtype.kind not in "fiub":
                self._fail(
                    f"{name} are {array.dtype} {array.shape}; they must be one number for each of "
                    f"the {self._size} environments"
                )
        if not (is_finite := np.abs(stepped.reward) <= _LARGEST_REWARD).all():
            row = int(np.argmin(is_finite))
            self._fail(f"a reward is not finite: it is {stepped.reward[row]} in environment {row}")
        if "to_play" in stepped.info and np.any(to_numpy(stepped.info["to_play"])):
            self._fail(
                'info["to_play"] names a second player, which a batched simulator cannot have; use '
                "a single environment"
            )
        if self.simulator.mode is not AutoresetMode.NEXT_STEP or self._is_draining:
            return
        # Wrappers may transform the reward of a reset, so it is evidence only without a mode.
        is_odd = stepped.terminated | stepped.truncated
        if not self.simulator.declares_mode:
            is_odd |= (stepped.reward != 0) | (final_observations(stepped.info) is not None)
        if (is_odd & self._is_idle).any():
            self._fail(
                "the step after an episode's end was more than a reset, which next-step autoreset "
                f"requires; {_DECLARE}"
            )

    def _complete(self, frame: npt.NDArray[Any], needs_mask: BoolArray) -> None:
        """Adds the masks of `action_masks()` and checks the positions."""
        self._check_finite(frame)
        if not self._uses_masks:
            return
        playing = ~self._is_idle
        self._write_masks(self.simulator.masks_of_method, needs_mask & ~self._has_mask)
        self._had_mask |= self._has_mask
        if (lacks := self._had_mask & playing & ~self._has_mask).any():
            self._fail(MISSING_MASK.format(where=f"now for environment {np.argmax(lacks)}"))
        has_none = ~self.legal.any(axis=1)
        if (is_stuck := has_none & playing).any():
            self._fail(
                f"the mask of environment {int(np.argmax(is_stuck))} allows no action, but its "
                "episode has not ended"
            )
        self.legal[has_none] = True

    def _check_finite(self, frame: npt.NDArray[Any]) -> None:
        frames = self._row.frames
        if not frames.is_finite(frame):
            row = [frames.is_finite(each) for each in frame].index(False)
            self._fail(
                f"an observation holds a value that is not finite: "
                f"{frames.non_finite(frame[row])} in environment {row}"
            )

    def _fail(self, problem: str) -> NoReturn:
        raise ValueError(f"{self._spec.name}: {problem}")
