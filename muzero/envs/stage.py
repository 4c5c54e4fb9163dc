"""Environments to be watched: one episode at a time, with a picture of what happens.

Letters: `A` actions, `*F` shape of one frame, `H`, `W` pixels.
"""

import os
import re
import sys
from dataclasses import dataclass, replace
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

from muzero.config.environments import AtariConfig, EnvConfig, GymConfig
from muzero.envs.base import BoolArray, EnvSpec, TimeStep

Image = npt.NDArray[np.uint8]
ATARI_FRAMES_PER_SECOND = 60

_cannot_draw: dict[str, str] = {}
"""Environments that had no picture to begin with in this process, and why. On a machine without a display some drivers, MuJoCo's for one, raise an
error when they are asked first, and end the process when they are asked again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Scene:
    """What is to be seen before a move, and what the last one brought."""

    frame: npt.NDArray[Any]
    """`[*F]`, for the agent."""
    legal: BoolArray
    """`[A]`."""
    to_play: int
    picture: Image | str
    """`[H, W, 3]`, or a text where the environment draws none."""
    score: float = 0.0
    """The environment's own reward of the last move, seen by who made it."""
    is_over: bool = False


class Stage(Protocol):
    """One environment. All calls come from one thread, as some renderers demand."""

    actions: list[str]
    """What the actions are called; empty where they are rows of numbers."""
    steps_per_second: float
    """Speed at which people would play."""
    remark: str
    """Where there is no picture: why."""

    def reset(self, seed: int) -> Scene:
        """Begin an episode."""
        ...

    def step(self, action: Any, *, draws: bool = True) -> Scene:
        """Play a move. Without `draws` the scene need not have a picture, which may cost more than the move."""
        ...

    def named(self, action: Any) -> str:
        """What one of the trainer's actions is called."""
        ...

    def close(self) -> None:
        """Free what the environment holds."""
        ...


class GymStage:
    """A Gymnasium environment with what its `render()` shows: a picture or a text, or else the observation."""

    def __init__(self, config: GymConfig, spec: EnvSpec) -> None:
        """Raises ValueError if the environment cannot be made."""
        from muzero.envs.gym_row import make_row  # needs gymnasium

        self._env = make_row(config)
        metadata = self._env.unwrapped.metadata
        known = metadata.get("render_modes") or []
        modes = [mode for mode in ("rgb_array", "ansi") if mode in known]
        given = config.kwargs.get("render_mode")  # `human` opens a window and returns nothing
        mode = given if given in modes else next(iter(modes), None)
        self.remark = (
            "" if mode else "It has no render() for pictures: this is what the agent sees."
        )
        if mode is not None and mode != given:
            self._env.close()
            try:
                self._env = make_row(replace(config, kwargs={**config.kwargs, "render_mode": mode}))
            except ValueError as error:  # many constructors do not take what their metadata say
                self._env = make_row(config)
                mode, self.remark = None, f"There is no picture: {error}"
        self.steps_per_second = float(metadata.get("render_fps") or 5) / (config.action_repeat or 1)
        self._draws = mode is not None
        self._id, self._has_drawn = config.id, False
        # The environment's own limit is its own to keep: in steps of the trainer it is known only where all actions are repeated.
        self._limit, self._num_steps = config.max_episode_steps, 0
        names = getattr(self._env.unwrapped, "get_action_meanings", None)
        count = 0 if self._env.actions.form.is_row else self._env.num_actions
        own = map(self._env.actions.to_env, range(count))  # the trainer counts them from 0
        self.actions = (
            list(names()) if names and count else [f"action {_told(each)}" for each in own]
        )

    def reset(self, seed: int) -> Scene:
        """See `Stage`."""
        self._num_steps, self._seed = 0, seed
        frame, info = self._env.reset(seed=seed)
        return self._scene(frame, info)

    def named(self, action: Any) -> str:
        """See `Stage`; of a row the environment's own numbers."""
        return self.actions[action] if self.actions else _told(self._env.actions.to_env(action))

    def step(self, action: Any, *, draws: bool = True) -> Scene:
        """See `Stage`."""
        self._num_steps += 1
        frame, score, terminated, truncated, info = self._env.step(action)
        is_over = terminated or truncated or self._num_steps == self._limit
        return replace(self._scene(frame, info, draws=draws), score=score, is_over=is_over)

    def close(self) -> None:
        """See `Stage`."""
        self._env.close()

    def _scene(self, frame: npt.NDArray[Any], info: dict[str, Any], *, draws: bool = True) -> Scene:
        if not np.isfinite(frame).all():
            raise ValueError(
                f"{self._id}: {self._env.frames.non_finite(frame)} at step {self._num_steps} of the episode with seed "
                f"{self._seed}; observations must be finite"
            )
        return Scene(
            frame=frame,
            legal=info.get("action_mask", np.ones(self._env.num_actions, np.bool_)),
            to_play=info.get("to_play", 0),
            picture=self._picture(frame) if draws else "",
        )

    def _picture(self, frame: npt.NDArray[Any]) -> Image | str:
        from gymnasium.error import DependencyNotInstalled

        if self._draws:
            if self._id in _cannot_draw:
                raise RuntimeError(_cannot_draw[self._id])
            if not self._has_drawn:
                _draw_without_display()
            try:
                shown: Any = self._env.render()
            except DependencyNotInstalled as error:
                self._draws, self.remark = False, f"There is no picture: {error}"
            except Exception as error:
                if self._has_drawn:
                    raise
                _cannot_draw[self._id] = f"{error}{_way_to_draw(error)}"
                raise RuntimeError(_cannot_draw[self._id]) from error
            else:
                self._has_drawn = True
                return shown if isinstance(shown, str) else as_image(np.asarray(shown))
        if frame.dtype == np.uint8 and frame.ndim == 3 and frame.shape[0] >= 3:
            return as_image(frame[:3].transpose(1, 2, 0))
        shown = frame[0] if frame.ndim == 3 and frame.shape[0] == 1 else frame
        return np.array2string(shown, precision=2, suppress_small=True, max_line_width=60)


def _draw_without_display() -> None:
    """Have MuJoCo draw by EGL on a machine without a display: Gymnasium takes GLFW there, which cannot."""
    has_display = os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")
    if sys.platform == "linux" and not has_display:
        os.environ.setdefault("MUJOCO_GL", "egl")


def _way_to_draw(error: Exception) -> str:
    """What to do where that is not enough: DeepMind's Control Suite has looked for a display before."""
    if re.search("egl|opengl", str(error), re.IGNORECASE) is None:
        return ""
    return " (without a display MuJoCo draws if it is started with MUJOCO_GL=egl or MUJOCO_GL=osmesa and the machine has that library)"


class AtariStage:
    """An Atari game: the agent's gray and small frames, and the same game played beside it in colour."""

    remark = ""

    def __init__(self, config: AtariConfig, spec: EnvSpec) -> None:
        """Raises ValueError for a setting that is wrong."""
        from muzero.envs.atari import AtariEnv  # needs ale-py

        whole = replace(config, episodic_life=False)
        self._env = AtariEnv(whole, 1)
        self._coloured = AtariEnv(replace(whole, grayscale=False, screen_size=210), 1)
        self.steps_per_second = ATARI_FRAMES_PER_SECOND / config.frame_skip
        self.actions = self._env.action_names
        self._picture = np.zeros((210, 210, 3), np.uint8)

    def reset(self, seed: int) -> Scene:
        """See `Stage`."""
        return self._scene(self._env.reset(seed), self._coloured.reset(seed))

    def named(self, action: int) -> str:
        """See `Stage`."""
        return self.actions[action]

    def step(self, action: int, *, draws: bool = True) -> Scene:
        """See `Stage`."""
        move = np.array([action])
        return self._scene(self._env.step(move), self._coloured.step(move))

    def close(self) -> None:
        """See `Stage`."""
        self._env.close()
        self._coloured.close()

    def _scene(self, step: TimeStep, coloured: TimeStep) -> Scene:
        is_over = bool(step.terminated[0] or step.truncated[0])
        if not is_over:  # the frame behind an end is the next game's
            self._picture = np.ascontiguousarray(coloured.frame[0].transpose(1, 2, 0))
        return Scene(
            frame=step.frame[0],
            legal=step.legal[0],
            to_play=0,
            picture=self._picture,
            score=float(step.score[0]),
            is_over=is_over,
        )


def _told(action: Any) -> str:
    """An action of an environment, short enough for a caption."""
    if isinstance(action, dict):
        return ", ".join(f"{name} {_told(part)}" for name, part in action.items())
    if isinstance(action, tuple):
        return ", ".join(map(_told, action))
    return " ".join(f"{number:.3g}" for number in np.ravel(action).tolist())


def make_stage(config: EnvConfig, spec: EnvSpec) -> Stage:
    """The environment of `config`, ready to be reset; raises ValueError if it cannot be had."""
    if isinstance(config, GymConfig):
        return GymStage(config, spec)
    assert isinstance(config, AtariConfig), f"{config.kind} is played, not watched"
    return AtariStage(config, spec)


def as_image(array: npt.NDArray[Any]) -> Image:
    """`[H, W, 3]` of what `render()` gave: gray pictures and those with transparency too.

    Raises ValueError if it is no picture.
    """
    if array.ndim == 2:
        array = np.repeat(array[:, :, None], 3, axis=2)
    if array.ndim != 3 or array.shape[2] not in (3, 4):
        raise ValueError(
            f"render() gave an array of the shape {array.shape}; a picture is [height, width, 3] with numbers from 0 to 255"
        )
    return np.ascontiguousarray(array[:, :, :3].astype(np.uint8))
