"""The agent of a puzzle, which follows the plans of a graph search.

Shapes: `B` positions, `A` actions, `*O` shape of an observation.
"""

import logging
from collections.abc import Hashable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray
from muzero.envs.actions import ActionArray
from muzero.envs.states import State
from muzero.evaluation.agent import Agent
from muzero.evaluation.choice import Choice
from muzero.evaluation.saved_tree import SavedTree
from muzero.evaluation.translator import Positions, action_key, only_action
from muzero.planning.episodes import EpisodePlans
from muzero.planning.planner import Move, Plan

logger = logging.getLogger(__name__)


class PlanningAgent(Agent):
    """Uses the tree search only if the model is not trusted, or shows no way to gain anything."""

    skips_forced_moves = False

    def __init__(self, *arguments: Any, plans: EpisodePlans, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.plans = plans
        self._has_warned = False

    def reset(self) -> None:
        """Also clears the plans and their graphs."""
        super().reset()
        self.plans.clear()

    def _choose(
        self, seen: Positions, observation: npt.NDArray[Any], legal: BoolArray
    ) -> tuple[int | ActionArray, Choice]:
        if not self.plans.is_trusted:
            return super()._choose(seen, observation, legal)
        (plan,) = self._plan([None], observation, legal)
        if plan.moves:
            chosen = plan.moves[0].action, self._as_choice(plan.moves, legal[0])
            plan.advance(chosen[0])
            return chosen
        action, choice = super()._choose(seen, observation, legal)
        plan.advance(int(action))
        return action, choice

    def _judge(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None,
        episodes: Sequence[Hashable] | None = None,
    ) -> tuple[ActionArray, FloatArray]:
        if episodes is None:
            self._warn_of_missing_names()
        if episodes is None or not self.plans.is_trusted or not legal.any(1).all():
            return super()._judge(observation, legal, states, episodes)

        plans = self._plan(episodes, observation, legal)
        first = [plan.moves[0] if plan.moves else Move(0, 0, 0.0) for plan in plans]
        actions = np.array([move.action for move in first], np.int32)
        values = np.array([move.value for move in first], np.float32)
        if rows := [row for row, plan in enumerate(plans) if not plan.moves]:
            names = [episodes[row] for row in rows]
            actions[rows], values[rows] = super()._judge(
                observation[rows], legal[rows], None, names
            )
        for plan, action in zip(plans, actions.tolist(), strict=True):
            plan.advance(action)
        return actions, values

    def _plan(
        self, episodes: Sequence[Hashable], observation: npt.NDArray[Any], legal: BoolArray
    ) -> list[Plan]:
        if self.check_observation is not None:
            self.check_observation(observation)
        before = self.plans.planner.total_simulations
        plans = self.plans.at(episodes, observation, legal)
        self.effort.searches += sum(bool(plan.moves) for plan in plans)
        self.effort.simulations += self.plans.planner.total_simulations - before
        return plans

    def _warn_of_missing_names(self) -> None:
        if self.translator is not None and self.plans.is_trusted and not self._has_warned:
            self._has_warned = True
            logger.warning(
                "this agent plans whole episodes, so it must know which positions belong together. "
                "It now uses the weaker tree search; call agent.choose, or name the episodes in "
                "agent.act(..., episodes=...)"
            )

    def _as_choice(self, moves: list[Move], legal: BoolArray) -> Choice:
        """Presents a plan as a tree with a single line, each of whose nodes is one visit."""
        translator = self.translator
        assert translator is not None
        actions = np.array([move.action for move in moves], np.int32)
        line = translator.named(actions)
        values = translator.unit * np.array([move.value for move in moves], np.float32)
        tree = SavedTree.of_line(
            actions + translator.first_action,
            line,
            values,
            self.plans.planner.model.network.discount,
        )
        allowed = np.flatnonzero(legal).astype(np.int32)
        names = map(action_key, translator.named(allowed))
        policy = dict(zip(names, (1.0 * (allowed == actions[0])).tolist(), strict=True))
        return Choice(
            action=only_action(line[:1]),
            value=float(values[0]),
            visits={name: len(moves) * int(chosen) for name, chosen in policy.items()},
            policy=policy,
            tree=tree,
        )
