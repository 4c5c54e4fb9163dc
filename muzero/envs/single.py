"""One environment at a time, with Gymnasium's interface: for use in Python, not for training."""

import logging
from dataclasses import replace
from typing import Any

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium import spaces

from muzero.config.environments import AtariConfig, EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import EnvSpec
from muzero.envs.gym_row import make_gym
from muzero.envs.registry import make_spec
from muzero.envs.stage import AtariStage, Scene
from muzero.envs.wrappers import AnyEnv, with_masks

logger = logging.getLogger(__name__)


def make_single(config: EnvConfig, render_mode: str | None = None) -> AnyEnv:
    """The environment of `config`: Gymnasium's own as they are, the others as their adapters see them.

    Args:
        render_mode: Passed to a Gymnasium environment; the others have one mode only.

    Raises:
        ValueError: It cannot be had.
    """
    spec = make_spec(config)  # names what is wrong or missing
    if config.interface is None:  # loading an agent has logged those of a saved run
        for warning in spec.warnings:
            logger.warning("%s: %s", spec.name, warning)
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel_single import GameEnv  # other games need no OpenSpiel

        return GameEnv(config)
    if isinstance(config, AtariConfig):
        return AtariGame(spec, AtariStage(config, spec))
    assert isinstance(config, GymConfig), f"an adapter of its own has {config.kind}"
    if render_mode is not None:
        config = replace(config, kwargs={**config.kwargs, "render_mode": render_mode})
    env = with_masks(make_gym(config))
    if config.max_episode_steps is None:
        return env
    # On top of the environment's own limit, and in steps of the trainer, as in training.
    return gymnasium.wrappers.TimeLimit(env, config.max_episode_steps)


class AtariGame(gymnasium.Env[npt.NDArray[np.uint8], Any]):
    """An Atari game: frames as the agent sees them, the game's own rewards, and `render()` in colour."""

    metadata = {"render_modes": ["rgb_array"]}  # noqa: RUF012  (Gymnasium's own form)
    render_mode = "rgb_array"

    def __init__(self, spec: EnvSpec, stage: AtariStage):
        self._stage, self._limit, self._num_steps = stage, spec.max_episode_steps, 0
        self.observation_space = spaces.Box(0, 255, spec.frame_shape, np.uint8)
        self.action_space = spaces.Discrete(len(stage.actions))
        self._scene: Scene | None = None

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[npt.NDArray[np.uint8], dict[str, Any]]:
        """Begin a game; it derives from `seed`."""
        super().reset(seed=seed)
        self._num_steps = 0
        self._scene = self._stage.reset(int(self.np_random.integers(2**31)))
        return self._scene.frame, {}

    def step(self, action: int) -> tuple[npt.NDArray[np.uint8], float, bool, bool, dict[str, Any]]:
        """Play an action for `env.frame_skip` frames."""
        before = self._scene
        if before is None or before.is_over:
            raise ValueError("no game is going on: call reset() first")
        self._scene = scene = self._stage.step(int(action))
        self._num_steps += 1
        is_cut = scene.is_over and self._num_steps == self._limit
        # The frame behind an end is the next game's.
        frame = before.frame if scene.is_over else scene.frame
        return frame, scene.score, scene.is_over and not is_cut, is_cut, {}

    def render(self) -> npt.NDArray[np.uint8]:
        """The picture `[H, W, 3]`."""
        if self._scene is None:
            raise ValueError("no game is going on: call reset() first")
        assert not isinstance(self._scene.picture, str)
        return self._scene.picture

    def close(self) -> None:
        """Free the emulators."""
        self._stage.close()
