"""Replays recorded moves with OpenSpiel's rules, to produce the frames that self-play would."""

import math
from typing import Any

import numpy as np

from muzero.config.environments import OpenSpielConfig
from muzero.data.accounting import Cause, Change, RecordError
from muzero.data.episode import Episode, make_episode
from muzero.envs.base import EnvSpec
from muzero.envs.open_spiel.batched import OpenSpielFrames, load_game
from muzero.envs.open_spiel.games.chess_moves import is_chess
from muzero.envs.open_spiel.games.go_scoring import stones_of
from muzero.envs.open_spiel.returns import returns_of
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
        self.is_chess = is_chess(self.game)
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
        self._num_ignored = 0  # Go moves since the run's rules ended the game
        self.changes: set[Change] = set()
        """How the episode differs from the record so far."""

    @property
    def first_player(self) -> int:
        """The player who made the first move."""
        return self._players[0] if self._players else 0

    @property
    def next_colour(self) -> int:
        """The player to move in the record, which in Go may continue after the end of the game."""
        if self._game.name == "go" and self.state.is_terminal():
            return int(self.state.full_history()[-1].player + 1 + self._num_ignored) % 2
        return int(self.state.current_player())

    def play(self, action: int) -> None:
        """Applies a player's action or a chance outcome."""
        state = self.state
        if state.is_terminal():
            raise ValueError("the game is already over")
        if action not in state.legal_actions():
            raise ValueError(f"the move is illegal{self._why_illegal(action)}")
        if not state.is_chance_node():
            player = state.current_player()
            self._frames.append(self._game.frames.frame(state))
            self._legal.append(self._game.frames.legal([state])[0])
            self._actions.append(action)
            self._players.append(player)
            self._rewards.append(0.0)
            self._return_before = returns_of(state)[player]
        state.apply_action(action)
        # As in self-play, a move's reward includes the chance events that follow it.
        if self._players and not state.is_chance_node():
            self._rewards[-1] = returns_of(state)[self._players[-1]] - self._return_before

    def play_point(self, action: int, colour: int | None = None) -> None:
        """Plays a move of Go, Othello or Hex, after any pass that the record leaves out."""
        game, state = self._game, self.state
        assert game.notation is not None
        special = game.notation.num_points
        if game.name == "go":
            if colour not in (None, self.next_colour):
                self._play_go(special)
                if action != special:
                    self.changes.add(Change.PASS_INSERTED)
            self._play_go(action)
            return
        if game.name == "hex":
            if action == special and not game.parameters["swap"]:
                reason = "the run's game has no swap rule; set env.parameters.swap=true"
                raise RecordError(Cause.SETTING, reason)
        elif state.is_terminal():
            if action == special:  # some programs write passes after the last move
                return
        elif action != special and state.legal_actions() == [special]:
            self.play(special)
        if not state.is_terminal() and colour not in (None, state.current_player()):
            raise ValueError(f"it is {('Black', 'White')[state.current_player()]}'s turn")
        self.play(action)

    def _play_go(self, action: int) -> None:
        """Plays a move, even if OpenSpiel has ended a game that its players continued."""
        skip = self._game.game.num_distinct_actions() - 1
        if not self.state.is_terminal():
            self.play(action)
        elif action != skip and self._actions[-2:] == [skip, skip]:
            # Players resume when they disagree about dead stones.
            self._take_back(2)
            self.changes.add(Change.RESUMED)
            if self._num_ignored % 2:
                self.play(skip)
            self._num_ignored = 0
            self._play_go(action)
        else:
            self._num_ignored += 1
            if action != skip:
                self.changes.add(Change.ENDED_EARLY)

    def _why_illegal(self, action: int) -> str:
        """Returns a clause that names the rule of Go, because records may follow other rules."""
        if self._game.name != "go":
            return ""
        stones, size = stones_of(self.state), self._game.parameters["board_size"]
        if not 0 <= action < size * size:
            return ""
        if any(action in points for points in stones):
            return ", because the point is occupied"

        # In a ko, the point is the only liberty of the single stone that was just played.
        last = divmod(self.state.history()[-1], size)
        near = {x for x in range(size * size) if math.dist(divmod(x, size), last) == 1}
        if last[0] < size and near - stones[self.state.current_player()] == {action}:
            return ", because it retakes a ko"
        return ", because it is a suicide, which the run's rules forbid although some allow it"

    def _take_back(self, count: int) -> None:
        """Removes the last moves of a game without chance or intermediate rewards."""
        history, self.state = self.state.history(), self._game.game.new_initial_state()
        for action in history[:-count]:
            self.state.apply_action(action)
        for column in (self._frames, self._legal, self._actions, self._players, self._rewards):
            del column[-count:]

    def episode(self, where: str, outcome: int | None = None) -> Episode:
        """Returns the episode. An unfinished game without an `outcome` is truncated.

        Args:
            where: The record's file and position.
            outcome: The recorded result for player 0: 1, 0 or -1. It ends an unfinished game with
                the last move. In Go it also replaces OpenSpiel's score, which counts dead stones
                as alive.
        """
        game, state, changes = self._game, self.state, set(self.changes)
        frames, legal, players = list(self._frames), list(self._legal), list(self._players)
        actions, rewards = list(self._actions), list(self._rewards)
        if not actions:
            raise ValueError("the game has no moves")
        if outcome is not None and (game.name == "go" or not state.is_terminal()):
            sign = 1 if players[-1] == 0 else -1
            rewards[-1] = sign * outcome * game.game.max_utility() - self._return_before
        elif state.is_chance_node() or Change.ENDED_EARLY in changes:
            del actions[-1], rewards[-1]  # the last move's result is unknown, so end before it
            if not actions:
                raise ValueError("the game ends before the result of its first move is known")
            if state.is_chance_node():
                changes.add(Change.BEFORE_CHANCE)
        elif not state.is_terminal():
            frames.append(game.frames.frame(state))
            players.append(state.current_player())
            legal.append(game.frames.legal([state])[0])
        elif game.name == "go":
            changes.add(Change.SCORED_BY_AREA)
        elif (
            outcome not in (None, np.sign(returns_of(state)[0]))
            and Change.DRAWN_EARLY not in changes
        ):
            changes.add(Change.RESULT_OVERRULED)
        return make_episode(
            game.spec,
            game.discount,
            where=where,
            changes=changes,
            frame=np.stack(frames),
            to_play=np.array(players),
            legal=np.stack(legal),
            action=game.frames.numbering.actions(actions, players[: len(actions)]),
            reward=np.array(rewards),
        )
