"""Batched OpenSpiel games with perfect information, one or two players, and optional chance.

Shapes: `B` games, `A` actions, `*F` shape of one frame.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
import pyspiel

from muzero.config.environments import OpenSpielConfig
from muzero.envs.adapter_checks import check_actions, check_batch_size, check_turns, steps_at_start
from muzero.envs.base import BoolArray, EnvSpec, IntArray, TimeStep
from muzero.envs.open_spiel.frames import OpenSpielFrames
from muzero.envs.open_spiel.games.ownership import final_ownership
from muzero.envs.open_spiel.loading import load_game, sample_chance
from muzero.envs.open_spiel.returns import returns_of

__all__ = ["OpenSpielEnv", "OpenSpielFrames", "load_game", "make_spec"]


def make_spec(config: OpenSpielConfig) -> EnvSpec:
    """Returns the spec of the configured game. Raises ValueError if it is unsupported."""
    return OpenSpielFrames(load_game(config), config).spec


class OpenSpielEnv:
    """`B` copies of one game. `step` samples chance outcomes with one generator per copy."""

    def __init__(self, config: OpenSpielConfig, batch_size: int):
        """Raises ValueError if the game is unsupported or the settings do not fit it."""
        self._game = load_game(config)
        self._frames = OpenSpielFrames(self._game, config)
        self.spec = self._frames.spec
        self.batch_size = batch_size
        self._shows_afterstates = config.afterstates
        self._max_steps = config.max_episode_steps
        self._steps_at_start = steps_at_start(config, self._max_steps, batch_size)
        self._rewards_at_end = (
            self._game.get_type().reward_model == pyspiel.GameType.RewardModel.TERMINAL
        )
        self._shows_ownership = config.ownership
        self._states: list[pyspiel.State] = [None] * batch_size
        self._rngs: list[np.random.Generator] = []
        self._num_steps = np.zeros(batch_size, np.int64)
        self._outcomes = np.full(batch_size, -1, np.int32)  # each game's last chance action
        # Cumulative reward of each game, by player. Rewards are computed as differences, because
        # `State.rewards` repeats itself at the chance nodes of some games and may not be called at
        # those of others.
        self._returns: list[list[float]] = [[]] * batch_size

    def reset(self, seed: int) -> TimeStep:
        """Starts `B` new games. The chance outcomes of game `i` derive from `seed` and `i`."""
        self._rngs = [
            np.random.default_rng(np.random.SeedSequence(seed, spawn_key=(row,)))
            for row in range(self.batch_size)
        ]
        for row in range(self.batch_size):
            self._start(row)
        self._num_steps[:] = self._steps_at_start
        return TimeStep.standing(*self._observe(self._frames.to_play(self._states)))

    def step(self, actions: npt.NDArray[np.integer]) -> TimeStep:
        """Plays `actions[B]`, in the network's numbering, and restarts the games that ended.

        Raises:
            ValueError: An action is illegal, or a player moves twice in a row although
                `env.turn_order` says that turns alternate.
        """
        actions = np.asarray(actions)
        check_actions(self.spec, self._legal, actions)
        actions = self._frames.numbering.actions(actions, self._to_play)
        reward = np.zeros(self.batch_size, np.float32)
        terminated = np.zeros(self.batch_size, np.bool_)
        info = None
        if self._shows_ownership:  # known only for the moves that end a game
            info = np.full((self.batch_size, self.spec.info_size), np.nan, np.float32)
        states = self._states
        for state, action in zip(states, actions.tolist(), strict=True):
            state.apply_action(action)
        if self._shows_afterstates:
            afterstates = self._frames.afterstate_frames(states, self._to_play)
            info = afterstates.reshape(self.batch_size, -1).astype(np.float32)
        for row, (state, mover) in enumerate(zip(states, self._to_play.tolist(), strict=True)):
            if state.is_chance_node():
                self._outcomes[row] = sample_chance(state, self._rngs[row])
            ended = state.is_terminal()
            if ended or not self._rewards_at_end:
                returns = returns_of(state)
                reward[row] = returns[mover] - self._returns[row][mover]
                self._returns[row] = returns
            if ended:
                terminated[row] = True
                if self._shows_ownership and info is not None:
                    info[row] = final_ownership(state, mover).ravel()
                self._start(row)
        if not np.isfinite(reward).all():
            raise ValueError(f"{self.spec.name}: a reward is not finite; correct its returns()")
        self._num_steps += 1
        truncated = np.zeros(self.batch_size, np.bool_)
        if self._max_steps is not None:
            truncated = (self._num_steps >= self._max_steps) & ~terminated
        to_play = self._frames.to_play(states)
        check_turns(self.spec, self._to_play, to_play, terminated)
        final_frame, final_legal, now_to_play = None, None, to_play
        if truncated.any():
            cut = np.flatnonzero(truncated)
            final_frame = np.zeros((self.batch_size, *self.spec.frame_shape), self.spec.frame_dtype)
            final_frame[cut] = self._frames.frames([states[row] for row in cut])
            final_legal = np.zeros((self.batch_size, self.spec.num_actions), np.bool_)
            final_legal[cut] = self._frames.legal([states[row] for row in cut])
            for row in cut.tolist():
                self._start(row)
            now_to_play = self._frames.to_play(states)
        self._num_steps[terminated | truncated] = 0
        frame, legal, now_to_play = self._observe(now_to_play)
        return TimeStep(
            frame=frame,
            legal=legal,
            to_play=now_to_play,
            reward=reward,
            score=reward.copy(),
            terminated=terminated,
            truncated=truncated,
            final_frame=final_frame,
            final_to_play=None if final_frame is None else to_play,
            final_legal=final_legal,
            info=info,
        )

    def states(self, rows: Sequence[int]) -> list[pyspiel.State]:
        """Returns the live states of the games at the indices `rows`; copy any that you keep."""
        return [self._states[row] for row in rows]

    def state(self) -> dict[str, Any]:
        """Returns each game's action history (including chance) and generator state."""
        return {
            "actions": [state.history() for state in self._states],
            "generators": [rng.bit_generator.state for rng in self._rngs],
            "num_steps": self._num_steps.tolist(),
        }

    def restore(self, state: dict[str, Any]) -> TimeStep:
        """Restores `state` by replaying its actions. Raises ValueError for another batch size."""
        check_batch_size(self.spec, len(state["actions"]), self.batch_size)
        self._states = [self._game.new_initial_state() for _ in range(self.batch_size)]
        self._outcomes[:] = -1
        for row, game_state in enumerate(self._states):
            for action in state["actions"][row]:
                if game_state.is_chance_node():
                    self._outcomes[row] = action
                game_state.apply_action(action)
        self._returns = [returns_of(game_state) for game_state in self._states]
        self._rngs = [np.random.default_rng() for _ in range(self.batch_size)]
        for rng, saved in zip(self._rngs, state["generators"], strict=True):
            rng.bit_generator.state = saved
        self._num_steps[:] = state["num_steps"]
        return TimeStep.standing(*self._observe(self._frames.to_play(self._states)))

    def close(self) -> None:
        """Does nothing: the games hold no resources."""

    def _start(self, row: int) -> None:
        """Starts a new game at index `row`."""
        state = self._game.new_initial_state()
        self._outcomes[row] = sample_chance(state, self._rngs[row])
        self._states[row] = state
        self._returns[row] = returns_of(state)

    def _observe(self, to_play: IntArray) -> tuple[npt.NDArray[Any], BoolArray, IntArray]:
        """Returns the frames, legal actions and `to_play` of the current positions."""
        self._legal, self._to_play = self._frames.legal(self._states, to_play), to_play
        frames = self._frames.frames(self._states, to_play, self._outcomes)
        if frames.dtype.kind == "f" and not np.isfinite(frames).all():
            raise ValueError(
                f"{self.spec.name}: an observation holds a value that is not finite; correct its "
                "tensor"
            )
        return frames, self._legal.copy(), to_play.copy()
