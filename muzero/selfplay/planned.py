"""Lets self-play follow plans, which reach the rare end of a level and test the model on the way.

Shapes: `B` games, `n` searched games, `A` actions, `*O` observation shape.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.actions import ActionArray, BoolArray
from muzero.envs.base import TimeStep
from muzero.planning.model import PackedModel
from muzero.planning.novelty import Explorer
from muzero.planning.planner import Move, Plan, Planner

MOVES_PER_BUDGET = 256
EXPLORING_MOVES_PER_BUDGET = 64
"""An episode earns its budget of simulations again in this many moves."""
SEARCHES_PER_BUDGET = 8
"""Smaller searches for rewards would batch poorly, and add little to the tree search."""
ENOUGH_REWARDS = 16
"""The fraction of the games that explore falls to 0 with this many rewards."""


class PlannedMoves:
    """Plans toward new situations until rewards appear, and then toward those.

    Args:
        num_simulations: See `SelfPlayConfig.graph_simulations`.
    """

    def __init__(
        self, model: PackedModel, num_games: int, num_simulations: int, max_moves: int | None
    ) -> None:
        per_move = -(-num_simulations // EXPLORING_MOVES_PER_BUDGET)
        self._model = model
        self._explorer = Explorer(model, num_simulations, per_move)
        self._planner = Planner(
            model,
            num_simulations=num_simulations,
            simulations_per_move=-(-num_simulations // MOVES_PER_BUDGET),
            least_simulations=num_simulations // SEARCHES_PER_BUDGET,
            max_moves=max_moves,
            keeps_graphs=False,
        )
        self._plans = [Plan() for _ in range(num_games)]
        self._num_rewards = 0

    def replace(
        self,
        rows: npt.NDArray[np.intp],
        actions: ActionArray,
        observation: npt.NDArray[Any],
        legal: BoolArray,
    ) -> int:
        """Overwrites the `actions` `[n]` of the games `rows` that have a plan.

        Args:
            observation, legal: `[B, *O]` and `[B, A]`, of all games.

        Returns:
            The number of simulations that this took.
        """
        before = sum(plan.num_simulations for plan in self._plans)
        states = self._model.observe(observation)
        explores = rows < len(self._plans) * (1.0 - self._num_rewards / ENOUGH_REWARDS)
        exploits = ~explores & self._model.is_trusted
        for planner, is_its in ((self._explorer, explores), (self._planner, exploits)):
            games = rows[is_its]
            plans = [self._plans[game] for game in games]
            planner.update(plans, states[games], legal[games])
            for index, plan in zip(np.flatnonzero(is_its), plans, strict=True):
                if plan.moves:
                    actions[index] = plan.moves[0].action
        return sum(plan.num_simulations for plan in self._plans) - before

    def advance(self, observation: npt.NDArray[Any], action: ActionArray, after: TimeStep) -> None:
        """Records the moves `[B]` that were played at `observation`, and their results."""
        if self._num_rewards < ENOUGH_REWARDS:
            self._explorer.situations.add(self._model.observe(observation), action)
            self._num_rewards += int(
                self._model.beats_waiting(after.reward, after.terminated).sum()
            )
        for plan, each in zip(self._plans, action.tolist(), strict=True):
            plan.advance(each)
        self.begin(after.terminated | after.truncated)

    def begin(self, is_new: BoolArray) -> None:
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
        if self._num_rewards < ENOUGH_REWARDS:
            arrays["plan_situations"] = self._explorer.situations.counts.copy()
            arrays["plan_context"] = self._explorer.situations.context_planes.copy()
        return arrays

    def restore(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restores the result of `state`, unless the saved run did not plan."""
        if "plan_counts" not in arrays:
            return
        self._num_rewards = int(arrays["plan_rewards"][0])
        self._explorer.situations.counts[:] = arrays.get("plan_situations", 0)
        self._explorer.situations.context_planes[:] = arrays.get("plan_context", True)
        moves = (Move(key, action, 0.0) for key, action in arrays["plan_moves"].tolist())
        self._plans = [
            Plan([next(moves) for _ in range(length)], num_moves, num_simulations)
            for length, num_moves, num_simulations in arrays["plan_counts"].tolist()
        ]
