"""Chooses the graph search for a grid without chance."""

from muzero.envs.task.description import DECLARED, TaskDescription
from muzero.envs.task.surprises import MOST_SURPRISES
from muzero.train.resolve.command import SEARCH_SIZE, Command, block

REANALYZED_NODES = 4
"""Per graph. The states of one graph are so alike that many small graphs teach more."""
MOST_REANALYZED_ACTIONS = 16
"""A graph tries all actions of a node. With more, imagined episodes are far cheaper."""
_OF_IMAGINATION = (
    *("horizon", "max_depth", "num_simulations"),
    *("imagined_lambda", "imagined_epsilon", "imagined_revisit_cost"),
)
_OF_TREES = {
    "selfplay": (*SEARCH_SIZE, "search.kind", "selfplay.reuse_subtree", "search.pipelined"),
    "reanalyze": ("search", "search.kind", *(f"reanalyze.{name}" for name in _OF_IMAGINATION)),
    "evaluation": (
        *("search", "search.kind", "search.max_depth", "search.max_num_considered_actions"),
        *("evaluation.num_simulations", "evaluation.noise", "evaluation.stop_early"),
    ),
}
"""A role keeps the tree search if the command changes one of its settings."""


def is_puzzle(command: Command, task: TaskDescription) -> bool:
    """Returns whether a fixed sequence of moves, none of them waiting, can be best on this grid."""
    config = command.config
    may_draw = task.draws_random_numbers and task.evidence.get("has_chance") != DECLARED
    is_exact = not (task.has_chance or may_draw or task.surprise_rate > MOST_SURPRISES)
    return (
        is_exact
        and not task.has_path_rewards
        and task.idle_reward is not None
        and config.search.dynamics == "learned"
        and config.network.has_grid
        and config.search.revisit_cost != 0.0  # which states that loops may pay
    )


def fit_graph_search(command: Command, num_actions: int) -> Command:
    """Lets each role search a graph."""
    settings = block("puzzles")
    if command.config.reanalyze.imagines and num_actions <= MOST_REANALYZED_ACTIONS:
        settings["reanalyze.graph_simulations"] = REANALYZED_NODES * num_actions
    for role, names in _OF_TREES.items():
        if command.changes(*names):
            settings.pop(f"{role}.graph_simulations", None)
    return command.choose(settings, "random play shows no chance, so plans can be followed")
