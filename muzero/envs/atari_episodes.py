"""When the episodes of Atari games end, and what they pay. Shapes: `B` games, `*F` a frame."""

from collections.abc import Callable

import numpy as np
import numpy.typing as npt

from muzero.config.environments import AtariConfig
from muzero.envs.adapter_checks import steps_at_start
from muzero.envs.base import BoolArray, EnvSpec, FloatArray, TimeStep


def max_game_steps(config: AtariConfig) -> int:
    """Returns the steps after which a game is truncated, whatever its episodes are."""
    return -(-config.max_frames // config.frame_skip)


class AtariEpisodes:
    """The step counters of `B` games. With `env.episodic_life`, a game has several episodes."""

    def __init__(self, config: AtariConfig, spec: EnvSpec, batch_size: int) -> None:
        self._config = config
        self._first_steps = steps_at_start(config, spec.max_episode_steps, batch_size)
        self._to_play = np.zeros(batch_size, np.int32)
        self.legal = np.ones((batch_size, spec.num_actions), np.bool_)
        self.num_steps = np.zeros(batch_size, np.int64)
        self.num_game_steps = np.zeros(batch_size, np.int64)

    def reset(self) -> None:
        """Starts the first game of every emulator."""
        self.num_steps[:] = self._first_steps
        self.num_game_steps[:] = self._first_steps

    def standing(self, frame: npt.NDArray[np.uint8]) -> TimeStep:
        """Returns the time step of the frames `[B, *F]` after a reset or a restore."""
        return TimeStep.standing(frame, self.legal, self._to_play)

    def finish_step(
        self,
        score: FloatArray,
        is_over: BoolArray,
        has_lost_life: BoolArray,
        frames: Callable[[], npt.NDArray[np.uint8]],
        start_games: Callable[[BoolArray], None],
    ) -> TimeStep:
        """Counts the step that the emulators have played, and restarts the games that it ended.

        Args:
            frames: Returns a copy of the current frames `[B, *F]`.
            start_games: Restarts the emulators where `[B]` is set.
        """
        config = self._config
        self.num_steps += 1
        self.num_game_steps += 1
        is_limit = self.num_game_steps >= max_game_steps(config)
        is_limit |= self.num_steps >= (config.max_episode_steps or np.inf)
        terminated = is_over | (has_lost_life & config.episodic_life)
        truncated = is_limit & ~terminated
        final_frame = frames() if truncated.any() else None

        self.num_steps[terminated | truncated] = 0
        if (restarts := is_over | is_limit).any():
            self.num_game_steps[restarts] = 0
            start_games(restarts)
        return TimeStep(
            frame=frames(),
            legal=self.legal.copy(),
            to_play=self._to_play.copy(),
            reward=np.clip(score, -1, 1) if config.clip_reward else score.copy(),
            score=score,
            terminated=terminated,
            truncated=truncated,
            final_frame=final_frame,
            final_to_play=None if final_frame is None else self._to_play.copy(),
        )
