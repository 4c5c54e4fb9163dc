"""Players of OpenSpiel games, asked for many games at once.

A player keeps nothing between two moves: what it draws hangs on the game's seed and the number of the move alone. So a game is
the same whether it is played by itself or among others, and whatever was played before.
"""

import functools
from collections import deque
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
import pyspiel
from open_spiel.python.algorithms.minimax import alpha_beta_search

from mcts.base import BoolArray
from muzero.config.environments import OpenSpielConfig
from muzero.envs.actions import ActionArray
from muzero.envs.open_spiel_frames import OpenSpielFrames
from muzero.envs.open_spiel_game import load_game
from muzero.evaluation.agent import BatchedAgent, Positions
from muzero.evaluation.exact import TOLERANCE, ExactValues, check_kind

# Streams of one game must differ; 0 is not used, since a seed sequence ignores trailing zeros.
_PLAYER_STREAM, _EVALUATOR_STREAM = 1, 2
_MAX_TREE_MEGABYTES = 1_000
_UCT_C = 2.0


class _DrawingPlayer:
    """Any of the moves that it takes for good ones, all alike."""

    num_frames = 1

    def select(self, states: Sequence[pyspiel.State], seeds: Sequence[int]) -> list[int]:
        """See `Player`."""
        chosen = []
        for state, seed in zip(states, seeds, strict=True):
            actions = self._good_moves(state, seed)
            rng = np.random.default_rng([seed, state.move_number(), _PLAYER_STREAM])
            chosen.append(actions[int(rng.integers(len(actions)))])
        return chosen

    def _good_moves(self, state: pyspiel.State, seed: int) -> list[int]:
        raise NotImplementedError


class RandomPlayer(_DrawingPlayer):
    """Any legal move, all alike."""

    def _good_moves(self, state: pyspiel.State, seed: int) -> list[int]:
        actions: list[int] = state.legal_actions()
        return actions


class PerfectPlayer(_DrawingPlayer):
    """Any of the best moves, all alike."""

    def __init__(self, solution: ExactValues) -> None:
        self.solution = solution

    def _good_moves(self, state: pyspiel.State, seed: int) -> list[int]:
        return self.solution.optimal_actions(state)


class RolloutPlayer(_DrawingPlayer):
    """OpenSpiel's UCT with random rollouts and proven wins and losses backed up; a new tree for every move."""

    def __init__(self, num_simulations: int) -> None:
        if num_simulations < 1:
            raise ValueError(f"rollout:{num_simulations} must have at least 1 simulation")
        self.num_simulations = num_simulations

    def _good_moves(self, state: pyspiel.State, seed: int) -> list[int]:
        evaluator = pyspiel.RandomRolloutEvaluator(1, _move_seed(seed, state, _EVALUATOR_STREAM))
        bot = pyspiel.MCTSBot(
            state.get_game(),
            evaluator,
            _UCT_C,
            self.num_simulations,
            _MAX_TREE_MEGABYTES,
            True,  # solve
            _move_seed(seed, state, _PLAYER_STREAM),
            False,  # verbose
        )
        return [int(bot.step(state))]


class AlphaBetaPlayer(_DrawingPlayer):
    """OpenSpiel's alpha-beta search, which sees `depth` moves ahead and knows nothing of what lies beyond.

    Of moves that come to the same it takes one that wins sooner or loses later, else any of them, all alike.
    """

    def __init__(self, game: pyspiel.Game, depth: int) -> None:
        """Raises ValueError if the game has chance, hidden information, or not two players with opposite interests."""
        if depth < 1:
            raise ValueError(f"alphabeta:{depth} must see at least 1 move ahead")
        check_kind(game, "alphabeta")
        self.game, self.depth = game, depth

    def _good_moves(self, state: pyspiel.State, seed: int) -> list[int]:
        """Actions of the highest value at full depth, of these the highest one move shallower, and so on."""
        player, actions = state.current_player(), state.legal_actions()
        for ahead in range(self.depth, 0, -1):
            if len(actions) == 1:
                break
            values = [
                alpha_beta_search(
                    self.game,
                    state.child(action),
                    value_function=lambda reached: reached.player_return(player),
                    maximum_depth=ahead - 1,
                    maximizing_player_id=player,
                )[0]
                for action in actions
            ]
            best = max(values) - TOLERANCE
            actions = [action for action, v in zip(actions, values, strict=True) if v >= best]
        return actions


class AgentPlayer:
    """An agent as a player: turns states into stacked observations and asks for all of them at once."""

    def __init__(self, agent: BatchedAgent, frames: OpenSpielFrames) -> None:
        self.agent = agent
        self.num_frames = frames.spec.num_stacked_frames
        self._frames = frames

    def select(self, states: Sequence[pyspiel.State], seeds: Sequence[int]) -> list[int]:
        """See `Player`; the seeds are not used, an agent draws nothing."""
        if not states:
            return []
        return self.agent.act(self.observations(states), self.legal(states), states).tolist()

    def legal(self, states: Sequence[pyspiel.State]) -> BoolArray:
        """`[B, A]` legal actions."""
        return self._frames.legal(states)

    def observations(self, states: Sequence[pyspiel.State]) -> npt.NDArray[Any]:
        """Stacked observations `[B, *O]`, oldest frame first; the first frame of a game stands in for those before it."""
        if self.num_frames == 1:
            return self._frames.frames(states)
        past = [
            position for state in states for position in recent_positions(state, self.num_frames)
        ]
        frames = self._frames.frames(past)
        return frames.reshape(len(states), self.num_frames * frames.shape[1], *frames.shape[2:])


class StatesTranslator:
    """Lets an agent be asked about OpenSpiel's states themselves."""

    first_action, unit = 0, 1.0

    def __init__(self, agent: BatchedAgent, config: OpenSpielConfig) -> None:
        self._agent, self._config = agent, config

    @functools.cached_property
    def _game(self) -> pyspiel.Game:
        return load_game(self._config)

    @functools.cached_property
    def _player(self) -> AgentPlayer:
        # Only when it is needed: some things about a game are found out by playing it.
        return AgentPlayer(self._agent, OpenSpielFrames(self._game, self._config))

    def positions(self, given: Any, to_play: Any = None) -> Positions:
        """Of states, or of observations `[B, *O]`; either tell who is to move.

        Raises:
            ValueError: A state is another game's, or no player is to move there.
        """
        if isinstance(given, np.ndarray) or not all(
            isinstance(state, pyspiel.State) for state in given
        ):
            return Positions(np.asarray(given))
        self._check(given)
        return Positions(self._player.observations(given), self._player.legal(given), given)

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """See `Translator`; all that counts is the state, which `info` has if the observation is none."""
        state = observation if isinstance(observation, pyspiel.State) else info.get("state")
        if not isinstance(state, pyspiel.State):
            raise ValueError(
                f"{self._config.name}: give the info that reset and step of muzero.make_env's games return beside the observation, "
                "with its state, or a pyspiel.State in place of the observation"
            )
        return self.positions([state])

    def _check(self, states: Sequence[pyspiel.State]) -> None:
        games = {str(game): game for game in (state.get_game() for state in states)}
        for game in games.values():
            if _rules(game) != _rules(self._game):
                raise ValueError(f"the position is one of {game}, and the agent plays {self._game}")
        if any(state.is_terminal() for state in states):
            raise ValueError("there is no move to choose: the game is over")
        if any(state.is_chance_node() for state in states):
            raise ValueError("it is chance's move; play it first, as muzero.make_env's games do")

    def named(self, actions: ActionArray) -> ActionArray:
        """They are OpenSpiel's numbers."""
        return actions


def _rules(game: pyspiel.Game) -> tuple[str, dict[str, Any]]:
    return game.get_type().short_name, game.get_parameters()


def recent_positions(state: pyspiel.State, count: int) -> list[pyspiel.State]:
    """The newest `count` positions of a game at which somebody had to move, oldest first, by replaying it.

    A game with fewer positions repeats its first.
    """
    past = state.get_game().new_initial_state()
    kept: deque[pyspiel.State] = deque(maxlen=count)
    for action in state.history():
        if not past.is_chance_node():
            kept.append(past.clone())
        past.apply_action(action)
    kept.append(state)
    return [kept[0]] * (count - len(kept)) + list(kept)


def _move_seed(seed: int, state: pyspiel.State, stream: int) -> int:
    """A 31-bit seed for OpenSpiel's own generators."""
    return int(
        np.random.SeedSequence([seed, state.move_number(), stream]).generate_state(1)[0] >> 1
    )
