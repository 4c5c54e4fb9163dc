"""Single environments with the Gymnasium interface, for use from Python rather than training."""

import logging
from dataclasses import replace
from typing import Any

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium import spaces

from muzero.config.environments import AtariConfig, EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import BatchedEnv, EnvSpec, TimeStep
from muzero.envs.gym.creation import make_gym
from muzero.envs.gym.generators import mixing_seeds
from muzero.envs.gym.wrappers import AnyEnv, with_masks
from muzero.envs.registry import make_env, make_spec
from muzero.envs.rendering import AtariStage, Scene, ScreenStage, Stage
from muzero.envs.single_seats import SeatEnv
from muzero.envs.tracked import SCREEN
from muzero.envs.whole_games import whole_games

logger = logging.getLogger(__name__)


def make_single(config: EnvConfig, render_mode: str | None = None) -> AnyEnv:
    """Creates the configured environment with the Gymnasium interface.

    Gymnasium environments keep their own spaces; the others use the trainer's frames and actions.

    Args:
        render_mode: Passed to a Gymnasium environment; the others have only one mode.

    Raises:
        ValueError: The environment cannot be created.
    """
    spec = make_spec(config)  # raises for invalid settings or missing packages
    if config.interface is None:  # for a saved run, loading the agent has already logged them
        for warning in spec.warnings:
            logger.warning("%s: %s", spec.name, warning)
    if config.seats:
        return SeatEnv(make_env(config, 1))
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel.single import GameEnv  # OpenSpiel is imported only here

        return GameEnv(config)
    if isinstance(config, AtariConfig) and config.tracker:
        stage = ScreenStage(config)
        return AtariGame(stage.spec, stage)
    if isinstance(config, AtariConfig):
        from muzero.envs.atari import AtariEnv  # needs ale-py

        raw = None
        if config.interface is None:  # any agent may play it, also one of sprites
            raw = AtariEnv(replace(whole_games(config), grayscale=False), 1, is_raw=True)
        return AtariGame(spec, AtariStage(config, spec), raw)
    assert isinstance(config, GymConfig), f"no single-environment adapter for {config.kind}"
    if render_mode is not None:
        config = replace(config, kwargs={**config.kwargs, "render_mode": render_mode})
    env = with_masks(mixing_seeds(make_gym(config)))
    if config.max_episode_steps is None:
        return env
    # Applied in addition to the environment's own limit and counted in agent steps, as in training.
    return gymnasium.wrappers.TimeLimit(env, config.max_episode_steps)


class AtariGame(gymnasium.Env[npt.NDArray[np.uint8], Any]):
    """An Atari game with the agent's frames, raw rewards, and a color `render()`.

    Args:
        raw: The same game with full screens, which it plays in lockstep for `info["screen"]`.
    """

    metadata = {"render_modes": ["rgb_array"]}  # noqa: RUF012  (Gymnasium's own form)
    render_mode = "rgb_array"

    def __init__(self, spec: EnvSpec, stage: Stage, raw: BatchedEnv | None = None):
        self._raw = raw
        self._info: dict[str, Any] = {}
        self._stage, self._limit, self._num_steps = stage, spec.max_episode_steps, 0
        self.observation_space = spaces.Box(0, 255, spec.frame_shape, np.uint8)
        self.action_space = spaces.Discrete(len(stage.actions))
        self._scene: Scene | None = None

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[npt.NDArray[np.uint8], dict[str, Any]]:
        """Starts a game that derives from `seed`."""
        super().reset(seed=seed)
        self._num_steps = 0
        game_seed = int(self.np_random.integers(2**31))
        self._scene = self._stage.reset(game_seed)
        if self._raw is not None:
            self._info = _with_screen(self._raw.reset(game_seed))
        return self._scene.frame, dict(self._info)

    def step(self, action: int) -> tuple[npt.NDArray[np.uint8], float, bool, bool, dict[str, Any]]:
        """Plays `action` for `env.frame_skip` frames."""
        before = self._scene
        if before is None or before.is_over:
            raise ValueError("no game is in progress: call reset() first")
        self._scene = scene = self._stage.step(int(action))
        self._num_steps += 1
        is_truncated = scene.is_over and self._num_steps == self._limit
        # The frame after the end belongs to the next game.
        frame = before.frame if scene.is_over else scene.frame
        if self._raw is not None and not scene.is_over:
            self._info = _with_screen(self._raw.step(np.array([int(action)])))
        terminated = scene.is_over and not is_truncated
        return frame, scene.score, terminated, is_truncated, dict(self._info)

    def render(self) -> npt.NDArray[np.uint8]:
        """Returns the screen as `[H, W, 3]`."""
        if self._scene is None:
            raise ValueError("no game is in progress: call reset() first")
        assert not isinstance(self._scene.picture, str)
        return self._scene.picture

    def close(self) -> None:
        """Frees the emulators."""
        self._stage.close()
        if self._raw is not None:
            self._raw.close()


def _with_screen(step: TimeStep) -> dict[str, Any]:
    return {SCREEN: step.frame[0].transpose(1, 2, 0)}
