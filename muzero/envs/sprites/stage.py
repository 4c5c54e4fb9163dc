"""The rendering environments of a run with `env.sprites`."""

from dataclasses import replace
from typing import Any

import numpy as np

from muzero.config.environments import AtariConfig, EnvConfig, GymConfig
from muzero.envs.base import EnvSpec, TimeStep
from muzero.envs.rendering import ATARI_FRAMES_PER_SECOND, GymStage, Scene, Stage
from muzero.envs.sprites.drawing import LEGEND, draw_sprites
from muzero.envs.sprites.tracker import SpriteTracker, as_screens
from muzero.envs.whole_games import whole_games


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
        )


class SpriteStage:
    """Shows the observed screen with the sprites that the agent sees in it."""

    remark = LEGEND

    def __init__(self, config: EnvConfig, spec: EnvSpec) -> None:
        assert isinstance(config, AtariConfig | GymConfig) and spec.sprites is not None
        self._screens: Stage = (
            GymStage(config, spec) if isinstance(config, GymConfig) else ScreenStage(config)
        )
        self._tracker = SpriteTracker(spec.sprites)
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
        screens = as_screens(scene.frame)
        frame = self._tracker.see(screens, action)
        return replace(
            scene, frame=frame, picture=draw_sprites(screens[-1], frame) if draws else ""
        )
