"""Evaluation: agents, episodes, matches, exact solvers and statistics.

The names exported here do not need OpenSpiel. Import the parts that do from their own modules
(`exact`, `players`, `arena`, `evaluator`).
"""

from muzero.evaluation.agent import Agent, BatchedAgent
from muzero.evaluation.episodes import evaluate_episodes, evaluate_versus_random

__all__ = ["Agent", "BatchedAgent", "evaluate_episodes", "evaluate_versus_random"]
