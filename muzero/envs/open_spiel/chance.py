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
        self._known: dict[Draws, tuple[Outcomes, list[_Branch], bool]] = {}
        self._has_sampled = False

    def resolve(
        self, state: pyspiel.State, states: list[pyspiel.State], weights: list[float]
    ) -> tuple[int, bool]:
        """Appends the results of `state`, which it modifies.

        Returns:
            Their number, and whether an outcome was left out.
        """
        before = len(states)
        self._has_sampled = False
        self._resolve(state, 1.0, self._draws, states, weights)
        return len(states) - before, self._has_sampled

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
                known = self._known[draws] = outcomes, *self._branches(outcomes, draws)
            self._has_sampled |= known[2]
            *others, last = known[1]
            for outcome, share, later in others:
                self._resolve(state.child(outcome), weight * share, later, states, weights)
            state.apply_action(last.outcome)
            weight *= last.weight
            draws = last.draws
        states.append(state)
        weights.append(weight)

    def _branches(self, outcomes: Outcomes, draws: Draws) -> tuple[list[_Branch], bool]:
        """Returns the outcomes to follow, and whether they are a sample."""
        rng, count = Random(draws.key), draws.size
        shares = [(outcome, share) for outcome, share in outcomes if share > 0.0]
        if is_sampled := len(shares) > count:
            limits = list(accumulate(share for _, share in shares[:-1]))
            offset = rng.random()
            hits = Counter(bisect(limits, (index + offset) / count) for index in range(count))
            shares = [(shares[index][0], hit / count) for index, hit in hits.items()]
        branches = [
            _Branch(outcome, share, Draws(max(round(share * count), 1), rng.getrandbits(62)))
            for outcome, share in shares
        ]
        return branches, is_sampled
