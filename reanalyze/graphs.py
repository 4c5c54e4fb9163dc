"""Searches graphs from stored positions, and turns every expanded node into a target.

A best-first search expands the states whose values are too high, which are the ones that mislead
it. Value iteration on the graph then corrects them, and is exact in dead ends that it has closed.

Shapes: `n` stored positions, `N` expanded nodes, `A` actions.
"""

import zlib
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts import Search
from mcts.base import BoolArray, FloatArray
from mcts.graph import Graph, GraphSearch, run_graph
from mcts.graph.storage import States
from muzero.config.replay import ReanalyzeConfig, TargetsConfig
from muzero.envs.seats import masked_softmax
from muzero.planning.model import PackedModel
from muzero.replay.imagined import Records, imagined_dtype
from muzero.replay.storage import RootPositions
from reanalyze.improvement import Improvement
from reanalyze.leases import Roots
from reanalyze.single_player import PoolRefresher

MOST_RANDOM_MOVES = 4
"""Before a search. Otherwise, searches would repeat the few episodes that were solved."""
ENOUGH = 0.75
"""Fraction of a lease after which no more searches start, since they would batch poorly."""


class GraphRefresher(PoolRefresher):
    """Searches graphs instead of imagining episodes, while the model is trusted.

    Only `reanalyze.graph_simulations` selects it, which no automatic choice sets.
    """

    def __init__(
        self, model: PackedModel, search: Search, config: ReanalyzeConfig, targets: TargetsConfig
    ) -> None:
        super().__init__(model.network, search, config, targets)
        self._packed = model

    def _imagine(self, positions: RootPositions | Roots) -> Records:
        if self._packed.is_trusted:
            return search_graphs(self._packed, positions, self._config)
        return super()._imagine(positions)


def search_graphs(
    model: PackedModel, positions: RootPositions | Roots, config: ReanalyzeConfig
) -> Records:
    """Returns about `n` positions with targets, from searches near valuable stored ones."""
    settings = model.settings
    wanted = len(positions.legal)
    nodes_per_graph = max(config.graph_simulations / positions.legal.sum(1).mean(), 1.0)
    # The observations distinguish the leases that are searched with the same weights.
    rng = np.random.default_rng(
        [model.network.version, zlib.crc32(positions.observation[:8].tobytes())]
    )
    chances = _chances(model, positions.observation)
    graphs: list[Graph] = []
    num_expanded = 0
    while num_expanded < ENOUGH * wanted:
        count = max(int((wanted - num_expanded) / nodes_per_graph), 1)
        rows = rng.choice(wanted, count, p=chances)
        stored = model.observe(positions.observation[rows])
        states, legal = _wander(model, stored, positions.legal[rows], rng)
        new = [Graph(settings, *root) for root in zip(states, legal, strict=True)]
        run_graph(GraphSearch(new, [config.graph_simulations] * len(new)), model)
        graphs += new
        num_expanded += sum(int((~graph.nodes["is_open"]).sum()) for graph in new)
        nodes_per_graph = num_expanded / len(graphs)  # searches end early near a goal
    return _targets(model, graphs, config)


def _chances(model: PackedModel, observation: npt.NDArray[Any]) -> FloatArray:
    """Returns `[n]` how often to start at each position. Most stored ones are hopeless."""
    network = model.network
    firsts = range(0, len(observation), network.batch_size)
    values = [network.roots(observation[x : x + network.batch_size]).value.copy() for x in firsts]
    value = np.concatenate(values, dtype=np.float64)
    weights = value - value.min() + 1e-6
    chances: FloatArray = weights / weights.sum()
    return chances


def _wander(
    model: PackedModel, states: States, legal: BoolArray, rng: np.random.Generator
) -> tuple[States, BoolArray]:
    """Plays random moves in place, except those that end the episode."""
    lengths = rng.integers(MOST_RANDOM_MOVES + 1, size=len(states))
    for move in range(lengths.max()):
        rows = np.flatnonzero(lengths > move)
        action = (rng.random(legal[rows].shape) + legal[rows]).argmax(1).astype(np.int32)
        reached = model.step(states[rows], action)
        continues = reached.discount > 0.0
        states[rows[continues]] = reached.state[continues]
        legal[rows[continues]] = reached.legal[continues]
    return states, legal


def _targets(model: PackedModel, graphs: list[Graph], config: ReanalyzeConfig) -> Records:
    is_expanded = ~np.concatenate([graph.nodes["is_open"] for graph in graphs])
    states = np.concatenate([graph.states for graph in graphs])[is_expanded]
    qvalues = np.concatenate([graph.qvalues() for graph in graphs])[is_expanded] + model.idle_value
    legal = np.isfinite(qvalues)
    value = qvalues.max(1)

    # A graph stores no priors, so this is the policy that repeated improvement converges to.
    temperature = Improvement.of(config, value).temperature * max(1.0 - config.prior_weight, 1e-3)

    records = np.zeros(len(states), imagined_dtype(model.layout, legal.shape[1]))
    records["state"] = model.unpack(states)
    records["legal"] = legal
    records["policy"] = masked_softmax(qvalues / temperature, legal)
    records["value"] = value
    records["weight"] = 1.0
    return records
