"""Plays one instance by the plans of a graph search, which needs no copy of the environment."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from muzero.evaluation.agent import Agent
from muzero.evaluation.instance import Instance
from muzero.planning.planner import Plan

if TYPE_CHECKING:
    import gymnasium


class PlannedEpisode(NamedTuple):
    """The moves played in the real environment."""

    actions: list[int]
    """The trainer's actions."""
    score: float


def play_planned(
    agent: Agent,
    env: "gymnasium.Env[Any, Any]",
    instance: Instance,
    max_moves: int,
    is_due: Callable[[], bool],
    *,
    must_finish: bool,
) -> PlannedEpisode:
    """Plays an episode. Without a plan, the policy moves.

    Args:
        must_finish: Whether to play on after `is_due` has ended the searches.
    """
    translator = agent.translator
    assert translator is not None and agent.actor.planner is not None
    planner = agent.actor.planner.limited(max_moves, is_due)
    plan = Plan()
    actions: list[int] = []
    score = 0.0
    is_over = False
    observation, info = instance.reset(env)
    while not is_over and len(actions) < max_moves:
        seen = translator.position(observation, info)
        legal = np.ones((1, agent.num_actions), np.bool_) if seen.legal is None else seen.legal
        planner.update([plan], planner.model.observe(seen.observation), legal)
        if not must_finish and (planner.was_interrupted or (not plan.moves and is_due())):
            break
        if plan.moves:
            actions.append(plan.moves[0].action)
        else:
            logits = planner.model.network.roots(seen.observation).prior_logits
            actions.append(int(np.where(legal, logits, -np.inf).argmax()))
        plan.advance(actions[-1])

        (action,) = translator.named(np.array(actions[-1:])).tolist()
        observation, reward, terminated, truncated, info = env.step(action)
        score += float(reward)
        is_over = terminated or truncated
    return PlannedEpisode(actions, score)
