"""Plays on from stored positions inside the model, and turns the episodes into targets.

Shapes: `n` stored positions, `B` episodes that are played at once, `t` moves so far, `A` actions.
"""

import zlib
from typing import NamedTuple

import numpy as np

from mcts import ModelOutput, RootOutput, Search, Selection, draw_noise, run
from mcts.base import ROOT_INDEX, BoolArray, FloatArray, IntArray
from muzero.envs.seats import masked_softmax
from muzero.envs.task.loops import Keys
from muzero.inference.local import LocalModel
from muzero.inference.revisits import EntityModel, StateKeys
from muzero.replay.imagined import imagined_dtype
from muzero.replay.storage import RootPositions
from reanalyze.episodes import Episodes, LearnedEpisodes, Moves, SimulatedEpisodes
from reanalyze.leases import Refreshed, Roots

TEMPERATURE = 0.02
"""Of the improved policy, relative to the typical value. One step costs `1 - discount` of that."""
LAMBDA = 0.8
RANDOM_MOVES = 0.2
"""Fraction of the imagined moves that are random."""
REVISIT_COST = 2.0
"""Of a move back to a state of the same imagined episode, in units of the temperature."""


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
        self._model, self.node = model, np.zeros(shape, np.int32)
        self.discount, self.value = np.zeros((2, *shape), np.float32)
        self._logits = np.zeros((size, model.num_nodes, shape[1]), np.float32)

    def recurrent(self, selection: Selection) -> ModelOutput:
        output = self._model.recurrent(selection)
        first = selection.parent == ROOT_INDEX
        edges = selection.row[first], selection.action[first]
        self.node[edges] = selection.node[first]
        self.discount[edges], self.value[edges] = output.discount[first], output.value[first]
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
        prior_weight: Exponent of the policy prior in the targets; see `reanalyze.refresh.temper`.
    """

    def __init__(
        self, model: EntityModel, search: Search, *, horizon: int, prior_weight: float
    ) -> None:
        assert model.spec.entities is not None
        self.model, self.search = model, search
        self.episodes: Episodes = (
            LearnedEpisodes(model) if isinstance(model, LocalModel) else SimulatedEpisodes(model)
        )
        self._horizon, self._prior_weight = horizon, prior_weight
        self._entities, self._keys = model.spec.entities, StateKeys(model)

    def refresh(self, positions: RootPositions | Roots) -> Refreshed:
        """Returns the searched positions and their targets. Stored targets do not change."""
        model, episodes = self.model, self.episodes
        size = -(-len(positions.legal) // self._horizon)
        # The observations distinguish the leases that are searched with the same weights.
        lease = zlib.crc32(positions.observation[:8].tobytes())
        rng = np.random.default_rng([model.version, lease])
        rows, roots = np.arange(size, dtype=np.int32), np.full(size, ROOT_INDEX, np.int32)
        edges, seen, steps = _RootEdges(model, size), [], []
        episodes.begin(positions, size)
        for _ in range(self._horizon):
            root, legal = episodes.roots(rng)
            logits, latent = root.prior_logits, model.read_nodes(rows, roots)
            seen.append(self._keys.of(latent))
            qvalues, is_searched = self._search(edges, root, legal, rng)
            scores = self._scores(logits, qvalues, _temperature(qvalues))
            action = self._choose(edges, scores, is_searched, np.stack(seen, 1), rng)
            discount = edges.discount[rows, action]
            has_ended = model.discount * rng.random(size) >= discount
            state, value = latent[:, : self._entities.size], edges.value[rows, action]
            discount = np.where(has_ended, 0.0, discount)
            steps.append(
                _Step(state, legal, logits, qvalues, is_searched, action, discount, value.copy())
            )
            reached = RootOutput(edges.logits(rows, action), value)
            episodes.advance(Moves(action, edges.node[rows, action], reached, has_ended))
        return self._targets(steps)

    def _search(
        self, model: _RootEdges, root: RootOutput, legal: BoolArray, rng: np.random.Generator
    ) -> tuple[FloatArray, BoolArray]:
        """Returns the Q-values `[B, A]`, and which actions the search has tried."""
        settings, options = self.search.settings, {}
        if settings.max_depth == 1:  # a second visit would repeat the first
            options["num_simulations"] = np.minimum(settings.num_simulations, legal.sum(1))
        root = RootOutput(self._prior_weight * root.prior_logits, root.value)
        output = run(self.search, model, root, legal, draw_noise(settings, legal, rng), **options)
        return output.qvalues.copy(), output.visits > 0

    def _choose(
        self,
        edges: _RootEdges,
        scores: FloatArray,
        is_searched: BoolArray,
        seen: Keys,
        rng: np.random.Generator,
    ) -> IntArray:
        """Returns the best or random actions `[B]`, avoiding the states `seen` `[B, t]`."""
        rows, revisits = np.nonzero(is_searched)[0], np.zeros(scores.shape)
        reached = self._keys.at(rows, edges.node[is_searched])
        revisits[is_searched] = (reached[:, None] == seen[rows]).sum(1)
        # Random moves prefer to keep the episode alive.
        random = rng.random(scores.shape) * edges.discount - revisits
        is_random = rng.random((len(scores), 1)) < RANDOM_MOVES
        scores = np.where(is_random, random, scores - REVISIT_COST * revisits)
        action: IntArray = np.where(is_searched, scores, -np.inf).argmax(1).astype(np.int32)
        return action

    def _scores(self, logits: FloatArray, qvalues: FloatArray, temperature: float) -> FloatArray:
        """Returns the logits of the improved policy."""
        return self._prior_weight * logits + qvalues / temperature

    def _targets(self, steps: list[_Step]) -> Refreshed:
        size, num_actions = steps[0].legal.shape
        records = np.zeros((len(steps), size), imagined_dtype(self._entities, num_actions))
        temperature = _temperature(np.concatenate([step.qvalues for step in steps]))
        value = steps[-1].next_value
        for step, record in zip(steps[::-1], records[::-1], strict=True):
            qvalues = step.qvalues
            qvalues[np.arange(size), step.action] += (
                LAMBDA * step.discount * (value - step.next_value)
            )
            scores = self._scores(step.logits, qvalues, temperature)
            value = (masked_softmax(scores, step.is_searched) * qvalues).sum(1)
            record["state"], record["legal"], record["weight"] = step.state, step.legal, 1.0
            record["policy"], record["value"] = masked_softmax(scores, step.legal), value
        flat = records.ravel()
        return Refreshed(flat["policy"], flat["value"], self.model.version, imagined=flat)


def _temperature(qvalues: FloatArray) -> float:
    """Returns the temperature for positions with the Q-values `[B, A]`, whatever their units."""
    return TEMPERATURE * max(float(np.sqrt(np.square(qvalues.max(1)).mean())), 0.02)
