"""The positions of imagined episodes: in the learned model, or in copies of the simulator.

Shapes: `B` episodes that are played at once, `A` actions, `S` bits of a state.
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

import numpy as np

from mcts import RootOutput
from mcts.base import ROOT_INDEX, BoolArray, FloatArray, IntArray
from muzero.envs.states import State
from muzero.inference.entity_rules import EntityRulesModel
from muzero.inference.local import LocalModel
from muzero.network.base import ILLEGAL_PENALTY
from muzero.replay.storage import RootPositions
from reanalyze.leases import Roots

LONGEST_EPISODE = 1_000
"""Moves of a simulated episode, if the environment has no time limit."""


class Moves(NamedTuple):
    """The moves that `B` episodes have made from their roots."""

    action: IntArray
    node: IntArray
    """`[B]` the nodes that they reached."""
    reached: RootOutput
    """The network's predictions for those."""
    has_ended: BoolArray


class Episodes(Protocol):
    """`B` episodes, whose current positions are the roots of a search model."""

    def begin(self, starts: RootPositions | Roots, size: int) -> None:
        """Prepares `size` episodes for a lease of stored positions."""

    def roots(self, rng: np.random.Generator) -> tuple[RootOutput, BoolArray]:
        """Replaces the episodes that have ended; returns the roots and their legal actions."""

    def advance(self, moves: Moves) -> None:
        """Makes the positions after `moves` the current ones."""

    def state(self) -> list[Any]:
        """Returns, as JSON, what the episodes keep from one lease to the next."""

    def restore(self, state: list[Any]) -> None:
        """Restores the result of `state`."""


class LearnedEpisodes:
    """Each episode starts from the next stored position of the lease, and samples chance."""

    def __init__(self, model: LocalModel) -> None:
        self.model = model

    def begin(self, starts: RootPositions | Roots, size: int) -> None:
        """Prepares `size` episodes for a lease of stored positions."""
        self._starts, self._num_used = starts, 0
        self._rows, self._roots = np.arange(size, dtype=np.int32), np.full(size, ROOT_INDEX, "i4")
        logits = np.zeros((size, self.model.spec.num_actions), np.float32)
        self._root = RootOutput(logits, np.zeros(size, np.float32))
        self._has_ended = np.ones(size, np.bool_)

    def roots(self, rng: np.random.Generator) -> tuple[RootOutput, BoolArray]:
        """Replaces the episodes that have ended; returns the roots and their legal actions."""
        model, starts, ended = self.model, self._starts, self._has_ended
        logits, value = self._root.prior_logits, self._root.value
        legal = logits > logits.max(1, keepdims=True) - ILLEGAL_PENALTY / 2
        if count := int(ended.sum()):
            used = (self._num_used + np.arange(count)) % len(starts.legal)
            self._num_used += count
            root = model.roots(starts.observation[used], self._rows[ended])
            logits[ended], value[ended] = root.prior_logits, root.value
            legal[ended] = starts.legal[used]
        latent = model.read_nodes(self._rows, self._roots)
        latent[:, -1] = rng.random(len(latent))  # all actions of a position share their chance
        model.write_nodes(self._rows, self._roots, latent)
        return self._root, legal

    def advance(self, moves: Moves) -> None:
        """Makes the positions after `moves` the current ones."""
        self.model.copy_nodes(self._rows, moves.node, self._roots)
        self._root, self._has_ended = moves.reached, moves.has_ended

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

    def roots(self, rng: np.random.Generator) -> tuple[RootOutput, BoolArray]:
        """Replaces the episodes that have ended; returns the roots and their legal actions."""
        rules, states = self.model.rules, []
        for row, seed in enumerate(rng.integers(2**32, size=self._size).tolist()):
            episode = self._episodes[row] = self._episodes[row] or _Simulated(
                seed, rules.start(seed)
            )
            states.append(episode.state)
        root = self.model.roots(states, rules.frames(states))
        logits: FloatArray = np.nan_to_num(root.prior_logits, neginf=-ILLEGAL_PENALTY)
        return RootOutput(logits, root.value), rules.legal(states)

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
