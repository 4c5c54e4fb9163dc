"""Players, which choose moves for many games at once.

Players keep no state between moves, and their randomness depends only on the game's seed and the
move number. A game is therefore the same whether it is played alone or in a batch, and regardless
of earlier games.
"""

import functools
import math
import reprlib
from collections import deque
from collections.abc import Mapping, Sequence
from copy import deepcopy
from typing import Any

import numpy as np
import numpy.typing as npt
import pyspiel

from mcts.base import BoolArray, IntArray
from muzero.config.environments import OpenSpielConfig
from muzero.envs.actions import ActionArray
from muzero.envs.game import Game, GameFrames, GameState, is_gym_game, is_gym_position
from muzero.envs.global_generators import seeded_globals
from muzero.envs.interface import saved_interface, takes_single_frames
from muzero.envs.named_objects import load_named
from muzero.envs.open_spiel.frames import OpenSpielFrames
from muzero.envs.open_spiel.games.chess_moves import is_chess
from muzero.envs.open_spiel.games.features import Checkers, numbering_of
from muzero.envs.open_spiel.loading import load_game
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.stacking import as_stacks
from muzero.evaluation.agent import BatchedAgent
from muzero.evaluation.exact import TOLERANCE, ExactValues, check_kind
from muzero.evaluation.play_search import Line
from muzero.evaluation.translator import Positions, action_key
from muzero.host.engine_command import PYTHON

# The random streams of one game must differ. 0 is unused: SeedSequence ignores trailing zeros.
_PLAYER_STREAM, _EVALUATOR_STREAM = 1, 2
_MAX_TREE_MEGABYTES = 1_000
_UCT_C = 2.0


class _SamplingPlayer:
    """Base class for players that choose uniformly among the moves they consider good."""

    num_frames = 1

    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        """Returns one action for each state, using that game's seed."""
        chosen = []
        for state, seed in zip(states, seeds, strict=True):
            actions = self._good_moves(state, seed)
            rng = np.random.default_rng([seed, state.move_number(), _PLAYER_STREAM])
            chosen.append(actions[int(rng.integers(len(actions)))])
        return chosen

    def _good_moves(self, state: GameState, seed: int) -> list[int]:
        raise NotImplementedError


class RandomPlayer(_SamplingPlayer):
    """Plays a uniformly random legal move."""

    def _good_moves(self, state: GameState, seed: int) -> list[int]:
        actions: list[int] = state.legal_actions()
        return actions


class PerfectPlayer(_SamplingPlayer):
    """Plays a uniformly random optimal move."""

    def __init__(self, solution: ExactValues) -> None:
        self.solution = solution

    def _good_moves(self, state: GameState, seed: int) -> list[int]:
        return self.solution.optimal_actions(state)


class RolloutPlayer(_SamplingPlayer):
    """UCT with random rollouts and MCTS-Solver, with a new tree for every move."""

    def __init__(self, num_simulations: int) -> None:
        if num_simulations < 1:
            raise ValueError(f"rollout:{num_simulations} must have at least 1 simulation")
        self.num_simulations = num_simulations

    def _good_moves(self, state: GameState, seed: int) -> list[int]:
        if is_gym_position(state):
            from muzero.evaluation.rollouts import uct_move  # other games need no Gymnasium

            own_seed = _move_seed(seed, state, _PLAYER_STREAM)
            game = state.get_game()
            count = self.num_simulations
            return [uct_move(game, state.node, num_simulations=count, c=_UCT_C, seed=own_seed)]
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


class AlphaBetaPlayer(_SamplingPlayer):
    """Alpha-beta search to `depth` moves, without an evaluation heuristic.

    Among equally good moves it prefers faster wins and slower losses, then chooses uniformly.
    """

    def __init__(self, game: Game, depth: int) -> None:
        """Raises ValueError unless the game suits alpha-beta search.

        It must be two-player, zero-sum and deterministic, with perfect information.
        """
        if depth < 1:
            raise ValueError(f"alphabeta:{depth} must see at least 1 move ahead")
        if is_gym_game(game):
            game.require_copies(f"alphabeta:{depth}")
            if game.information.has_chance:
                raise ValueError(
                    f"alphabeta needs a game with no chance, so {game} is not supported; use "
                    "rollout:<simulations>"
                )
        else:
            check_kind(game, "alphabeta")
        self.game, self.depth = game, depth

    def _good_moves(self, state: GameState, seed: int) -> list[int]:
        """Returns the best actions at full depth, breaking ties at each shallower depth."""
        player, actions = state.current_player(), state.legal_actions()
        for ahead in range(self.depth, 0, -1):
            if len(actions) == 1:
                break
            values = [_alpha_beta(state.child(each), ahead - 1, player) for each in actions]
            best = max(values) - TOLERANCE
            actions = [action for action, v in zip(actions, values, strict=True) if v >= best]
        return actions


def _alpha_beta(
    state: GameState, depth: int, player: int, alpha: float = -math.inf, beta: float = math.inf
) -> float:
    """Returns the minimax return of `player` after `depth` more moves, clipped to the window."""
    if depth == 0 or state.is_terminal():
        return returns_of(state)[player]
    maximizes = state.current_player() == player
    for action in state.legal_actions():
        value = _alpha_beta(state.child(action), depth - 1, player, alpha, beta)
        if maximizes:
            alpha = max(alpha, value)
        else:
            beta = min(beta, value)
        if alpha >= beta:
            break
    return alpha if maximizes else beta


class FunctionPlayer:
    """Plays the action that the user's function returns.

    The function takes `(observation, info)` of a Gymnasium game, or the state of an OpenSpiel game.
    The global generators are seeded for each call.
    """

    num_frames = 1

    def __init__(self, name: str) -> None:
        """Raises ValueError unless `name` is `python:<module>:<function>`."""
        self._name = name
        self._function = load_named(name.removeprefix(PYTHON), "evaluation.opponents")
        if not callable(self._function):
            raise ValueError(f"evaluation.opponents: {name} must name a function")

    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        """Returns one action for each state. Raises ValueError if one is illegal."""
        return [self._select(state, seed) for state, seed in zip(states, seeds, strict=True)]

    def _select(self, state: GameState, seed: int) -> int:
        legal = state.legal_actions()
        allowed: list[Any] = legal
        arguments: tuple[Any, ...] = (state.clone(),)
        if is_gym_position(state):
            allowed = list(map(state.get_game().scratch.actions.to_env, legal))
            arguments = deepcopy(state.node.observation), dict(state.node.info)
        with seeded_globals(_move_seed(seed, state, _PLAYER_STREAM)):
            action = self._function(*arguments)
        keys = list(map(action_key, allowed))
        key = action_key(np.array(action) if isinstance(allowed[0], np.ndarray) else action)
        if key not in keys:
            raise ValueError(
                f"the opponent {self._name} returned {action!r}, but the legal actions are "
                f"{reprlib.repr(keys)}, at:\n{state}"
            )
        return legal[keys.index(key)]


class AgentPlayer:
    """Adapts an agent to `Player`: converts states to observations and acts on the batch."""

    def __init__(self, agent: BatchedAgent, frames: GameFrames) -> None:
        self.agent = agent
        self.num_frames = frames.spec.num_stacked_frames
        self.numbering = frames.numbering
        self._frames = frames

    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        """Returns the agent's action for each state. The seeds are not used."""
        if not states:
            return []
        actions = self.agent.act(self.observations(states), self.legal(states), states)
        chosen: list[int] = self.numbering.actions(actions, self.to_play(states)).tolist()
        return chosen

    def to_play(self, states: Sequence[GameState]) -> IntArray:
        """Returns the `[B]` players to move."""
        return self._frames.to_play(states)

    def legal(self, states: Sequence[GameState]) -> BoolArray:
        """Returns the `[B, A]` legal action masks, in the network's numbering."""
        return self._frames.legal(states)

    def line(self, state: Any) -> Line:
        """Returns the name by which a `PlaySearch` finds a position in its last tree."""
        if is_gym_position(state):
            return tuple(state.history())
        game = state.get_game()
        start = str(game), state.start_fen() if is_chess(game) else None
        moves = np.array([(x.action, x.player) for x in state.full_history()], np.int32)
        return start, *self.numbering.actions(*moves.reshape(-1, 2).T).tolist()

    def observations(self, states: Sequence[GameState]) -> npt.NDArray[Any]:
        """Returns stacked observations `[B, *O]`, oldest first, padded with the first frame."""
        if self.num_frames == 1:
            return self._frames.frames(states)
        past = [
            position for state in states for position in recent_positions(state, self.num_frames)
        ]
        frames = self._frames.frames(past)
        return frames.reshape(len(states), self.num_frames * frames.shape[1], *frames.shape[2:])


class StatesTranslator:
    """Adapter that lets an agent accept OpenSpiel states directly."""

    first_action, unit = 0, 1.0

    def __init__(self, agent: BatchedAgent, config: OpenSpielConfig) -> None:
        self._agent, self._config = agent, config
        self._numbering = numbering_of(config)

    @functools.cached_property
    def _game(self) -> pyspiel.Game:
        return load_game(self._config)

    @functools.cached_property
    def _player(self) -> AgentPlayer:
        # Created lazily, because some properties of a game are measured by playing it.
        return AgentPlayer(self._agent, OpenSpielFrames(self._game, self._config))

    def positions(self, given: Any, to_play: Any = None) -> Positions:
        """Converts states, or passes observations `[B, *O]` on. `to_play` is not needed.

        Raises:
            ValueError: A state belongs to another game or has no player to move.
        """
        if isinstance(given, np.ndarray) or not all(
            isinstance(state, pyspiel.State) for state in given
        ):
            return self._observed(np.asarray(given))
        self._check(given)
        player = self._player
        return Positions(
            player.observations(given),
            player.legal(given),
            given,
            self._numbering,
            player.to_play(given),
        )

    def _observed(self, observation: npt.NDArray[Any]) -> Positions:
        """Removes the player that `GameEnv` appends to each frame if actions are renumbered."""
        num_frames, (size,) = self._config.num_stacked_frames, Checkers.shape
        if takes_single_frames(self._config):
            shape = saved_interface(self._config)["spec"]["observation_shape"]
            observation = as_stacks(observation, shape, num_frames)
        if self._numbering.mirror is None or observation.shape[1:] != (num_frames * (size + 1),):
            return Positions(observation)
        frames = observation.reshape(-1, num_frames, size + 1)[..., :size]
        return Positions(
            frames.reshape(-1, num_frames * size),
            numbering=self._numbering,
            to_play=observation[:, -1].astype(np.int32),
        )

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """Converts one position, given as a state in `observation` or in `info["state"]`."""
        state = observation if isinstance(observation, pyspiel.State) else info.get("state")
        if not isinstance(state, pyspiel.State):
            raise ValueError(
                f"{self._config.name}: give the info that reset and step of muzero.make_env's "
                "games return with the observation, with its state, or a pyspiel.State in place "
                "of the observation"
            )
        return self.positions([state])._replace(line=self._player.line(state))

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
        """Returns `actions` unchanged; `Positions.numbering` covers OpenSpiel's numbers."""
        return actions


def _rules(game: pyspiel.Game) -> tuple[str, dict[str, Any]]:
    return game.get_type().short_name, game.get_parameters()


def recent_positions(state: pyspiel.State, count: int) -> list[pyspiel.State]:
    """Replays a game and returns its last `count` decision states, oldest first.

    If there are fewer, the first one is repeated.
    """
    if is_gym_position(state):
        return state.recent(count)
    game = state.get_game()
    past = game.new_initial_state(state.start_fen()) if is_chess(game) else game.new_initial_state()
    kept: deque[pyspiel.State] = deque(maxlen=count)
    for action in state.history():
        if not past.is_chance_node():
            kept.append(past.clone())
        past.apply_action(action)
    kept.append(state)
    return [kept[0]] * (count - len(kept)) + list(kept)


def _move_seed(seed: int, state: GameState, stream: int) -> int:
    """Returns a 31-bit seed for OpenSpiel's random generators."""
    return int(
        np.random.SeedSequence([seed, state.move_number(), stream]).generate_state(1)[0] >> 1
    )
