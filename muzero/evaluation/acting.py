"""The routine that chooses moves for agents, the play page, the engines and `muzero-inspect`.

Shapes: `B` positions, `A` actions, `H` remembered moves, `*O` shape of an observation.
"""

import itertools
import time
from collections.abc import Callable, Sequence
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from mcts import Model, Search
from mcts.base import BoolArray, FloatArray, RootOutput, SearchOutput
from mcts.recorded_tree import AnyTree
from muzero.envs.actions import ActionArray, ActionSpec
from muzero.envs.states import State
from muzero.envs.task.loops import NO_STATE, Keys
from muzero.evaluation.noise import ChoiceNoise
from muzero.evaluation.play_search import MAX_SIMULATIONS, Line, PlaySearch
from muzero.evaluation.repeats import move_keys, with_moves, with_repeat_cost
from muzero.inference.deepening import Deepening
from muzero.inference.local import LocalModel
from muzero.inference.revisits import make_revisit_cost, no_memories
from muzero.inference.root_batch import RootBatch
from muzero.inference.rules import SearchModel, plant_roots
from muzero.inference.slots import Slots
from muzero.planning.planner import Plan, Planner

WARM_UP_CALLS = 12
"""Calls of the model in a warm-up, in which the search for play reaches its full batches."""


@dataclass(slots=True)
class Effort:
    """Search work that an agent has done since it was created."""

    searches: int = 0
    """Positions searched; a forced move needs no search."""
    simulations: int = 0
    """Simulations run in those searches."""


@dataclass(slots=True)
class Memory:
    """What acting keeps about one episode."""

    visited: Keys = field(default_factory=lambda: no_memories(1)[0])
    """`[H]` its latest states or moves, for `search.revisit_cost`."""
    plan: Plan = field(default_factory=Plan)
    version: int | None = None
    """Of the weights that made the plan."""


class Single(NamedTuple):
    """The arguments of `PlaySearch.run` that only a lone position has."""

    line: Line | None
    num_simulations: int


class Searched(NamedTuple):
    """The result for the positions that the network or the tree search has decided."""

    root: RootOutput
    legal: BoolArray
    """`[B, A]` of the search's candidates."""
    output: SearchOutput | None
    tree: AnyTree | None
    """Both are None if there is no search. The next search overwrites the tree."""
    proof: tuple[float, int] | None = None
    """See `LeafSearch.proof`."""


class Decision(NamedTuple):
    """The moves for `B` positions. The caller reports with `record` that they were played."""

    actions: ActionArray
    values: FloatArray
    """`[B]` Q-values of the moves, or the network's values if there is no search. The root's mean
    backup would be too low, because a search also visits poor moves.
    """
    searched: Searched | None
    """None if plans have decided all positions."""
    visited: Keys
    """`[B, H]` after the moves."""

    def record(self, memories: Sequence[Memory] | None) -> None:
        """Advances the episodes by the moves."""
        for memory, visited, action in zip(
            memories or (), self.visited, self.actions, strict=False
        ):
            memory.visited = visited
            if memory.version is not None:
                memory.plan.advance(int(action))


class Actor:
    """Follows a plan where a graph search has one, and otherwise a tree search or the policy.

    Args:
        search: None plays what `choose_directly` selects from the policy's logits.
        revisit_cost, idle_reward: See `SearchConfig`.
        check_observation: Receives each batch of observations; see `ConversionCheck`.
    """

    def __init__(
        self,
        model: SearchModel,
        search: Search | None,
        *,
        actions: ActionSpec,
        make_slots: Callable[[Model], Slots],
        noise: ChoiceNoise,
        revisit_cost: float,
        idle_reward: float | None,
        check_observation: Callable[[npt.NDArray[Any]], None] | None,
    ) -> None:
        self.model = model
        self.search = search
        self.noise = noise
        self.planner: Planner | None = None
        self.play_search: PlaySearch | None = None
        self.deepening: Deepening | None = None
        """Replaces the tree search, if it is set."""
        self.deepens_until_due = False
        """Whether the time of a move replaces the number of that search's simulations."""
        self.choose_directly: Callable[[FloatArray, BoolArray], ActionArray] = actions.most_likely
        self.effort = Effort()
        settings = None if search is None else search.settings
        self._revisits = make_revisit_cost(model, revisit_cost, settings, idle_reward)
        self.slots = make_slots(self._revisits or model)
        self._actions = actions
        self._repeat_cost = revisit_cost if self._revisits is None else 0.0
        self._limits_cost = idle_reward is not None
        self.check_observation = check_observation
        self._is_warm = False

    @property
    def follows_plans(self) -> bool:
        """Whether it has a graph search, and a model whose plans are worth following."""
        return self.planner is not None and self.planner.model.is_trusted

    def warm_up(
        self, observation: npt.NDArray[Any], legal: BoolArray, states: Sequence[State] | None
    ) -> float:
        """Compiles or loads what a move with a time needs, by briefly searching one position.

        Only the first call does anything, and it changes no later decision.

        Returns:
            The seconds that it took.
        """
        if self._is_warm:
            return 0.0
        start = time.monotonic()
        calls = itertools.count(1)

        def is_due() -> bool:
            return next(calls) >= WARM_UP_CALLS

        if self.play_search is not None:
            self.play_search.warm_up(observation, legal, states, is_due)
        else:
            noise, effort = self.noise, self.effort
            self.noise, self.effort = deepcopy(noise), Effort()
            try:
                self.decide(
                    observation,
                    legal,
                    states,
                    [Memory()],
                    is_due=is_due,
                    explains=True,
                    single=Single(None, MAX_SIMULATIONS),
                )
            finally:
                self.noise, self.effort = noise, effort
        self._is_warm = True
        return time.monotonic() - start

    def decide(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None = None,
        memories: Sequence[Memory] | None = None,
        *,
        is_due: Callable[[], bool] | None = None,
        explains: bool = False,
        single: Single | None = None,
    ) -> Decision:
        """Chooses among the `legal` actions `[B, A]` at the observations `[B, *O]`.

        Args:
            states: The simulator states, for a search with the rules.
            memories: One for each position's episode. Without them, it neither plans nor avoids
                earlier states.
            is_due: Ends the searches once it returns True.
            explains: Whether planned moves also get a tree, which is restricted to them.
            single: Given for one position with a time limit. It then uses `play_search`, if set,
                or `deepens_until_due`.
        """
        if not legal.any(axis=1).all():
            raise ValueError(
                "a position without a legal action cannot be played; the environment's `legal` is "
                "all False"
            )
        if self.check_observation is not None:
            self.check_observation(observation)
        actions = self._actions.zeros(len(legal))
        values = np.zeros(len(legal), np.float32)
        visited = np.stack([x.visited for x in memories]) if memories else no_memories(len(legal))

        if single is not None and self.play_search is not None:
            root, output = self.play_search.run(observation, legal, states, *single, is_due)
            self._count(output)
            search = self.play_search.search
            searched = Searched(root, legal, output, search.tree, search.proof())
            return Decision(output.best_action, output.best_value, searched, visited)

        if self.deepening is not None and self.search is not None:
            noise = self.noise.draw(self.search.settings, legal)
            most = single.num_simulations if single and self.deepens_until_due else None
            root, output, tree = self.deepening.run(observation, legal, states, noise, most, is_due)
            self._count(output)
            searched = Searched(root, legal, output, tree)
            return Decision(output.best_action, output.best_value, searched, visited)

        is_open = np.ones(len(legal), np.bool_)
        if memories and self.follows_plans:
            self._plan(observation, legal, memories, is_due)
            legal = legal.copy()
            for row, memory in enumerate(memories):
                if moves := memory.plan.moves:
                    _, actions[row], values[row] = moves[0]
                    legal[row] = np.arange(legal.shape[1]) == actions[row]
                    is_open[row] = explains
        if not is_open.any():
            return Decision(actions, values, None, visited)

        rows = slice(None) if is_open.all() else is_open
        root = plant_roots(self.model, observation[rows], states, legal[rows])
        found = self._search(observation[rows], root, legal[rows], visited[rows], is_due)
        actions[rows] = found.actions
        values[rows] = found.values
        visited[rows] = found.visited
        return Decision(actions, values, found.searched, visited)

    def _plan(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        memories: Sequence[Memory],
        is_due: Callable[[], bool] | None,
    ) -> None:
        assert self.planner is not None
        planner = self.planner
        if is_due is not None:
            planner = planner.limited(planner.max_moves, is_due)
        version = planner.model.network.version
        for memory in memories:
            if memory.version != version:  # its graph holds the predictions of other weights
                memory.plan = Plan(num_moves=memory.plan.num_moves)
                memory.version = version

        before = planner.total_simulations
        plans = [memory.plan for memory in memories]
        planner.update(plans, planner.model.observe(observation), legal)
        self.effort.searches += sum(bool(plan.moves) for plan in plans)
        self.effort.simulations += planner.total_simulations - before

    def _search(
        self,
        observation: npt.NDArray[Any],
        root: RootOutput,
        legal: BoolArray,
        visited: Keys,
        is_due: Callable[[], bool] | None,
    ) -> Decision:
        """Decides from the planted roots, with the cost of loops."""
        keys = move_keys(observation, legal.shape[1]) if self._repeat_cost else None
        if keys is not None and (visited != NO_STATE).any():
            logits = with_repeat_cost(
                root.prior_logits,
                legal,
                keys,
                visited,
                self._repeat_cost,
                is_limited=self._limits_cost,
            )
            root = RootOutput(logits, root.value)
        if self._revisits is not None:
            visited = self._revisits.begin(visited, root.value)

        if self.search is None:
            searched = Searched(root, legal, None, None)
            actions = self.choose_directly(root.prior_logits, legal)
            values = root.value
        else:
            searched = self._search_tree(self.search, root, legal, is_due)
            assert searched.output is not None
            actions = self.slots.actions(searched.output.best_action)
            values = searched.output.best_value
        if keys is not None:
            visited = with_moves(visited, keys, actions)
        return Decision(actions, values, searched, visited)

    def _search_tree(
        self, search: Search, root: RootOutput, legal: BoolArray, is_due: Callable[[], bool] | None
    ) -> Searched:
        root, legal = self.slots.roots(root, legal, None)
        noise = self.noise.draw(search.settings, legal)
        model = self.slots.model
        # Long episodes, searched in small batches, spend most of their time on the calls.
        if isinstance(model, LocalModel) and search.settings.kind == "gumbel":
            layout = model.spec.state_layout
            if layout is not None and layout.batched_roots:
                model = RootBatch(model, search.settings, root, legal, noise)

        search.begin(root, legal, noise)
        while (selection := search.select()) is not None:
            search.update(model.recurrent(selection))
            if is_due is not None and is_due():
                break
        output = self.noise.choose(search, legal)
        self._count(output)
        return Searched(root, legal, output, search.tree)

    def _count(self, output: SearchOutput) -> None:
        self.effort.searches += len(output.value)
        self.effort.simulations += int(output.num_simulations.sum())
