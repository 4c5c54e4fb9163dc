"""Builds the planner of an agent from a run's config."""

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.inference.entity_models import LearnedModel
from muzero.planning.model import PackedModel
from muzero.planning.planner import Planner

PLANNING_ROWS = 128
"""The least batch size of a planner's model, since one graph selects many edges at once."""


def agent_plans(config: Config) -> bool:
    """Returns whether the run's agent searches a graph."""
    return config.evaluation.graph_simulations > 0 and config.search.dynamics == "learned"


def agent_planner(config: Config, spec: EnvSpec, model: LearnedModel) -> Planner:
    """Returns the planner of an agent, as `evaluation.graph_simulations` specifies."""
    evaluation = config.evaluation
    limits = filter(None, [spec.max_episode_steps, evaluation.max_episode_steps])
    return Planner(
        PackedModel(model, config.search.idle_reward, config.graph),
        num_simulations=evaluation.graph_simulations,
        simulations_per_move=evaluation.num_simulations or config.search.num_simulations,
        max_moves=min(limits, default=None),
        keeps_graphs=True,
    )
