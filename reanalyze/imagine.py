"""Plays on from stored positions inside the model, and turns the episodes into targets.

Shapes: `n` stored positions, `B` episodes that are played at once, `t` moves so far, `A` actions.
"""

import zlib
from typing import NamedTuple

import numpy as np

from mcts import Model, ModelOutput, RootOutput, Search, Selection, draw_noise, run
from mcts.base import ROOT_INDEX, BoolArray, FloatArray, IntArray
from muzero.config.replay import ReanalyzeConfig
from muzero.envs.seats import masked_softmax
from muzero.envs.task.loops import Keys
from muzero.inference.entity_models import EntityModel, LearnedModel
from muzero.inference.revisits import StateKeys
from muzero.inference.root_batch import RootBatch
from muzero.layouts.base import Layout
from muzero.replay.imagined import Records, imagined_dtype
from muzero.replay.storage import RootPositions
from reanalyze.episodes import Episodes, LearnedEpisodes, Moves, SimulatedEpisodes
from reanalyze.improvement import Improvement
from reanalyze.leases import Roots


class _Step(NamedTuple):
    """One move of `B` imagined episodes."""

    state: FloatArray
    legal: BoolArray
    logits: FloatArray
    qvalues: FloatArray
    is_searched: BoolArray
    """`[B, A]` the actions that have a Q-value of their own."""
    action: IntArray
    discount: FloatArray
    """`[B]` of the action, or 0 if the episode ended with it."""
    next_value: FloatArray
    """`[B]` the network's estimate, which the Q-value of the action contains."""


class _RootEdges:
    """Forwards the search's requests, and keeps what the model predicts for the roots' actions."""

    def __init__(self, model: EntityModel, size: int) -> None:
        shape = size, model.spec.num_actions
        self.model: Model = model
        self.node = np.zeros(shape, np.int32)
        self.discount = np.zeros(shape, np.float32)
        self.value = np.zeros(shape, np.float32)
        self._logits = np.zeros((size, model.num_nodes, shape[1]), np.float32)

    def recurrent(self, selection: Selection) -> ModelOutput:
        output = self.model.recurrent(selection)
        first = selection.parent == ROOT_INDEX
        edges = selection.row[first], selection.action[first]
        self.node[edges] = selection.node[first]
        self.discount[edges] = output.discount[first]
        self.value[edges] = output.value[first]
        self._logits[selection.row, selection.node] = output.prior_logits
        return output

    def logits(self, rows: IntArray, action: IntArray) -> FloatArray:
        return self._logits[rows, self.node[rows, action]]


class Imagination:
    """Searches `n` positions: stored ones, and those that follow them in the model.

    `B = n / horizon` episodes make `horizon` moves each, with sampled outcomes of chance. One that
    ends makes way for the next stored position. A model with little trust ends them early, so most
    positions are then real ones. Tree-backup returns (Precup et al., 2000) carry the later searches
    of an episode back to its earlier positions.

    Args:
        model: Of a `ScalarNetwork`, with room for `B` trees. With the rules, the episodes are
            `SimulatedEpisodes`, and the stored positions only state how many to search.
    """

    def __init__(self, model: EntityModel, search: Search, config: ReanalyzeConfig) -> None:
        self.model = model
        self.search = search
        self.episodes: Episodes = (
            LearnedEpisodes(model) if isinstance(model, LearnedModel) else SimulatedEpisodes(model)
        )
        self._config = config
        self._layout = Layout.of(model.spec)
        self._keys = StateKeys(model)

    def play(self, positions: RootPositions | Roots) -> Records:
        """Returns the searched positions and their targets."""
        size = -(-len(positions.legal) // self._config.horizon)
        # The observations distinguish the leases that are searched with the same weights.
        lease = zlib.crc32(positions.observation[:8].tobytes())
        rng = np.random.default_rng([self.model.version, lease])

        self.episodes.begin(positions, size)
        edges = _RootEdges(self.model, size)
        seen: list[Keys] = []
        steps = [self._move(edges, seen, rng) for _ in range(self._config.horizon)]
        return self._targets(steps)

    def _move(self, edges: _RootEdges, seen: list[Keys], rng: np.random.Generator) -> _Step:
        """Makes one move in every episode, and appends the keys of its states to `seen`."""
        root, legal, latent = self.episodes.roots(rng)
        rows = np.arange(len(legal), dtype=np.int32)
        seen.append(self._keys.of(latent))

        qvalues, is_searched = self._search(edges, root, legal, rng)
        scores = Improvement.of(self._config, qvalues.max(1)).logits(root.prior_logits, qvalues)
        parents = np.nonzero(is_searched)[0]
        children = self.model.read_nodes(parents, edges.node[is_searched])
        revisits = np.zeros(scores.shape)
        earlier = np.stack(seen, 1)[parents]
        revisits[is_searched] = (self._keys.of(children)[:, None] == earlier).sum(1)
        action = self._choose(edges, scores, is_searched, revisits, rng)
        child = is_searched.cumsum().reshape(is_searched.shape)[rows, action] - 1

        # An edge's discount includes the trust and the probability of continuing.
        discount = edges.discount[rows, action]
        has_ended = self.model.discount * rng.random(len(rows)) >= discount
        reached = RootOutput(edges.logits(rows, action), edges.value[rows, action])
        node = edges.node[rows, action]
        self.episodes.advance(Moves(action, node, children[child], reached, has_ended))
        return _Step(
            state=latent[:, : self._layout.size],
            legal=legal,
            logits=root.prior_logits,
            qvalues=qvalues,
            is_searched=is_searched,
            action=action,
            discount=np.where(has_ended, 0.0, discount),
            next_value=reached.value.copy(),
        )

    def _search(
        self, edges: _RootEdges, root: RootOutput, legal: BoolArray, rng: np.random.Generator
    ) -> tuple[FloatArray, BoolArray]:
        """Returns the Q-values `[B, A]`, and which actions the search has tried."""
        settings = self.search.settings
        options = {}
        if settings.max_depth == 1:  # a second visit would repeat the first
            options["num_simulations"] = np.minimum(settings.num_simulations, legal.sum(1))
        root = RootOutput(self._config.prior_weight * root.prior_logits, root.value)
        noise = draw_noise(settings, legal, rng)
        if isinstance(self.episodes, LearnedEpisodes) and settings.kind == "gumbel":
            edges.model = RootBatch(self.episodes.model, settings, root, legal, noise)
        output = run(self.search, edges, root, legal, noise, **options)
        return output.qvalues.copy(), output.visits > 0

    def _choose(
        self,
        edges: _RootEdges,
        scores: FloatArray,
        is_searched: BoolArray,
        revisits: FloatArray,
        rng: np.random.Generator,
    ) -> IntArray:
        """Returns the best or random actions `[B]`, avoiding those with `revisits` `[B, A]`."""
        # Random moves prefer to keep the episode alive.
        random = rng.random(scores.shape) * edges.discount - revisits
        is_random = rng.random((len(scores), 1)) < self._config.imagined_epsilon
        scores = np.where(is_random, random, scores - self._config.imagined_revisit_cost * revisits)
        action: IntArray = np.where(is_searched, scores, -np.inf).argmax(1).astype(np.int32)
        return action

    def _targets(self, steps: list[_Step]) -> Records:
        size, num_actions = steps[0].legal.shape
        records = np.zeros((len(steps), size), imagined_dtype(self._layout, num_actions))
        best = np.concatenate([step.qvalues.max(1) for step in steps])
        improvement = Improvement.of(self._config, best)

        value = steps[-1].next_value
        for step, record in zip(steps[::-1], records[::-1], strict=True):
            # The search of the next position corrects the Q-value of the move that led there.
            qvalues = step.qvalues
            correction = self._config.imagined_lambda * step.discount * (value - step.next_value)
            qvalues[np.arange(size), step.action] += correction
            scores = improvement.logits(step.logits, qvalues)
            value = (masked_softmax(scores, step.is_searched) * qvalues).sum(1)

            record["state"] = step.state
            record["legal"] = step.legal
            record["policy"] = masked_softmax(scores, step.legal)
            record["value"] = value
            record["weight"] = 1.0
        return records.ravel()
