"""Rendering environments, which play one episode at a time for a viewer.

Shapes: `A` actions, `*F` shape of one frame, `H` and `W` image height and width.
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
from muzero.envs.display import as_image, format_action
from muzero.envs.states import State
from muzero.envs.whole_games import whole_games
from muzero.layouts.base import TrackedLayout, binary_layout

Image = npt.NDArray[np.uint8]
ATARI_FRAMES_PER_SECOND = 60

_LARGEST_GRID = 32
_cannot_draw: dict[str, str] = {}
"""Environments whose first render failed in this process, with the error message.

Without a display, some drivers (such as MuJoCo's) raise on the first attempt and crash the process
on the second.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Scene:
    """A rendered step: the position before the next move and the result of the previous one."""

    frame: npt.NDArray[Any]
    """`[*F]` frame for the agent."""
    legal: BoolArray
    """`[A]` legal action mask."""
    to_play: int
    picture: Image | str
    """`[H, W, 3]` image, or text if the environment renders no image."""
    score: float = 0.0
    """Raw reward of the last move, for the player who made it."""
    is_over: bool = False
    states: list[State] | None = None
    """`[1]` live state for a search with the rules, valid until the next step."""
    is_truncated: bool = False
    """Whether a limit ended the episode."""


class Stage(Protocol):
    """One rendering environment. Call it from a single thread, as some renderers require."""

    actions: list[str]
    """Action names; empty for multi-discrete and continuous actions."""
    steps_per_second: float
    """Real-time playback speed."""
    remark: str
    """The reason why there is no image, or the legend of its marks; otherwise empty."""

    def reset(self, seed: int) -> Scene:
        """Starts an episode."""
        ...

    def step(self, action: Any, *, draws: bool = True) -> Scene:
        """Plays a move. With `draws=False` rendering, which can cost more, may be skipped."""
        ...

    def named(self, action: Any) -> str:
        """Returns the display name of one of the trainer's actions."""
        ...

    def close(self) -> None:
        """Releases the environment's resources."""
        ...


class GymStage:
    """Shows a Gymnasium environment's `render()` image or text, or else its observation."""

    def __init__(self, config: GymConfig, spec: EnvSpec) -> None:
        """Raises ValueError if the environment cannot be created."""
        from muzero.envs.gym.adapter import make_row  # needs gymnasium

        self._spec = spec
        self._env = make_row(config)
        metadata = self._env.unwrapped.metadata
        known = metadata.get("render_modes") or []
        modes = [mode for mode in ("rgb_array", "ansi") if mode in known]
        given = config.kwargs.get("render_mode")  # `human` opens a window and returns nothing
        mode = given if given in modes else next(iter(modes), None)
        self.remark = "" if mode else "It has no render() for images: this is what the agent sees."
        if mode is not None and mode != given:
            self._env.close()
            try:
                self._env = make_row(replace(config, kwargs={**config.kwargs, "render_mode": mode}))
            except ValueError as error:  # many constructors reject their declared modes
                self._env = make_row(config)
                mode, self.remark = None, f"There is no image: {error}"
        self.steps_per_second = float(metadata.get("render_fps") or 5) / (config.action_repeat or 1)
        self._draws = mode is not None
        self._id, self._has_drawn = config.id, False
        # The environment enforces its own limit, which can be converted to agent steps only if
        # every action is repeated.
        self._limit, self._num_steps = config.max_episode_steps, 0
        names = getattr(self._env.unwrapped, "get_action_meanings", None)
        count = 0 if self._env.actions.form.is_row else self._env.num_actions
        own = map(self._env.actions.to_env, range(count))  # the trainer's actions start at 0
        self.actions = (
            list(names()) if names and count else [f"action {format_action(each)}" for each in own]
        )

    def reset(self, seed: int) -> Scene:
        """Starts an episode."""
        self._num_steps, self._seed = 0, seed
        frame, info = self._env.reset(seed=seed)
        return self._scene(frame, info)

    def named(self, action: Any) -> str:
        """Returns the action's name; for a vector action, its values in the environment's units."""
        return (
            self.actions[action]
            if self.actions
            else format_action(self._env.actions.to_env(action))
        )

    def step(self, action: Any, *, draws: bool = True) -> Scene:
        """Plays a move, and renders the result if `draws` is set or the episode ends."""
        self._num_steps += 1
        frame, score, terminated, truncated, info = self._env.step(action)
        is_over = terminated or truncated or self._num_steps == self._limit
        scene = self._scene(frame, info, draws=draws or is_over)
        return replace(scene, score=score, is_over=is_over, is_truncated=is_over and not terminated)

    def close(self) -> None:
        """Closes the environment."""
        self._env.close()

    def _scene(self, frame: npt.NDArray[Any], info: dict[str, Any], *, draws: bool = True) -> Scene:
        if not self._env.frames.is_finite(frame):
            raise ValueError(
                f"{self._id}: {self._env.frames.non_finite(frame)} at step {self._num_steps} of "
                f"the episode with seed {self._seed}; observations must be finite"
            )
        return Scene(
            frame=frame,
            legal=info.get("action_mask", np.ones(self._env.num_actions, np.bool_)),
            to_play=info.get("to_play", 0),
            picture=self._picture(frame) if draws else "",
            states=[self._env.running()],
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
                self._draws, self.remark = False, f"There is no image: {error}"
            except Exception as error:
                if self._has_drawn:
                    raise
                _cannot_draw[self._id] = f"{error}{_rendering_advice(error)}"
                raise RuntimeError(_cannot_draw[self._id]) from error
            else:
                self._has_drawn = True
                return shown if isinstance(shown, str) else as_image(np.asarray(shown))
        layout = self._env.frames.layout
        found = binary_layout(self._spec.state_layout)
        is_screen = frame.ndim == 3 and min(frame.shape[1:]) > _LARGEST_GRID
        if found is not None and not is_screen:
            drawn = found.draw(found.states(frame[None], layout)[0].astype(np.float32))
            if drawn is not None:
                return drawn
        if layout is not None and layout.is_packed:  # show its first image
            frame = next(part for part in layout.unpack(frame).values() if part.ndim == 3)
        if frame.dtype == np.uint8 and frame.ndim == 3 and frame.shape[0] >= 3:
            return as_image(frame[:3].transpose(1, 2, 0))
        shown = frame[0] if frame.ndim == 3 and frame.shape[0] == 1 else frame
        return np.array2string(shown, precision=2, suppress_small=True, max_line_width=60)


def _draw_without_display() -> None:
    """Makes MuJoCo use EGL if there is no display; Gymnasium's default, GLFW, needs one."""
    has_display = os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")
    if sys.platform == "linux" and not has_display:
        os.environ.setdefault("MUJOCO_GL", "egl")


def _rendering_advice(error: Exception) -> str:
    """Returns advice for OpenGL errors. DeepMind Control picks its backend before EGL is set."""
    if re.search("egl|opengl", str(error), re.IGNORECASE) is None:
        return ""
    return (
        " (without a display MuJoCo can render if it is started with MUJOCO_GL=egl or "
        "MUJOCO_GL=osmesa and the machine has that library)"
    )


class AtariStage:
    """An Atari game with the agent's small gray frames, and a color copy played in lockstep."""

    remark = ""

    def __init__(self, config: AtariConfig, spec: EnvSpec) -> None:
        """Raises ValueError for an invalid setting."""
        from muzero.envs.atari import AtariEnv  # needs ale-py

        whole = whole_games(config)
        self._env = AtariEnv(whole, 1)
        self._coloured = AtariEnv(replace(whole, grayscale=False, screen_size=210), 1)
        self.steps_per_second = ATARI_FRAMES_PER_SECOND / config.frame_skip
        self.actions = self._env.action_names
        self._picture = np.zeros((210, 210, 3), np.uint8)

    def reset(self, seed: int) -> Scene:
        """Starts a game."""
        return self._scene(self._env.reset(seed), self._coloured.reset(seed))

    def named(self, action: int) -> str:
        """Returns the action's name."""
        return self.actions[action]

    def step(self, action: int, *, draws: bool = True) -> Scene:
        """Plays a move. The result is always rendered."""
        move = np.array([action])
        return self._scene(self._env.step(move), self._coloured.step(move))

    def close(self) -> None:
        """Frees both emulators."""
        self._env.close()
        self._coloured.close()

    def _scene(self, step: TimeStep, coloured: TimeStep) -> Scene:
        is_over = bool(step.terminated[0] or step.truncated[0])
        if not is_over:  # the frame after the end belongs to the next game
            self._picture = np.ascontiguousarray(coloured.frame[0].transpose(1, 2, 0))
        return Scene(
            frame=step.frame[0],
            legal=step.legal[0],
            to_play=0,
            picture=self._picture,
            score=float(step.score[0]),
            is_over=is_over,
            is_truncated=bool(step.truncated[0]),
        )


class ScreenStage:
    """An Atari game whose frames are its last two screens."""

    remark = ""

    def __init__(self, config: AtariConfig) -> None:
        from muzero.envs.atari_screens import AtariScreens  # needs ale-py

        self._env = AtariScreens(whole_games(config), 1)
        self._frame = self._env.reset(0).frame[0]
        self.spec = self._env.spec
        self.steps_per_second = ATARI_FRAMES_PER_SECOND / config.frame_skip
        self.actions = [action.name.lower() for action in self._env.emulators[0].actions]

    def reset(self, seed: int) -> Scene:
        """Starts a game."""
        return self._scene(self._env.reset(seed))

    def step(self, action: int, *, draws: bool = True) -> Scene:
        """Plays a move. The result is always rendered."""
        return self._scene(self._env.step(np.array([action])))

    def named(self, action: int) -> str:
        """Returns the action's name."""
        return self.actions[action]

    def close(self) -> None:
        """Frees the emulator."""
        self._env.close()

    def _scene(self, step: TimeStep) -> Scene:
        is_over = bool(step.terminated[0] or step.truncated[0])
        if not is_over:  # the frame after the end belongs to the next game
            self._frame = step.frame[0]
        return Scene(
            frame=self._frame,
            legal=step.legal[0],
            to_play=0,
            picture=self._frame[-1],
            score=float(step.score[0]),
            is_over=is_over,
            is_truncated=bool(step.truncated[0]),
        )


class TrackedStage:
    """Shows the observed screen with what the layout's tracker sees in it."""

    def __init__(self, config: EnvConfig, spec: EnvSpec) -> None:
        assert isinstance(config, AtariConfig | GymConfig)
        self._layout = TrackedLayout.of(spec)
        self.remark = self._layout.legend
        self._screens: Stage = (
            GymStage(config, spec) if isinstance(config, GymConfig) else ScreenStage(config)
        )
        self._tracker = self._layout.tracker()
        self.actions = self._screens.actions
        self.steps_per_second = self._screens.steps_per_second

    def reset(self, seed: int) -> Scene:
        """Starts an episode."""
        self._tracker.reset()
        return self._tracked(self._screens.reset(seed), None, draws=True)

    def step(self, action: Any, *, draws: bool = True) -> Scene:
        """Plays a move, and draws the result if `draws` is set or the episode ends."""
        scene = self._screens.step(action, draws=False)
        return self._tracked(scene, int(action), draws=draws or scene.is_over)

    def named(self, action: Any) -> str:
        """Returns the action's name."""
        return self._screens.named(action)

    def close(self) -> None:
        """Closes the environment."""
        self._screens.close()

    def _tracked(self, scene: Scene, action: int | None, *, draws: bool) -> Scene:
        frame = self._tracker.track(scene.frame, action)
        picture = self._layout.annotate(scene.frame, frame) if draws else ""
        return replace(scene, frame=frame, picture=picture)


def make_stage(config: EnvConfig, spec: EnvSpec) -> Stage:
    """Creates the rendering environment. Raises ValueError if that is not possible."""
    if config.tracker:
        return TrackedStage(config, spec)
    if isinstance(config, GymConfig):
        return GymStage(config, spec)
    assert isinstance(config, AtariConfig), f"{config.kind} is played, not watched"
    return AtariStage(config, spec)
