"""Searches graphs from stored positions, and turns every expanded node into a target.

A best-first search expands the states whose values are too high, which are the ones that mislead
it. Value iteration on the graph then corrects them, and is exact in dead ends that it has closed.

Shapes: `n` stored positions, `N` expanded nodes, `A` actions.
"""

import numpy as np

from mcts.graph import Graph, GraphSearch, GraphSettings, run_graph
from muzero.config.replay import ReanalyzeConfig
from muzero.envs.seats import masked_softmax
from muzero.planning.model import PackedModel
from muzero.planning.planner import DEPTH_WEIGHT
from muzero.replay.imagined import Records, imagined_dtype
from muzero.replay.storage import RootPositions
from reanalyze.improvement import Improvement
from reanalyze.leases import Roots

ENOUGH = 0.75
"""Fraction of a lease after which no more searches start, since they would batch poorly."""


def search_graphs(
    model: PackedModel, positions: RootPositions | Roots, config: ReanalyzeConfig
) -> Records:
    """Returns about `n` positions with targets, from searches of the first stored ones."""
    settings = GraphSettings(discount=model.network.discount, depth_weight=DEPTH_WEIGHT)
    wanted = len(positions.legal)
    nodes_per_graph = max(config.graph_simulations / positions.legal.sum(1).mean(), 1.0)
    graphs: list[Graph] = []
    num_expanded = 0
    while num_expanded < ENOUGH * wanted:
        count = max(int((wanted - num_expanded) / nodes_per_graph), 1)
        rows = slice(len(graphs), len(graphs) + count)
        roots = zip(model.observe(positions.observation[rows]), positions.legal[rows], strict=True)
        new = [Graph(settings, *root) for root in roots]
        run_graph(GraphSearch(new, [config.graph_simulations] * len(new)), model)
        graphs += new
        num_expanded += sum(int((~graph.nodes["is_open"]).sum()) for graph in new)
        nodes_per_graph = num_expanded / len(graphs)  # searches end early near a goal
    return _targets(model, graphs, config)


def _targets(model: PackedModel, graphs: list[Graph], config: ReanalyzeConfig) -> Records:
    is_expanded = ~np.concatenate([graph.nodes["is_open"] for graph in graphs])
    states = np.concatenate([graph.states for graph in graphs])[is_expanded]
    qvalues = np.concatenate([graph.qvalues() for graph in graphs])[is_expanded] + model.idle_value
    legal = np.isfinite(qvalues)
    value = qvalues.max(1)

    records = np.zeros(len(states), imagined_dtype(model.grid, legal.shape[1]))
    records["state"] = model.unpack(states)
    records["legal"] = legal
    records["policy"] = masked_softmax(qvalues / Improvement.of(config, value).temperature, legal)
    records["value"] = value
    records["weight"] = 1.0
    return records
