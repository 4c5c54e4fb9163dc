"""Best-first search that merges equal states, for one player without chance."""

from mcts.graph.graph import Graph, GraphSettings, Path
from mcts.graph.search import GraphSearch, StateModel, Successors, run_graph

__all__ = ["Graph", "GraphSearch", "GraphSettings", "Path", "StateModel", "Successors", "run_graph"]
