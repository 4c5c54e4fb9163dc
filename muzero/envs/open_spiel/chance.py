"""Resolves the chance events after the moves of one OpenSpiel position with shared samples."""

from bisect import bisect
from collections import Counter
from itertools import accumulate
from random import Random
from typing import NamedTuple

import pyspiel

from muzero.envs.states import Draws

Outcomes = list[tuple[int, float]]
"""The outcomes of a chance node with their probabilities."""


class _Branch(NamedTuple):
    outcome: int
    weight: float
    draws: Draws
    """For the chance events that follow it."""


class SharedChance:
    """Gives each move the same outcomes, if the same ones are possible.

    An event with no more outcomes than draws gets all of them, with their true probabilities. Any
    other gets evenly spaced quantiles with a random offset (systematic sampling), which is
    unbiased. Events that follow share the draws of their branch in the same way.
    """

    def __init__(self, draws: Draws) -> None:
        self._draws = draws
        self._known: dict[Draws, tuple[Outcomes, list[_Branch]]] = {}
        self.has_sampled = False
        """Whether it has left out an outcome."""

    def resolve(
        self, state: pyspiel.State, states: list[pyspiel.State], weights: list[float]
    ) -> int:
        """Appends the results of `state`, which it modifies, and returns their number."""
        before = len(states)
        self._resolve(state, 1.0, self._draws, states, weights)
        return len(states) - before

    def _resolve(
        self,
        state: pyspiel.State,
        weight: float,
        draws: Draws,
        states: list[pyspiel.State],
        weights: list[float],
    ) -> None:
        while state.is_chance_node():
            outcomes = state.chance_outcomes()
            known = self._known.get(draws)
            if known is None or known[0] != outcomes:
                known = self._known[draws] = outcomes, self._branches(outcomes, draws)
            *others, last = known[1]
            for outcome, share, later in others:
                self._resolve(state.child(outcome), weight * share, later, states, weights)
            state.apply_action(last.outcome)
            weight *= last.weight
            draws = last.draws
        states.append(state)
        weights.append(weight)

    def _branches(self, outcomes: Outcomes, draws: Draws) -> list[_Branch]:
        rng, count = Random(draws.key), draws.count
        shares = [(outcome, share) for outcome, share in outcomes if share > 0.0]
        if len(shares) > count:
            self.has_sampled = True
            limits = list(accumulate(share for _, share in shares[:-1]))
            offset = rng.random()
            hits = Counter(bisect(limits, (index + offset) / count) for index in range(count))
            shares = [(shares[index][0], hit / count) for index, hit in hits.items()]
        return [
            _Branch(outcome, share, Draws(max(round(share * count), 1), rng.getrandbits(62)))
            for outcome, share in shares
        ]
