"""Lets self-play follow plans, which reach the rare end of a level and test the model on the way.

Shapes: `B` games.
"""

import math
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.graph.storage import States
from muzero.envs.actions import ActionArray, BoolArray
from muzero.envs.base import TimeStep
from muzero.planning import novelty
from muzero.planning.frontier import CLOSED, Frontier
from muzero.planning.model import PackedModel
from muzero.planning.planner import Move, Plan, Planner, state_key
from muzero.selfplay.exploration import Explorer
from muzero.selfplay.guesses import Guess
from muzero.selfplay.turn import Turn


class PlannedMoves(Explorer):
    """Plans toward new situations until rewards appear, and then toward those.

    Args:
        num_simulations: See `SelfPlayConfig.graph_simulations`.
        familiar_count: See `SelfPlayConfig`.
        needs_targets: Whether planned moves get a tree search too, for the learner's targets.
        assumes_no_chance: Whether the run chose plans only because it had seen no chance.
    """

    def __init__(
        self,
        model: PackedModel,
        num_games: int,
        num_simulations: int,
        max_moves: int | None,
        familiar_count: int | None = None,
        *,
        needs_targets: bool,
        assumes_no_chance: bool,
    ) -> None:
        self.relies_on = frozenset({Guess.USELESS_LOOPS})  # a plan never waits
        if assumes_no_chance:
            self.relies_on |= {Guess.NO_CHANCE}
        self._needs_targets = needs_targets
        per_move = -(-num_simulations // model.config.exploring_moves_per_budget)
        self._model = model
        self._explorer = novelty.Explorer(model, num_simulations, per_move, familiar_count)
        self._frontier = None if familiar_count is None else Frontier()
        self._planner = Planner(
            model,
            num_simulations=num_simulations,
            simulations_per_move=-(-num_simulations // model.config.moves_per_budget),
            least_simulations=num_simulations // model.config.searches_per_budget,
            max_moves=max_moves,
            keeps_graphs=False,
        )
        self._plans = [Plan() for _ in range(num_games)]
        self._num_rewards = 0
        self._seeks_states = np.zeros(num_games, np.bool_)
        """`[B]` the episodes that ignore local patterns, and only head for the frontier."""

    def before_search(self, turn: Turn, rng: np.random.Generator) -> None:
        """Chooses the next action of each game that has a plan, once the model has trained."""
        rows = np.flatnonzero(turn.is_sampled)
        if turn.learner_step == 0 or len(rows) == 0:
            return
        before = sum(plan.num_simulations for plan in self._plans)
        states, legal = self._model.observe(turn.observation), turn.step.legal
        explores = rows < len(self._plans) * self._exploring_fraction()
        exploits = ~explores & self._model.is_trusted
        seeks_patterns = explores & ~self._seeks_states[rows]
        for planner, is_its in ((self._explorer, seeks_patterns), (self._planner, exploits)):
            games = rows[is_its]
            planner.update([self._plans[game] for game in games], states[games], legal[games])
        self._plan_to_frontier(rows[explores], states, legal)
        turn.totals.simulations += sum(plan.num_simulations for plan in self._plans) - before

        for game in rows[explores | exploits]:
            if moves := self._plans[game].moves:
                turn.action[game] = moves[0].action
                turn.has_action[game] = True
                turn.is_searched[game] = self._needs_targets

    def _exploring_fraction(self) -> float:
        progress = self._num_rewards / self._model.config.enough_rewards
        if self._frontier is not None and self._model.is_trusted:  # saved runs keep their schedule
            progress = math.sqrt(progress)  # plans find a known reward sooner than novelty does
        return 1.0 - progress

    def _plan_to_frontier(
        self, games: npt.NDArray[np.intp], states: States, legal: BoolArray
    ) -> None:
        """Gives those of the `games` that have no plan a path to an untried move."""
        if self._frontier is None or len(games) == 0:
            return
        keys = list(map(state_key, states[games]))
        self._frontier.add_states(keys, legal[games])
        claimed = {plan.moves[-1][:2] for plan in self._plans if plan.moves}
        for game, key in zip(games.tolist(), keys, strict=True):
            plan = self._plans[game]
            if not plan.is_valid(key, legal[game]):
                plan.moves = self._frontier.path(key, claimed, first_action=key + game)
                claimed.update(move[:2] for move in plan.moves[-1:])

    def _extend_frontier(self, states: States, action: ActionArray, after: TimeStep) -> None:
        if self._frontier is None:
            return
        reached = list(map(state_key, self._model.observe(after.frame)))
        # Where episodes begin in known states, half of them are spent on covering those. Patterns
        # run out late, because the model's errors look like new ones.
        for game in np.flatnonzero(after.terminated | after.truncated):
            self._seeks_states[game] = game % 2 == 1 and reached[game] in self._frontier
        self._frontier.add_states(reached, after.legal)
        # The frame after an end belongs to the next episode.
        for game in np.flatnonzero(~after.truncated):
            child = CLOSED if after.terminated[game] else reached[game]
            self._frontier.add_move(state_key(states[game]), int(action[game]), child)

    def observe(self, turn: Turn, after: TimeStep) -> None:
        """Counts the situations and rewards that the moves met, and advances the plans."""
        action = turn.action
        if self._num_rewards < self._model.config.enough_rewards:
            states = self._model.observe(turn.observation)
            self._explorer.situations.add(states, action)
            self._extend_frontier(states, action, after)
            self._num_rewards += int(
                self._model.beats_waiting(after.reward, after.terminated).sum()
            )
        for plan, each in zip(self._plans, action.tolist(), strict=True):
            plan.advance(each)

    def begin(self, is_new: BoolArray, rng: np.random.Generator) -> None:
        """Drops the plans of the games `[B]` that start an episode."""
        for game in np.flatnonzero(is_new):
            self._plans[game] = Plan()

    def state(self) -> dict[str, npt.NDArray[Any]]:
        """Returns the arrays for `restore`."""
        counts = [(len(each.moves), each.num_moves, each.num_simulations) for each in self._plans]
        moves = [move[:2] for plan in self._plans for move in plan.moves]
        arrays = {
            "plan_counts": np.array(counts, np.int64),
            "plan_moves": np.array(moves, np.int64),
            "plan_rewards": np.array([self._num_rewards]),
        }
        if self._num_rewards < self._model.config.enough_rewards:
            arrays["plan_situations"] = self._explorer.situations.counts.copy()
            arrays["plan_context"] = self._explorer.situations.context_planes.copy()
            if self._frontier is not None:
                arrays["plan_frontier"] = self._frontier.state()
                arrays["plan_seeks_states"] = self._seeks_states.copy()
        return arrays

    def restore(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restores the result of `state`, unless the saved run did not plan."""
        if "plan_counts" not in arrays:
            return
        self._num_rewards = int(arrays["plan_rewards"][0])
        self._explorer.situations.counts[:] = arrays.get("plan_situations", 0)
        self._explorer.situations.context_planes[:] = arrays.get("plan_context", True)
        if self._frontier is not None and "plan_frontier" in arrays:
            self._frontier.restore(arrays["plan_frontier"])
            self._seeks_states[:] = arrays["plan_seeks_states"]
        moves = (Move(key, action, 0.0) for key, action in arrays["plan_moves"].tolist())
        self._plans = [
            Plan([next(moves) for _ in range(length)], num_moves, num_simulations)
            for length, num_moves, num_simulations in arrays["plan_counts"].tolist()
        ]
