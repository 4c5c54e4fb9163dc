"""Lets a `SeatAgent` take OpenSpiel states and the observations of PettingZoo agents."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import EnvSpec
from muzero.envs.seats import SeatFrames
from muzero.evaluation.translator import Positions


class SeatTranslator:
    """Converts positions to frames. Only what the seat to move may know is read from a state.

    A finished frame, such as an observation of `Agent.make_env`, passes unchanged. Its actions are
    then the trainer's indices.
    """

    first_action, unit = 0, 1.0

    def __init__(self, config: EnvConfig, spec: EnvSpec) -> None:
        self._spec, self.frames = spec, SeatFrames(spec, config.num_stacked_frames)
        self._view: Any = None
        self._spaces: Any = None
        self._seats: list[int] = []  # of the last positions, if they were PettingZoo's own
        if isinstance(config, OpenSpielConfig):
            from muzero.envs.open_spiel.loading import load_game
            from muzero.envs.open_spiel.seats import SeatView

            self._view = SeatView(load_game(config))
        else:
            from muzero.envs.gym.pettingzoo_seats import agent_spaces

            assert isinstance(config, GymConfig)
            self._spaces = agent_spaces(config)

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """Converts one position. For PettingZoo, `info["agent"]` names the agent that sees it."""
        self._seats = []
        if self._are_frames(observation, ()):
            mask = info.get("action_mask")
            legal = None if mask is None else np.asarray(mask, np.bool_)[None]
            return Positions(observation[None], legal)
        return self._read([observation], [info])

    def positions(self, given: Any, to_play: Any = None) -> Positions:
        """Converts `B` positions. For PettingZoo, `to_play` holds the agents that see them."""
        self._seats = []
        if self._are_frames(given, (len(given),)):
            return Positions(given)
        if self.frames.num_stacked > 1:
            raise ValueError(
                f"env.num_stacked_frames={self.frames.num_stacked} needs each seat's earlier "
                "observations; pass every position of a game to choose instead"
            )
        agents = [None] * len(given) if to_play is None else to_play
        return self._read(given, [{"agent": agent} for agent in agents])

    def named(self, actions: ActionArray) -> Any:
        """Returns the environment's actions: one for each position, or several for a single one."""
        if not self._seats:
            return actions
        seats = np.broadcast_to(self._seats, len(actions)).tolist()
        pairs = zip(seats, actions.tolist(), strict=True)
        return [self._spaces.actions[seat].to_env(action) for seat, action in pairs]

    def _are_frames(self, given: Any, batch: tuple[int, ...]) -> bool:
        return isinstance(given, np.ndarray) and given.shape == (*batch, *self._spec.frame_shape)

    def _read(self, given: Any, infos: list[Any]) -> Positions:
        frame = np.zeros((len(given), *self._spec.frame_shape), np.float32)
        legal = np.zeros((len(given), self._spec.num_actions), np.bool_)
        for each, info, features, mask in zip(given, infos, frame, legal, strict=True):
            if self._view is not None:
                seat = self._mover(each)
                self._view.read(each, seat, features, mask)
            else:
                seat = self._seat(info.get("agent"))
                self._spaces.read(seat, each, info, features, mask)
                self._seats.append(seat)
            self.frames.complete(features, seat)
        return Positions(frame, legal)

    def _mover(self, state: Any) -> int:
        if not hasattr(state, "get_game"):
            raise ValueError(
                f"expected a pyspiel.State, or an observation {list(self._spec.frame_shape)} of "
                f"agent.make_env(), not {type(state).__name__}"
            )
        game, own = state.get_game(), self._view.game
        if state.is_simultaneous_node():
            raise ValueError(
                "players move simultaneously in this state; play the game that "
                "pyspiel.convert_to_turn_based(game) returns"
            )
        if _identity(game) != _identity(own):
            raise ValueError(f"the state is from {game}, but the agent plays {own}")
        if state.current_player() < 0:
            raise ValueError("no player is to move: the game is over, or at a chance node")
        return int(state.current_player())

    def _seat(self, agent: Any) -> int:
        if agent not in self._spaces.seat_of:
            raise ValueError(
                f"name the agent that sees the observation, one of {self._spaces.agents}, as in "
                'choose(observation, {**info, "agent": agent}) or act(observations, '
                f"to_play=agents); got {agent!r}"
            )
        return int(self._spaces.seat_of[agent])


def _identity(game: Any) -> tuple[str, dict[str, Any]]:
    return game.get_type().short_name, game.get_parameters()
