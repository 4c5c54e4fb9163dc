"""One OpenSpiel game as a Gymnasium environment.

Shapes: `A` actions, `*F` shape of one frame.
"""

from typing import Any

import gymnasium
import numpy as np
import numpy.typing as npt
import pyspiel
from gymnasium import spaces

from muzero.config.environments import OpenSpielConfig
from muzero.envs.open_spiel.frames import OpenSpielFrames
from muzero.envs.open_spiel.loading import load_game, sample_chance
from muzero.envs.open_spiel.returns import returns_of

Frame = npt.NDArray[Any]


class GameEnv(gymnasium.Env[Frame, Any]):
    """An OpenSpiel game in which `step` plays for both players and chance is sampled internally.

    Observations are the trainer's frames `[*F]`. After the last move they are zeros, since no
    player is to move. The reward is for the player who moved. `info` has `action_mask` `[A]`,
    `to_play` and `state`, a copy of the `pyspiel.State` that prints as the board.

    Actions always have OpenSpiel's numbers. With `env.encoding=mover_view` their meaning depends
    on the player to move, which the frame omits, so the observation has it as a last feature.
    """

    metadata = {"render_modes": ["ansi"]}  # noqa: RUF012  (Gymnasium's own form)
    render_mode = "ansi"

    def __init__(self, config: OpenSpielConfig):
        """Raises ValueError if the game is unsupported or the settings do not fit it."""
        self._game = load_game(config)
        self._frames = OpenSpielFrames(self._game, config)
        self._max_steps = config.max_episode_steps
        spec = self._frames.spec
        self._adds_player = self._frames.numbering.mirror is not None
        is_binary = spec.frame_dtype == np.bool_
        self.observation_space = spaces.Box(
            0 if is_binary else -np.inf,
            1 if is_binary else np.inf,
            (spec.frame_shape[0] + self._adds_player, *spec.frame_shape[1:]),
            np.uint8 if is_binary else np.float32,
        )
        self.action_space = spaces.Discrete(spec.num_actions)
        self._state: pyspiel.State | None = None
        self._num_steps = 0

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Frame, dict[str, Any]]:
        """Starts a game whose chance outcomes derive from `seed`."""
        super().reset(seed=seed)
        self._state, self._num_steps = self._game.new_initial_state(), 0
        sample_chance(self._state, self.np_random)
        return self._observation(), self._info()

    def step(self, action: int) -> tuple[Frame, float, bool, bool, dict[str, Any]]:
        """Plays `action`. Raises ValueError if it is illegal."""
        state = self._state
        if state is None or state.is_terminal():
            raise ValueError("no game is in progress: call reset() first")
        legal = state.legal_actions()
        if action not in legal:
            raise ValueError(f"action {action!r} is not legal; legal are {legal}")
        mover = state.current_player()
        before = returns_of(state)[mover]
        state.apply_action(int(action))
        sample_chance(state, self.np_random)
        self._num_steps += 1
        is_over = state.is_terminal()
        is_truncated = not is_over and self._num_steps == self._max_steps
        reward = float(returns_of(state)[mover] - before)
        return self._observation(), reward, is_over, is_truncated, self._info()

    def render(self) -> str:
        """Returns the board as OpenSpiel prints it."""
        return str(self._state)

    def _observation(self) -> Frame:
        state, space = self._state, self.observation_space
        assert state is not None and space.shape is not None
        if state.is_terminal():
            return np.zeros(space.shape, space.dtype)
        frame = self._frames.frame(state)
        if self._adds_player:
            frame = np.append(frame, state.current_player())
        return frame.astype(space.dtype)

    def _info(self) -> dict[str, Any]:
        state = self._state
        assert state is not None
        mask = np.zeros(self._game.num_distinct_actions(), np.int8)
        mask[state.legal_actions()] = 1
        return {"action_mask": mask, "to_play": state.current_player(), "state": state.clone()}
