"""Replays recorded moves with OpenSpiel's rules, to produce the frames that self-play would."""

from typing import Any

import numpy as np

from muzero.config.environments import OpenSpielConfig
from muzero.data.episode import Episode, make_episode
from muzero.envs.base import EnvSpec
from muzero.envs.open_spiel import OpenSpielFrames, load_game
from muzero.evaluation.gtp.notation import Notation

COORDINATE_GAMES = ("go", "othello", "hex")
"""Games whose moves are points such as `d3`. Black is player 0."""


class BoardGame:
    """The run's game, shared by all records."""

    def __init__(self, config: OpenSpielConfig, spec: EnvSpec, discount: float) -> None:
        self.game, self.spec, self.discount = load_game(config), spec, discount
        self.frames = OpenSpielFrames(self.game, config)
        self.name: str = self.game.get_type().short_name
        self.parameters: dict[str, Any] = self.game.get_parameters()
        self.notation = Notation(self.game) if self.name in COORDINATE_GAMES else None


class Playthrough:
    """One game in progress. Methods raise ValueError for moves that the rules do not allow.

    Args:
        state: The position to start from; None for the game's initial state.
    """

    def __init__(self, game: BoardGame, state: Any = None) -> None:
        self._game = game
        self.state = game.game.new_initial_state() if state is None else state
        self._frames: list[np.ndarray] = []
        self._legal: list[np.ndarray] = []
        self._actions: list[int] = []
        self._players: list[int] = []
        self._rewards: list[float] = []
        self._return_before = 0.0  # of the player who moved last

    @property
    def first_player(self) -> int:
        """The player who made the first move."""
        return self._players[0] if self._players else 0

    def play(self, action: int) -> None:
        """Applies a player's action or a chance outcome."""
        state = self.state
        if state.is_terminal():
            raise ValueError("the game is already over")
        if action not in state.legal_actions():
            raise ValueError("the move is illegal")
        if not state.is_chance_node():
            player = state.current_player()
            self._frames.append(self._game.frames.frame(state))
            self._legal.append(self._game.frames.legal([state])[0])
            self._actions.append(action)
            self._players.append(player)
            self._rewards.append(0.0)
            self._return_before = state.returns()[player]
        state.apply_action(action)
        # As in self-play, a move's reward includes the chance events that follow it.
        if self._players and not state.is_chance_node():
            self._rewards[-1] = state.returns()[self._players[-1]] - self._return_before

    def play_point(self, action: int, colour: int | None = None) -> None:
        """Plays a move of Go, Othello or Hex, after any pass that the record leaves out."""
        game, state = self._game, self.state
        assert game.notation is not None
        special = game.notation.num_points
        if game.name == "hex":
            if action == special and not game.parameters["swap"]:
                raise ValueError("the run's game has no swap rule; set env.parameters.swap=true")
        elif state.is_terminal():
            if action == special:  # some programs write passes after the last move
                return
        elif game.name == "othello":
            if action != special and state.legal_actions() == [special]:
                self.play(special)
        elif colour not in (None, state.current_player()):
            self.play(special)
            if state.is_terminal():
                return
        if not state.is_terminal() and colour not in (None, state.current_player()):
            raise ValueError(f"it is {('Black', 'White')[state.current_player()]}'s turn")
        self.play(action)

    def episode(self, outcome: int | None = None) -> Episode:
        """Returns the episode. An unfinished game without an `outcome` is truncated.

        Args:
            outcome: The recorded result for player 0: 1, 0 or -1. It ends an unfinished game with
                the last move. In Go it also replaces OpenSpiel's score, which counts dead stones
                as alive.
        """
        game, state = self._game, self.state
        frames, legal, players = list(self._frames), list(self._legal), list(self._players)
        actions, rewards = list(self._actions), list(self._rewards)
        if not actions:
            raise ValueError("the game has no moves")
        if outcome is not None and (game.name == "go" or not state.is_terminal()):
            sign = 1 if players[-1] == 0 else -1
            rewards[-1] = sign * outcome * game.game.max_utility() - self._return_before
        elif state.is_chance_node():  # the last move's result is unknown, so end before it
            del actions[-1], rewards[-1]
            if not actions:
                raise ValueError("the game ends before the chance event after its first move")
        elif not state.is_terminal():
            frames.append(game.frames.frame(state))
            players.append(state.current_player())
            legal.append(game.frames.legal([state])[0])
        return make_episode(
            game.spec,
            game.discount,
            frame=np.stack(frames),
            to_play=np.array(players),
            legal=np.stack(legal),
            action=game.frames.numbering.actions(actions, players[: len(actions)]),
            reward=np.array(rewards),
        )
