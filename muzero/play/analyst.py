"""Runs a trained agent for analysis: searches positions and unrolls the learned model.

`n` is the number of positions or moves, and `A` the number of actions.
"""

import math
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from typing import Any, Concatenate, NamedTuple, Protocol

import numpy as np
import numpy.typing as npt
from torch import Tensor

from mcts.base import ROOT_INDEX, BoolArray, Selection
from muzero.checkpoint import CheckpointError, CheckpointManager
from muzero.config.environments import OpenSpielConfig
from muzero.envs.numbering import UNCHANGED
from muzero.envs.registry import why_no_matches
from muzero.envs.rendering import Image
from muzero.envs.seats import masked_softmax
from muzero.envs.states import State
from muzero.evaluation.acting import Actor, Memory, Single
from muzero.evaluation.imagined_line import draw_line, imagining_model, with_prediction
from muzero.evaluation.noise import ChoiceNoise
from muzero.evaluation.play_search import MAX_SIMULATIONS
from muzero.evaluation.players import AgentPlayer
from muzero.evaluation.saved_tree import SavedTree
from muzero.inference.rules import SearchModel, plant_roots
from muzero.planning.planner import Planner
from muzero.play.analysis import Analysis
from muzero.play.errors import RequestError
from muzero.play.position import MadeMove
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.plans import PLANNING_ROWS, agent_planner, agent_plans
from muzero.runtime.players import acting_weights, agent_player, giving_up_copies, open_checkpoint

MAX_UNROLL = 16
"""Maximum number of moves that `Analyst.unroll` follows."""


class AgentInput(NamedTuple):
    """The agent's input for one position."""

    observation: npt.NDArray[Any]
    """`[1, *O]` stacked observation."""
    legal: BoolArray
    """`[1, A]` mask of legal actions."""
    states: Sequence[State] | None = None
    """`[1]` simulator state, for a search with the rules."""
    memory: Memory | None = None
    """That of its episode, which `Analysis.decision` can advance."""


class Checkpoints(Protocol):
    """Source of network weights, indexed by learner step."""

    def steps(self) -> list[int]:
        """Return the available learner steps, oldest first."""
        ...

    def load(self, step: int) -> tuple[Mapping[str, Tensor], int]:
        """Return the weights and their version, or raise ValueError if they are unavailable."""
        ...


class RunCheckpoints:
    """Read-only access to the checkpoints in a run directory.

    Args:
        builder: If given, the weights of a run that has grown are fitted to its network.
    """

    def __init__(self, run_dir: Path, builder: Builder | None = None) -> None:
        self._run_dir = run_dir
        self._builder = builder
        self._manager = CheckpointManager(run_dir / "checkpoints", owner=False)

    def steps(self) -> list[int]:
        """Return the learner steps of the run's checkpoints, oldest first."""
        return self._manager.steps()

    def load(self, step: int) -> tuple[Mapping[str, Tensor], int]:
        """Return the acting weights of a checkpoint and their version."""
        return acting_weights(open_checkpoint(self._run_dir, step), self._builder)


@dataclass(frozen=True, slots=True)
class Prediction:
    """The model's predictions for one step of an unroll."""

    reward: float
    """Reward of the move, from the perspective of the player who moved."""
    discount: float
    """Signed discount of the move."""
    value: float
    """Network value of the resulting state, from the perspective of the player to move."""


def is_playable(builder: Builder) -> bool:
    """Returns whether a person can play the run's environment, and not only watch it."""
    env = builder.config.env
    return isinstance(env, OpenSpielConfig) or why_no_matches(env, builder.spec) is None


def _with_fallback[**P, T](
    method: Callable[Concatenate["Analyst", P], T],
) -> Callable[Concatenate["Analyst", P], T]:
    """Repeats a request with the learned model if a copy of the game fails in it."""

    @wraps(method)
    def request(analyst: "Analyst", /, *arguments: P.args, **options: P.kwargs) -> T:
        with giving_up_copies(analyst.builder.config):
            return method(analyst, *arguments, **options)
        with analyst._exclusive():  # type: ignore[unreachable]  # it is reached if a copy fails
            analyst._reset_models()
        return method(analyst, *arguments, **options)

    return request


class Analyst:
    """Serves search requests one at a time, each with its own checkpoint and simulation count.

    Args:
        builder: Builds the run's models and searches.
        checkpoints: Source of the weights.
        time_limit: Seconds per request. A search that reaches it returns the results so far.
        clock: Monotonic clock, in seconds.
    """

    def __init__(
        self,
        builder: Builder,
        checkpoints: Checkpoints,
        *,
        time_limit: float = 30.0,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        if not time_limit > 0:
            raise ValueError(f"time_limit={time_limit:g}: must be more than 0 seconds")
        self.builder, self.checkpoints, self.time_limit = builder, checkpoints, time_limit
        self._clock = clock
        self._lock = threading.Lock()
        self._player: AgentPlayer | None = None
        self._noise_scale = 0.0
        # Undoes the reward scaling, so that values have the same unit as the displayed scores.
        self._unit = 1.0 / (getattr(builder.config.env, "reward_scale", None) or 1.0)
        if is_playable(builder):
            self._player = agent_player(builder, builder.agent(1, 0))
        if not isinstance(builder.config.env, OpenSpielConfig):
            # Watched episodes use the same noise as evaluation.
            self._noise_scale = builder.config.evaluation.noise_for(builder.spec.num_players)
        self._noise = ChoiceNoise(self._noise_scale)
        self._planner: Planner | None = None
        if agent_plans(builder.config):
            planned = builder.network_model(PLANNING_ROWS, 2)
            self._planner = agent_planner(builder.config, builder.spec, planned)
        self._weights: Mapping[str, Tensor] = {}
        self._reset_models()

    def _reset_models(self) -> None:
        # With chance codes, each move takes two nodes.
        self._unroller: SearchModel = self.builder.model(1, 2 * MAX_UNROLL)
        self._actor: Actor | None = None
        self._playing: Actor | None = None
        self._model: SearchModel | None = None
        self._step: int | None = None
        self._num_simulations = 0
        self._model_simulations = 0

    @property
    def discount(self) -> float:
        """Discount per move, gamma."""
        return self.builder.config.targets.gamma

    @property
    def is_anytime(self) -> bool:
        """Whether a timed search can stop at any time, and needs no number of simulations."""
        return self.builder.is_anytime

    def simulations_for(self, num_simulations: int, seconds: float | None) -> int:
        """Return the simulations to allow, if a move has this time instead of their number."""
        return MAX_SIMULATIONS if seconds is not None and self.is_anytime else num_simulations

    def check_simulations(self, num_simulations: int) -> None:
        """Raise RequestError if the number of simulations is out of range."""
        if not 1 <= num_simulations <= MAX_SIMULATIONS:
            raise RequestError(
                "bad_value",
                f"simulations={num_simulations}: must be between 1 and {MAX_SIMULATIONS}",
            )

    def check_step(self, step: int) -> None:
        """Raise RequestError unless the checkpoint of this learner step can be loaded."""
        steps = self.checkpoints.steps()
        if step not in steps:
            raise RequestError(
                "bad_value", f"step={step}: no such checkpoint; available steps: {steps}"
            )
        with self._exclusive():
            self._load(step)

    def reseed(self, seed: int) -> None:
        """Reseed the noise for a new episode, so that the same seed gives the same play."""
        self._noise.reseed(seed)

    @_with_fallback
    def warm_up(self, seen: State | AgentInput, step: int, num_simulations: int) -> None:
        """Compile or load all that `analyse` needs, with and without a time, and allocate it.

        After an installation that takes up to a minute, so call it before any clock runs.

        Args:
            seen: Any position in which a player is to move.
        """
        with self._exclusive():
            self.check_simulations(num_simulations)
            observation, legal, states, _ = self._input(seen)
            self._prepare(step, num_simulations).warm_up(observation, legal, states)
            if self.is_anytime:
                self._playing_actor(step).warm_up(observation, legal, states)

    @_with_fallback
    def analyse(
        self,
        seen: State | AgentInput,
        step: int,
        num_simulations: int,
        is_cancelled: Callable[[], bool] = lambda: False,
        *,
        allowed: Sequence[int] | None = None,
        seconds: float = math.inf,
        is_due: Callable[[], bool] = lambda: False,
        is_timed: bool = False,
    ) -> Analysis:
        """Search a position in which a player is to move. Actions have the game's numbers.

        Args:
            seen: The state of a game, or the input from a watched episode.
            step: Learner step of the checkpoint to use.
            num_simulations: Number of simulations to run.
            is_cancelled: Polled after each simulation.
            allowed: Restricts the search to these legal actions at the root.
            seconds: Time limit of this search, if it is lower than `time_limit`.
            is_due: Ends the search like a time limit, once it returns True.
            is_timed: Whether the move has a time. If `is_anytime`, it then uses the search for
                play, or deepens every move.

        Raises:
            RequestError: `stale` if the search was cancelled, or `busy` if it timed out waiting for
                other requests.
        """
        deadline = self._clock() + min(self.time_limit, seconds)
        with self._exclusive():
            plays = is_timed and self.is_anytime
            self.check_simulations(num_simulations)
            actor = self._playing_actor(step) if plays else self._prepare(step, num_simulations)
            numbering, mover = UNCHANGED, 0
            line = None
            if not isinstance(seen, AgentInput):
                player = self._board_player()
                numbering, mover = player.numbering, int(player.to_play([seen])[0])
                line = player.line(seen) if plays else None
            seen = self._input(seen)
            if allowed is not None:
                mask = np.isin(np.arange(seen.legal.shape[1]), allowed)
                seen = seen._replace(legal=seen.legal & numbering.columns(mask, mover))
            decision = actor.decide(
                seen.observation,
                seen.legal,
                seen.states,
                None if seen.memory is None else [seen.memory],
                is_due=lambda: is_cancelled() or is_due() or self._clock() >= deadline,
                explains=True,
                single=Single(line, num_simulations) if plays else None,
            )
            if is_cancelled():
                raise RequestError("stale", "the position changed during the search")

            assert decision.searched is not None
            root, legal, output, searched, proof = decision.searched
            slots = actor.slots
            assert searched is not None and output is not None
            unit = self._unit
            tree = SavedTree.of(searched, unit=unit, rows=slots.rows_of(searched))
            # Copy the arrays, because the next search overwrites the originals.
            return Analysis(
                step=step,
                planned=num_simulations,
                made=int(output.visits[0].sum()),
                legal=legal[0].copy(),
                prior=masked_softmax(root.prior_logits, legal)[0],
                visits=output.visits[0],
                qvalues=output.qvalues[0] * unit,
                policy=output.policy[0],
                value=float(output.best_value[0]) * unit,
                network_value=float(tree.network_value[ROOT_INDEX]),
                best_action=int(output.best_action[0]),
                depth=float(output.depth[0]),
                tree=tree,
                actions=slots.first_row(np.arange(legal.shape[1])).copy(),
                decision=decision,
                proof=proof,
            ).renumbered(numbering, mover)

    def values(self, states: Sequence[State], step: int) -> list[float]:
        """Return the network values `[n]` of positions, each for its player to move."""
        if not states:
            return []
        with self._exclusive():
            self._load(step)
            values = self._unroller.values(self._board_player().observations(states))
            return [value * self._unit for value in values.tolist()]

    @_with_fallback
    def unroll(self, state: State, moves: Sequence[MadeMove], step: int) -> list[Prediction]:
        """Unroll the model open-loop from `state` along the first `MAX_UNROLL` of `moves`.

        A learned model never sees the resulting observations, and follows the most likely chance
        code if it has any. With `search.dynamics=rules`, the moves are actually played.
        """
        with self._exclusive():
            self._load(step)
            model, predictions = self._unroller, []
            player = self._board_player()
            plant_roots(model, player.observations([state]), [state], player.legal([state]))
            node = ROOT_INDEX
            for move in moves[:MAX_UNROLL]:
                action = int(self._board_player().numbering.actions(move.action, move.player))
                output = model.recurrent(_edge(node, action))
                node += 1
                if self.builder.num_chance_outcomes > 0:
                    output = model.recurrent(_edge(node, int(output.prior_logits[0].argmax())))
                    node += 1
                reward = float(output.reward[0]) * self._unit
                value = float(output.value[0]) * self._unit
                predictions.append(Prediction(reward, float(output.discount[0]), value))
            return predictions

    def imagine(
        self, frames: Sequence[npt.NDArray[Any]], actions: Sequence[int], step: int
    ) -> Image | None:
        """Return the result of `draw_line`, or None if the run's layout has no picture."""
        if (model := imagining_model(self._unroller)) is None:
            return None
        with self._exclusive():
            self._load(step)
            return draw_line(model, frames, actions)

    def draw_motion(
        self, picture: Image, frame: npt.NDArray[Any], actions: Sequence[int], step: int
    ) -> Image:
        """Return the screen of `frame` with the predicted paths of its sprites, if it has any."""
        if (model := imagining_model(self._unroller)) is None:
            return picture
        with self._exclusive():
            self._load(step)
            return with_prediction(model, picture, frame, actions)

    def _input(self, seen: State | AgentInput) -> AgentInput:
        if isinstance(seen, AgentInput):
            return seen
        player, states = self._board_player(), [seen]
        return AgentInput(player.observations(states), player.legal(states), states)

    def _board_player(self) -> AgentPlayer:
        assert self._player is not None, "only games have states"
        return self._player

    @contextmanager
    def _exclusive(self) -> Iterator[None]:
        """Serialize requests, since they share the models and trees."""
        # A timeout above `TIMEOUT_MAX` (several centuries) would raise an error.
        if not self._lock.acquire(timeout=min(self.time_limit + 1.0, threading.TIMEOUT_MAX)):
            raise RequestError("busy", "the server is busy with other searches; try again")
        try:
            yield
        finally:
            self._lock.release()

    def _load(self, step: int) -> None:
        if step == self._step:
            return
        try:
            self._weights, _ = self.checkpoints.load(step)
        except (CheckpointError, ValueError, OSError) as error:
            # A run that is still training deletes old checkpoints.
            raise RequestError("unknown", f"checkpoint {step} cannot be loaded: {error}") from error
        self._step = None  # stays None until every model has the new weights
        planned = None if self._planner is None else self._planner.model.network
        playing = None if self._playing is None else self._playing.model
        for model in (self._unroller, self._model, planned, playing):
            if model is not None:
                model.load(self._weights, step)
        self._step = step

    def _playing_actor(self, step: int) -> Actor:
        """Return the actor of timed searches, which allocates its own tree."""
        self._load(step)
        if self._playing is None:
            self._playing = self.builder.playing_actor(self._noise_scale)
            self._playing.noise = self._noise
            self._playing.model.load(self._weights, step)
        return self._playing

    def _prepare(self, step: int, num_simulations: int) -> Actor:
        """Return the actor for this simulation count and checkpoint."""
        self._load(step)
        # Under a clock, every search has another size, and building a network takes too long.
        if self._model is None or num_simulations > self._model_simulations:
            self._model = self.builder.model(1, num_simulations)
            self._model.load(self._weights, step)
            self._model_simulations = num_simulations
        if self._actor is None or num_simulations != self._num_simulations:
            self._actor = self.builder.analysing_actor(
                self._model, num_simulations, self._noise_scale
            )
            self._actor.noise = self._noise
            self._actor.planner = self._planner
            self._num_simulations = num_simulations
        return self._actor


def _edge(parent: int, action: int) -> Selection:
    """Return the selection of the edge from node `parent` to the next node, in row 0."""
    return Selection(*(np.array([number], np.int32) for number in (0, parent, action, parent + 1)))
