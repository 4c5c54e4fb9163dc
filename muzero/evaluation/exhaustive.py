"""The optimal episode of a small instance, by dynamic programming over all of its states.

States are compared by the environment's whole state, because a reward may depend on more than the
observation shows.

Shapes: `n` states, `A` actions.
"""

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import numpy.typing as npt

if TYPE_CHECKING:
    from muzero.envs.gym.rules import GymRules, GymState, Outcome

END = -1
"""The successor of a move that ends the episode."""
MAX_ENTRIES = 10_000_000
"""Limits the memory of the graph, and that of the best actions for each number of moves left."""


class Graph(NamedTuple):
    """All moves of an instance. State 0 is the start."""

    successors: npt.NDArray[np.int64]
    """`[n, A]`."""
    rewards: npt.NDArray[np.float64]
    """`[n, A]`, minus infinity for illegal actions."""


class ExhaustiveSearch:
    """Enumerates the states that an episode of at most `max_moves` can reach.

    Args:
        max_copies: Most copies of the environment to hold at once.
        is_due: Returns True once the search has to give up.
    """

    def __init__(
        self, rules: "GymRules", max_moves: int, max_copies: int, is_due: Callable[[], bool]
    ) -> None:
        self._rules = rules
        self._max_moves = max_moves
        self._max_copies = max_copies
        self._is_due = is_due
        self.num_steps = 0
        """Steps of copies so far."""

    def run(self, start: "GymState") -> list[int] | None:
        """Returns the optimal actions; None if a move has chance, or time or memory runs out."""
        graph = self._enumerate(start)
        return None if graph is None else self._best_actions(graph)

    def _enumerate(self, start: "GymState") -> Graph | None:
        """Expands each state once, in breadth-first order."""
        rules = self._rules
        num_actions = rules.spec.num_actions
        frontier = deque([(start, 0)])
        indices: dict[object, int] = {None: 0}
        successors = []
        rewards = []
        while frontier:
            if len(frontier) > self._max_copies or len(indices) * num_actions > MAX_ENTRIES:
                return None
            state, depth = frontier.popleft()
            successors.append(np.full(num_actions, END))
            rewards.append(np.full(num_actions, -np.inf))
            for action in np.flatnonzero(rules.legal([state])[0]).tolist():
                # Two seeds per move, since chance on any line would void the proof.
                outcome = rules.step(state, action, self.num_steps)
                repeated = rules.step(state, action, self.num_steps + 1)
                self.num_steps += 2
                digest = self._digest(outcome)
                has_chance = outcome.appearance != repeated.appearance or digest != self._digest(
                    repeated
                )
                if has_chance or self._is_due():
                    return None

                rewards[-1][action] = outcome.reward
                if outcome.state is None or outcome.truncated or depth + 1 == self._max_moves:
                    continue
                key = digest or object()  # a state without a digest equals no other
                if key not in indices:
                    indices[key] = len(indices)
                    frontier.append((outcome.state, depth + 1))
                successors[-1][action] = indices[key]
        return Graph(np.stack(successors), np.stack(rewards))

    def _digest(self, outcome: "Outcome") -> bytes | None:
        return None if outcome.state is None else self._rules.copier.digest(outcome.state.snapshot)

    def _best_actions(self, graph: Graph) -> list[int] | None:
        """Solves the graph for 1, 2, ... moves left, until more moves change no value."""
        states = np.arange(len(graph.rewards))
        values = np.zeros(len(states))
        policies = [graph.rewards.argmax(1)]
        while len(policies) <= self._max_moves:
            if self._is_due() or len(policies) * len(states) > MAX_ENTRIES:
                return None
            qvalues = graph.rewards + np.where(
                graph.successors == END, 0.0, values[graph.successors]
            )
            best = qvalues.max(1)
            # In a tie, keep the action that needs fewer moves.
            is_tied = qvalues[states, policies[-1]] == best
            policies.append(np.where(is_tied, policies[-1], qvalues.argmax(1)))
            if np.array_equal(best, values):
                break
            values = best

        actions: list[int] = []
        state = 0
        while state != END and (moves_left := self._max_moves - len(actions)):
            actions.append(int(policies[min(moves_left, len(policies) - 1)][state]))
            state = graph.successors[state, actions[-1]]
        return actions
