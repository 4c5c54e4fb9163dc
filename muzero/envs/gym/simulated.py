"""`BatchedEnv` on top of batched simulators.

Shapes: `B` environments in all, `N` environments of one simulator, `*F` shape of one frame.
"""

from collections.abc import Callable, Sequence
from dataclasses import fields
from typing import Any, NoReturn, TypeVar

import numpy as np
import numpy.typing as npt
from gymnasium.vector import AutoresetMode

from muzero.config.environments import GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.adapter_checks import check_actions, steps_at_start
from muzero.envs.base import BoolArray, EnvSpec, FloatArray, TimeStep
from muzero.envs.gym.adapter import Row
from muzero.envs.gym.creation import describe_error, make_simulator
from muzero.envs.gym.parts import encode_action
from muzero.envs.gym.simulator import Info, Simulator, Stepped, final_observations, info_of, take
from muzero.envs.gym.simulator_arrays import batch_actions, batch_frames, batch_legal

_Result = TypeVar("_Result")
_DECLARE = 'set metadata["autoreset_mode"] to the gymnasium.vector.AutoresetMode that it implements'


def check_simulator(config: GymConfig, simulator: Simulator) -> list[str]:
    """Returns notes on how a simulator is used. Raises ValueError for an unsupported setting."""
    resets_some = simulator.mode is AutoresetMode.DISABLED
    for is_set, setting, fix in (
        (config.num_players == 2, "num_players=2", "use a single environment"),
        (
            (config.action_repeat or 1) > 1,
            f"action_repeat={config.action_repeat}",
            "repeat actions inside the simulator",
        ),
        (config.max_restarts > 0, f"max_restarts={config.max_restarts}", "set it to 0"),
        (config.vectorization == "async", "vectorization=async", "leave it out"),
        (config.staggered and not resets_some, "staggered=true", "disable its autoreset"),
    ):
        if is_set:
            raise ValueError(
                f"env.{setting} is not supported with {config.id}, a batched simulator; {fix}"
            )
    if simulator.declares_mode:
        return []
    return [f"assuming Gymnasium's default, next-step autoreset; {_DECLARE}"]


class SimulatedEnv:
    """`B` environments of batched simulators.

    There is one simulator, unless a factory fixes its size. There are then as many as `B` needs,
    and surplus environments play their first legal action.

    Unlike in other batches, the environments may share a random generator, and cannot be restored.

    Args:
        row: Provides the conversions of observations and actions; it is not stepped.
    """

    def __init__(self, config: GymConfig, batch_size: int, spec: EnvSpec, row: Row) -> None:
        """Raises ValueError if a simulator cannot be created."""
        self.spec, self.batch_size = spec, batch_size
        self._blocks: list[_Block] = []
        self._starts = [0]
        while self._starts[-1] < batch_size:
            simulator = make_simulator(config, batch_size - self._starts[-1])
            self._blocks.append(_Block(simulator, config, spec, row))
            self._starts.append(self._starts[-1] + simulator.size)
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

    Only a simulator without autoreset can reset chosen environments. With next-step autoreset, an
    environment is therefore idle (`TimeStep.idle`) during the step that resets it. And once the
    trainer's own step limit truncates an episode, each environment stays idle from the end of its
    episode until all are, and the whole simulator is reset.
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
        self.legal: BoolArray

    def reset(self, seed: int) -> TimeStep:
        self._rng = np.random.default_rng(seed)
        frame, self.legal = self._reset_all()
        self._num_steps[:] = self._steps_at_start
        self._check(frame, self._is_idle)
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
        legal = self._legal(stepped.observation, stepped.info)
        info = self._info(stepped.info, own_end)
        final_frame = frame.copy() if truncated.any() else None
        if mode is AutoresetMode.SAME_STEP and final_frame is not None:
            rows = np.flatnonzero(truncated & own_end & ~was_idle)
            if len(rows):
                final_frame[rows] = self._frames(self._final(stepped.info), rows, previous)
        if mode is AutoresetMode.DISABLED:
            if ended.any():
                observation, fresh = self._call("reset", self.simulator.reset_some, ended)
                frame[ended] = self._frames(observation, np.flatnonzero(ended))
                legal[ended] = self._legal(observation, fresh)[ended]
        else:
            self._is_draining |= bool((ended & ~own_end & ~was_idle).any())
            if self._is_draining:
                self._is_idle = ended
            elif mode is AutoresetMode.NEXT_STEP:
                self._is_idle = own_end & ~was_idle
            if self._is_idle.all():
                frame, legal = self._reset_all()
        self.legal = legal
        self._check(frame, self._is_idle)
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
            info=info,
            idle=self._is_idle.copy() if self._is_idle.any() else None,
        )

    def _reset_all(self) -> tuple[npt.NDArray[Any], BoolArray]:
        self._is_idle, self._is_draining = np.zeros(self._size, np.bool_), False
        seed = int(self._rng.integers(2**30))
        observation, info = self._call("reset", self.simulator.reset, seed)
        return self._frames(observation), self._legal(observation, info)

    def _call(self, name: str, method: Callable[[Any], _Result], argument: Any) -> _Result:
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

    def _legal(self, observation: Any, info: Info) -> BoolArray:
        return batch_legal(self._row.actions, self._size, *self.simulator.masks(observation, info))

    def _final(self, info: Info) -> Any:
        if (final := final_observations(info)) is None:
            self._fail(
                'an episode was truncated, but info has no "final_obs". With same-step autoreset '
                "it must hold the last observation, from which the value is bootstrapped"
            )
        return final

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

    def _check_step(self, stepped: Stepped) -> None:
        for name, array in zip(
            ("rewards", "terminations", "truncations"), stepped[1:4], strict=True
        ):
            if array.shape != (self._size,) or array.dtype.kind not in "fiub":
                self._fail(
                    f"{name} are {array.dtype} {array.shape}; they must be one number for each of "
                    f"the {self._size} environments"
                )
        if not np.isfinite(stepped.reward).all():
            row = int(np.argmin(np.isfinite(stepped.reward)))
            self._fail(f"a reward is not finite: it is {stepped.reward[row]} in environment {row}")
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

    def _check(self, frame: npt.NDArray[Any], is_idle: BoolArray) -> None:
        """Checks the current positions, and allows all actions where an idle one has none."""
        self._check_finite(frame)
        if self.legal.all():
            return
        has_none = ~self.legal.any(axis=1)
        if (is_stuck := has_none & ~is_idle).any():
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
