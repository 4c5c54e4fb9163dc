"""OpenSpiel as an exact simulator, so that the search can use it instead of learned dynamics.

Shapes: `n` states, `A` actions, `*F` shape of one frame.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
import pyspiel

from muzero.config.environments import OpenSpielConfig
from muzero.envs.base import BoolArray, EnvSpec
from muzero.envs.open_spiel_frames import OpenSpielFrames
from muzero.envs.open_spiel_game import load_game
from muzero.envs.states import Moves


class OpenSpielRules:
    """Implements `GameRules` for `pyspiel.State` objects."""

    def __init__(self, config: OpenSpielConfig):
        """Raises ValueError if the game is unsupported or has chance events."""
        game = load_game(config)
        kind = game.get_type()
        if kind.chance_mode != pyspiel.GameType.ChanceMode.DETERMINISTIC:
            raise ValueError(
                f"search.dynamics=rules cannot search {config.game}: it has chance events, and "
                "searching with the rules assumes that every move has one outcome; set "
                "search.dynamics=learned"
            )
        self._frames = OpenSpielFrames(game, config)
        self._rewards_at_end = kind.reward_model == pyspiel.GameType.RewardModel.TERMINAL
        self.spec: EnvSpec = self._frames.spec

    def copy(self, state: pyspiel.State) -> pyspiel.State:
        """Returns an independent copy of `state`."""
        return state.clone()

    def is_over(self, state: pyspiel.State) -> bool:
        """Returns whether `state` is terminal."""
        return bool(state.is_terminal())

    def play(self, states: Sequence[pyspiel.State], actions: Sequence[int]) -> Moves:
        """Plays the legal `actions[n]` from `states[n]`, without modifying the states."""
        reward = np.zeros(len(states), np.float32)
        turn = np.zeros(len(states), np.int8)
        children: list[pyspiel.State | None] = []
        movers = [state.current_player() for state in states]
        if self._frames.numbering.mirror is not None:
            actions = self._frames.numbering.actions(actions, movers).tolist()
        for row, (state, action, mover) in enumerate(zip(states, actions, movers, strict=True)):
            child = state.child(action)
            following = child.current_player()  # negative in a terminal state
            if following < 0 or not self._rewards_at_end:
                reward[row] = child.returns()[mover] - state.returns()[mover]
            if following < 0:
                children.append(None)
            else:
                children.append(child)
                turn[row] = 1 if following == mover else -1
        return Moves(children, reward, turn)

    def legal(self, states: Sequence[pyspiel.State]) -> BoolArray:
        """Returns the `[n, A]` legal action masks."""
        return self._frames.legal(states)

    def frames(self, states: Sequence[pyspiel.State]) -> npt.NDArray[Any]:
        """Returns the `[n, *F]` frames."""
        return self._frames.frames(states)

    def history(self, state: pyspiel.State) -> list[int]:
        """Returns the actions that led to `state`."""
        actions: list[int] = state.history()
        return actions

    def playout(
        self, state: pyspiel.State, rng: np.random.Generator, discount: float = 1.0
    ) -> float:
        """Returns the discounted return of a random rollout, for the player to move at `state`."""
        state, player = state.clone(), state.current_player()
        before, factor, total = state.player_return(player), 1.0, 0.0
        while not state.is_terminal():
            legal = state.legal_actions()
            state.apply_action(legal[int(rng.random() * len(legal))])
            if state.is_terminal() or not self._rewards_at_end:
                after = state.player_return(player)
                total += factor * (after - before)
                before = after
            factor *= discount
        return total
