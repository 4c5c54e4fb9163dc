"""The positions of imagined episodes: in the learned model, or in copies of the simulator.

Shapes: `B` episodes that are played at once, `A` actions, `L` latent size.
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

import numpy as np

from mcts import RootOutput
from mcts.base import ROOT_INDEX, BoolArray, FloatArray, IntArray
from muzero.envs.states import State
from muzero.inference.entity_models import LearnedModel
from muzero.inference.entity_rules import EntityRulesModel
from muzero.network.base import ILLEGAL_PENALTY
from muzero.replay.storage import RootPositions
from reanalyze.leases import Roots

LONGEST_EPISODE = 1_000
"""Moves of a simulated episode, if the environment has no time limit."""


class Current(NamedTuple):
    """The positions of `B` episodes."""

    root: RootOutput
    legal: BoolArray
    latent: FloatArray
    """`[B, L]`."""


class Moves(NamedTuple):
    """The moves that `B` episodes have made from their roots."""

    action: IntArray
    node: IntArray
    """`[B]` the nodes that they reached."""
    latent: FloatArray
    """`[B, L]` of those nodes."""
    reached: RootOutput
    """The network's predictions for those."""
    has_ended: BoolArray


class Episodes(Protocol):
    """`B` episodes, whose current positions are the roots of a search model."""

    def begin(self, starts: RootPositions | Roots, size: int) -> None:
        """Prepares `size` episodes for a lease of stored positions."""

    def roots(self, rng: np.random.Generator) -> Current:
        """Replaces the episodes that have ended; returns the positions of all."""

    def advance(self, moves: Moves) -> None:
        """Makes the positions after `moves` the current ones."""

    def state(self) -> list[Any]:
        """Returns, as JSON, what the episodes keep from one lease to the next."""

    def restore(self, state: list[Any]) -> None:
        """Restores the result of `state`."""


class LearnedEpisodes:
    """Each episode starts from the next stored position of the lease, and samples chance."""

    def __init__(self, model: LearnedModel) -> None:
        self.model = model

    def begin(self, starts: RootPositions | Roots, size: int) -> None:
        """Prepares `size` episodes for a lease of stored positions."""
        self._starts = starts
        self._num_used = 0
        self._encoded: list[FloatArray] = []
        self._rows = np.arange(size, dtype=np.int32)
        self._moves: Moves | None = None

    def roots(self, rng: np.random.Generator) -> Current:
        """Replaces the episodes that have ended; returns the positions of all."""
        if self._moves is None:
            root, legal, latent = self._next_starts(len(self._rows))
        else:
            root = self._moves.reached
            latent = self._moves.latent
            logits = root.prior_logits
            legal = logits > logits.max(1, keepdims=True) - ILLEGAL_PENALTY / 2
            ended = self._moves.has_ended
            new = self._next_starts(int(ended.sum()))
            logits[ended] = new.root.prior_logits
            root.value[ended] = new.root.value
            legal[ended] = new.legal
            latent[ended] = new.latent

        latent[:, -1] = rng.random(len(latent))  # all actions of a position share their chance
        self.model.write_nodes(self._rows, np.full_like(self._rows, ROOT_INDEX), latent)
        return Current(root, legal, latent)

    def _next_starts(self, count: int) -> Current:
        """Returns stored positions. They are encoded in doubling blocks, to save round trips."""
        used = (self._num_used + np.arange(count)) % len(self._starts.legal)
        self._num_used += count
        while (first := len(self._encoded[0]) if self._encoded else 0) <= used.max(initial=0):
            size = min(max(first, 2 * len(self._rows)), self.model.batch_size)
            root = self.model.roots(self._starts.observation[first : first + size])
            rows = np.arange(len(root.value))
            latent = self.model.read_nodes(rows, np.full_like(rows, ROOT_INDEX))
            block = [root.prior_logits, root.value, latent]
            if first:
                block = [np.concatenate(each) for each in zip(self._encoded, block, strict=True)]
            self._encoded = block
        logits, value, latent = (each[used] for each in self._encoded)
        return Current(RootOutput(logits, value), self._starts.legal[used], latent)

    def advance(self, moves: Moves) -> None:
        """Makes the positions after `moves` the current ones."""
        self._moves = moves

    def state(self) -> list[Any]:
        """Returns nothing: no episode outlasts its lease."""
        return []

    def restore(self, state: list[Any]) -> None:
        """Does nothing."""


@dataclass(slots=True)
class _Simulated:
    seed: int
    state: State
    actions: list[int] = field(default_factory=list)


class SimulatedEpisodes:
    """Whole episodes in the simulator, which continue from one lease to the next.

    Replay holds no simulator states to start from. A simulator provides new positions at the same
    cost, and the seed and the actions of an episode are enough to restore it.
    """

    def __init__(self, model: EntityRulesModel) -> None:
        self.model, self._size = model, 0
        self._episodes: list[_Simulated | None] = [None] * model.batch_size

    def begin(self, starts: RootPositions | Roots, size: int) -> None:
        """Selects the first `size` episodes."""
        self._size = size

    def roots(self, rng: np.random.Generator) -> Current:
        """Replaces the episodes that have ended; returns the positions of all."""
        rules, states = self.model.rules, []
        for row, seed in enumerate(rng.integers(2**32, size=self._size).tolist()):
            episode = self._episodes[row] = self._episodes[row] or _Simulated(
                seed, rules.start(seed)
            )
            states.append(episode.state)
        root = self.model.roots(states, rules.frames(states))
        logits: FloatArray = np.nan_to_num(root.prior_logits, neginf=-ILLEGAL_PENALTY)
        rows = np.arange(self._size)
        latent = self.model.read_nodes(rows, np.full_like(rows, ROOT_INDEX))
        return Current(RootOutput(logits, root.value), rules.legal(states), latent)

    def advance(self, moves: Moves) -> None:
        """Makes the positions after `moves` the current ones."""
        limit = self.model.rules.spec.max_episode_steps or LONGEST_EPISODE
        for row, episode in enumerate(self._episodes[: self._size]):
            assert episode is not None
            episode.actions.append(int(moves.action[row]))
            episode.state = self.model.state_at(row, int(moves.node[row]))
            if episode.state is None or len(episode.actions) >= limit:
                self._episodes[row] = None

    def state(self) -> list[Any]:
        """Returns the seed and the actions of each running episode."""
        return [each and [each.seed, list(each.actions)] for each in self._episodes]

    def restore(self, state: list[Any]) -> None:
        """Replays the result of `state`. An episode that no longer fits the rules is dropped."""
        for row, saved in enumerate(state[: len(self._episodes)]):
            self._episodes[row] = saved and self._replay(*saved)

    def _replay(self, seed: int, actions: list[int]) -> _Simulated | None:
        rules = self.model.rules
        state: State = rules.start(seed)
        for action in actions:
            if not rules.legal([state])[0, action]:
                return None
            (state,) = rules.play([state], [action]).states
            if state is None:
                return None
        return _Simulated(seed, state, actions)
