"""The agent, which chooses moves with a model and a search.

Shapes: `B` positions, `A` actions, `*O` shape of an observation.
"""

import logging
import math
import time
from collections.abc import Callable, Hashable, Mapping, Sequence
from copy import deepcopy
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

import numpy as np
import numpy.typing as npt

from mcts import Model, Search, SearchSettings, run
from mcts.base import BoolArray, FloatArray, RootOutput, SearchOutput
from muzero.config.environments import EnvConfig
from muzero.envs.actions import PLAIN, ActionArray, ActionSpec
from muzero.envs.copy_failures import CopyGuard, fallback_warning
from muzero.envs.seats import masked_softmax
from muzero.envs.states import STATE, State
from muzero.evaluation.acting import Actor, Decision, Effort, Memory, Single
from muzero.evaluation.choice import Choice, Frames
from muzero.evaluation.explaining import planned_choice, searched_choice
from muzero.evaluation.histories import MOST_EPISODES, Histories
from muzero.evaluation.noise import ChoiceNoise
from muzero.evaluation.play_search import MAX_SIMULATIONS
from muzero.evaluation.translator import (
    PREVIOUS_ACTION,
    Positions,
    Translator,
)
from muzero.inference.rules import RulesModel, SearchModel, plant_roots
from muzero.inference.slots import EveryAction, Slots

if TYPE_CHECKING:
    import gymnasium

__all__ = [
    "PREVIOUS_ACTION",
    "Agent",
    "BatchedAgent",
    "Effort",
    "KnownEpisode",
    "Positions",
    "Translator",
]

logger = logging.getLogger(__name__)

WITHOUT_COPIES = "This agent searches its learned model instead of the rules, and may be weaker"


class BatchedAgent(Protocol):
    """The interface that players and evaluation need from an agent. `Agent` implements it."""

    def act(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None = None,
    ) -> ActionArray:
        """Returns actions (`[B]` or `[B, D]`) for observations `[B, *O]` and masks `[B, A]`.

        `states` holds the `[B]` simulator states, if the environment has them.
        """
        ...


class KnownEpisode(NamedTuple):
    """The best episode that training on one fixed instance has played."""

    start: int
    """The `start_key` of its first frame."""
    actions: list[int]
    """The trainer's actions."""
    score: float


class Agent:
    """Chooses the search's best action, or a nearly equal one if noise is enabled.

    The agent holds the arrays for `batch_size` searches, and the model must support that batch
    size. The only state kept between calls is the frames that `choose` has seen, its last
    action, the states that episodes have visited, and the noise generator (see `reseed`).

    Args:
        settings: Search settings. None plays the network's most likely action without searching.
        actions: The action type, including the number of actions to sample per node.
        make_slots: Given the model, builds the mapping from search candidates to actions.
        noise: Scale of `ChoiceNoise`.
        revisit_cost: See `SearchConfig.revisit_cost`.
        idle_reward: See `SearchConfig.idle_reward`.
        check_observation: Receives each batch of observations; see `ConversionCheck`.
    """

    skips_forced_moves = True

    def __init__(
        self,
        model: SearchModel,
        settings: SearchSettings | None,
        *,
        num_actions: int,
        batch_size: int,
        num_threads: int = 1,
        actions: ActionSpec = PLAIN,
        make_slots: Callable[[Model], Slots] = EveryAction,
        noise: float = 0.0,
        revisit_cost: float = 0.0,
        idle_reward: float | None = None,
        check_observation: Callable[[npt.NDArray[Any]], None] | None = None,
    ) -> None:
        choice_noise = ChoiceNoise(noise)
        search = None
        if settings is not None:
            settings = choice_noise.scaled(settings)
            num_slots = actions.num_samples if actions.is_row else num_actions
            search = Search(
                settings, batch_size=batch_size, num_actions=num_slots, num_threads=num_threads
            )
        self.actor = Actor(
            model,
            search,
            actions=actions,
            make_slots=make_slots,
            noise=choice_noise,
            revisit_cost=revisit_cost,
            idle_reward=idle_reward,
            check_observation=check_observation,
        )
        self.stateless_actor: Actor | None = None
        """Searches the learned model for positions without the state that `actor` needs."""
        self.copy_guard = CopyGuard(tolerates=False)
        """If it catches a failure, `stateless_actor` decides all later positions."""
        self._has_advised = False
        self._has_reported_failure = False
        self.model = model
        self.settings = settings
        self.batch_size = batch_size
        self.num_actions = num_actions
        self.effort = self.actor.effort
        self.translator: Translator | None = None
        """Adapter for the environment's observations and actions; None uses the trainer's."""
        self.env_config: EnvConfig | None = None
        """The environment that the agent was trained in; set by `load_agent`."""
        self.best_episode: KnownEpisode | None = None
        """What `muzero.solve` starts from; set by `load_agent`."""
        self.read_masks: Callable[[Any], BoolArray] | None = None
        """Converts a batch of the environment's action masks to `[B, A]`, if they differ."""
        self.read_states: Callable[[Any, Any], Sequence[State]] | None = None
        """Converts a batch of environments and their players to move to simulator states."""
        self.frames = Frames()
        """The frames of this episode that `choose` needs for the next stacked observation."""
        self._previous_action: Any = None
        self.histories: Histories | None = None
        """Those of the adapter, whose `positions` then also takes the names of the episodes."""
        self._memories: dict[Hashable, Memory] = {}
        self._actions = actions

    @property
    def check_observation(self) -> Callable[[npt.NDArray[Any]], None] | None:
        """Receives each batch of observations before it is searched."""
        return self.actor.check_observation

    @check_observation.setter
    def check_observation(self, check: Callable[[npt.NDArray[Any]], None] | None) -> None:
        self.actor.check_observation = check

    def make_env(self, *, render_mode: str | None = None) -> "gymnasium.Env[Any, Any]":
        """Creates the environment with the arguments, action repeat and time limit of training.

        Pass its observations and `info` to `choose` unchanged; the agent scales and normalizes
        them. With `search.dynamics=rules`, `info` includes a snapshot to search from.

        Args:
            render_mode: Passed to a Gymnasium environment; the others have only one mode.

        Raises:
            ValueError: The environment cannot be created, or no longer fits the agent.
        """
        from muzero.envs.gym.rules import GymRules, StateInInfo
        from muzero.envs.single import make_single  # needs gymnasium

        if self.env_config is None:
            raise ValueError("this agent has no environment: load one with muzero.load_agent")
        env = make_single(self.env_config, render_mode)
        if isinstance(self.model, RulesModel) and isinstance(self.model.rules, GymRules):
            return StateInInfo(env, self.model.rules, self.copy_guard)
        return env

    def reseed(self, seed: int) -> None:
        """Reseeds the noise, so that games can be reproduced."""
        for actor in filter(None, (self.actor, self.stateless_actor)):
            actor.noise.reseed(seed)

    def choose(
        self,
        observation: Any,
        info: Mapping[str, Any] | None = None,
        *,
        previous_action: Any = None,
        env: "gymnasium.Env[Any, Any] | None" = None,
        seconds: float | None = None,
    ) -> Choice:
        """Chooses the move for one position, and returns it with the search statistics.

        With frame stacking, memory, plans or `search.revisit_cost`, the agent tracks the episode:
        pass it every position, and call `reset` at the start of each episode.

        Example:
            >>> observation, info = env.reset(seed=1)
            >>> env.step(agent.choose(observation, info).action)

        Args:
            observation: One unbatched observation from `reset` or `step`, or an OpenSpiel state.
            info: The accompanying `info`, which may hold the action mask and the player to move.
            previous_action: For `env.previous_action`, the action that led here, if it was not the
                one that this method last returned.
            env: For a search with the rules, the Gymnasium environment that returned the
                observation, unless it is from `make_env`. The search steps copies of it.
            seconds: The time to search for. In the search for play, it replaces the number
                of simulations, up to 10,000. Other searches also end at their usual number.
                Compiling or loading the search in the first such call does not count.

        Raises:
            ValueError: The position is not from the agent's environment or has no legal action.
        """
        if self.translator is None:
            raise ValueError(
                "this agent has no environment: load one with muzero.load_agent, or call act with "
                "a batch"
            )
        if seconds is not None and not seconds > 0.0:
            raise ValueError(f"seconds={seconds}: must be above 0, or None for no time limit")
        start = time.monotonic()
        if previous_action is None:
            previous_action = self._previous_action
        info = {**(info or {}), PREVIOUS_ACTION: previous_action}
        if env is not None:
            info = {**info, STATE: env}
        seen = self.translator.position(observation, info)
        legal = seen.legal
        if legal is None:
            legal = np.ones((1, self.num_actions), np.bool_)
        if not legal.any():
            raise ValueError("there is no legal action here: the episode is over")
        observation = self.frames.see(seen.observation[0])
        (memory,) = self._recall([None])

        def decide(actor: Actor) -> tuple[Actor, Decision]:
            deadline = start + (seconds or math.inf)
            if seconds is not None:
                deadline += actor.warm_up(observation, legal, seen.states)
            return actor, actor.decide(
                observation,
                legal,
                seen.states,
                [memory],
                is_due=None if seconds is None else lambda: time.monotonic() >= deadline,
                single=None if seconds is None else Single(seen.line, MAX_SIMULATIONS),
            )

        actor, decision = self._with_actor(seen.states, decide)
        if decision.searched is None:
            choice = planned_choice(actor, self.translator, memory.plan.moves, legal[0])
        else:
            choice = searched_choice(actor, self.translator, decision, seen, self._actions)
        decision.record([memory])
        self._previous_action = deepcopy(choice.action)  # the caller may modify an array
        return choice

    def reset(self) -> None:
        """Clears its frames, visited states, plans and tree. Call it before each episode."""
        self._memories.clear()
        if self.actor.planner is not None:
            self.actor.planner.forget()
        if self.actor.play_search is not None:
            self.actor.play_search.forget()
        self.frames.forget()
        if self.histories is not None:
            self.histories.clear()
        self._previous_action = None

    def act(
        self,
        observation: Any,
        legal: BoolArray | None = None,
        states: Sequence[State] | None = None,
        *,
        to_play: Any = None,
        episodes: Sequence[Hashable] | None = None,
    ) -> ActionArray:
        """Returns actions (`[B]` or `[B, D]`) for observations `[B, *O]`, for any `B`.

        An agent with an adapter, such as one from `load_agent`, also accepts the environment's own
        observations (states for OpenSpiel) and returns the environment's actions.

        Args:
            legal: `[B, A]` action masks. None uses those in the positions, or else allows all.
            states: For `search.dynamics=rules`, each position's `pyspiel.State` or Gymnasium
                environment.
            to_play: `[B]` players to move, for raw observations of a two-player game.
            episodes: `[B]` a distinct name for the episode of each position, such as its number.
                With `search.revisit_cost`, the agent then avoids the states that it saw earlier in
                that episode, until `reset`. With `evaluation.graph_simulations`, it keeps their
                plans, instead of planning again at every move.

        Raises:
            ValueError: `episodes` is missing, but the agent tracks sprites or observes its previous
                actions (`env.previous_action`), for which it keeps each episode's history.
        """
        seen, legal = self._read(observation, legal, states, to_play, episodes)
        observation, states = seen.observation, seen.states
        actions = self._actions.first_legal(legal)
        searches_all = self._actions.is_row or not self.skips_forced_moves
        searches_all |= self.actor.planner is not None  # a plan has to see every move
        (open_rows,) = np.nonzero(searches_all | (legal.sum(axis=1) != 1))
        for start in range(0, len(open_rows), self.batch_size):
            rows = open_rows[start : start + self.batch_size]
            searched = None if states is None else [states[row] for row in rows.tolist()]
            names = None if episodes is None else [episodes[row] for row in rows.tolist()]
            actions[rows], _ = self._judge(observation[rows], legal[rows], searched, names)
        named: ActionArray = self._named(actions, seen)
        if self.histories is not None and episodes is not None:
            self.histories.played(episodes, named)
        return named

    def judge(
        self,
        observation: Any,
        legal: BoolArray | None = None,
        states: Sequence[State] | None = None,
        *,
        to_play: Any = None,
        episodes: Sequence[Hashable] | None = None,
    ) -> tuple[ActionArray, FloatArray]:
        """Returns the actions of `act` and the `[B]` values for the player to move.

        Each is the search's Q-value of the action, or the network's value if there is no search.
        Forced moves are searched too.
        """
        seen, legal = self._read(observation, legal, states, to_play, episodes)
        observation, states = seen.observation, seen.states
        actions, values = self._actions.zeros(len(legal)), np.zeros(len(legal), np.float32)
        for start in range(0, len(legal), self.batch_size):
            rows = slice(start, start + self.batch_size)
            searched = None if states is None else states[rows]
            names = None if episodes is None else episodes[rows]
            actions[rows], values[rows] = self._judge(
                observation[rows], legal[rows], searched, names
            )
        named = self._named(actions, seen)
        if self.histories is not None and episodes is not None:
            self.histories.played(episodes, named)
        return named, values

    def policies(
        self, observation: npt.NDArray[Any], legal: BoolArray, states: Sequence[State] | None = None
    ) -> tuple[FloatArray, FloatArray]:
        """Returns the `[B, A]` policies of the network and the search, for `B <= batch_size`.

        Both are 0 for illegal actions. The search policy is the target that self-play would store
        if it used no noise.

        Raises:
            ValueError: The agent does not search.
        """
        if self.actor.search is None:
            raise ValueError("an agent that plays without a search has no search policy")
        seen, legal = self._read(observation, legal, states, None)

        def search(actor: Actor) -> tuple[RootOutput, SearchOutput]:
            assert actor.search is not None
            if actor.deepening is not None:
                return actor.deepening.run(seen.observation, legal, seen.states)[:2]
            root = plant_roots(actor.model, seen.observation, seen.states, legal)
            return root, run(actor.search, actor.model, root, legal)

        root, output = self._with_actor(seen.states, search)
        network = seen.numbering.columns(masked_softmax(root.prior_logits, legal), seen.to_play)
        return network, seen.numbering.columns(output.policy, seen.to_play)

    def _read(
        self,
        given: Any,
        legal: BoolArray | None,
        states: Sequence[State] | None,
        to_play: Any,
        episodes: Sequence[Hashable] | None = None,
    ) -> tuple[Positions, BoolArray]:
        """Returns the positions and their masks in the form that the search takes."""
        parsed = Positions(given)
        if self.translator is not None:
            names = () if self.histories is None else (episodes,)
            parsed = self.translator.positions(given, to_play, *names)
        if legal is None:
            legal = parsed.legal
        elif self.read_masks is not None:
            legal = self.read_masks(legal)
        else:
            legal = parsed.numbering.columns(np.asarray(legal), parsed.to_play)
        if legal is None:
            legal = np.ones((len(parsed.observation), self.num_actions), np.bool_)
        # Environments return numeric masks, and a batch of them may be a list.
        legal = np.asarray(legal, np.bool_)
        if states is not None and self.read_states is not None:
            states = self.read_states(states, to_play)
        return parsed if states is None else parsed._replace(states=states), legal

    def _named(self, actions: ActionArray, seen: Positions) -> Any:
        actions = seen.numbering.actions(actions, seen.to_play)
        return actions if self.translator is None else self.translator.named(actions)

    def _judge(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None,
        episodes: Sequence[Hashable] | None = None,
    ) -> tuple[ActionArray, FloatArray]:
        memories = None if episodes is None else self._recall(episodes)
        if memories is None and self.translator and self.actor.follows_plans:
            # The tree search would not solve a puzzle, so each position gets a new plan.
            memories = [Memory() for _ in legal]
        decision = self._with_actor(
            states, lambda actor: actor.decide(observation, legal, states, memories)
        )
        decision.record(memories)
        return decision.actions, decision.values

    def _with_actor[T](self, states: Sequence[State] | None, search: Callable[[Actor], T]) -> T:
        """Calls `search` with the actor for these states, and again if a copy fails in it."""
        guard = self.copy_guard
        if guard.failure is None:
            with guard.catching():
                return search(self._actor_for(states))
        assert guard.failure is not None and self.stateless_actor is not None
        if not self._has_reported_failure:
            self._has_reported_failure = True
            logger.warning("%s", fallback_warning(guard.failure, WITHOUT_COPIES))
        return search(self.stateless_actor)

    def _actor_for(self, states: Sequence[State] | None) -> Actor:
        if states is not None or self.stateless_actor is None:
            return self.actor
        if not self._has_advised:
            self._has_advised = True
            logger.warning(
                "This agent was given no state of the game, so it searches its learned model, "
                "which was not accurate in training. It is stronger with "
                "agent.choose(observation, info, env=env), or with states= in agent.act."
            )
        return self.stateless_actor

    def _recall(self, episodes: Sequence[Hashable]) -> list[Memory]:
        """Returns the episodes' memories, and forgets the longest idle beyond `MOST_EPISODES`."""
        memories = [
            self._memories.pop(name) if name in self._memories else Memory() for name in episodes
        ]
        self._memories.update(zip(episodes, memories, strict=True))
        while len(self._memories) > max(MOST_EPISODES, len(memories)):
            del self._memories[next(iter(self._memories))]
        return memories
