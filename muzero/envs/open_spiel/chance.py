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


class _Event:
    """The outcomes of a chance node, prepared for sampling."""

    def __init__(self, outcomes: Outcomes) -> None:
        self.outcomes = outcomes
        self.possible = [(outcome, share) for outcome, share in outcomes if share > 0.0]
        self.limits = list(accumulate(share for _, share in self.possible[:-1]))
        """The cumulative probabilities between the possible outcomes."""


_EVENTS: dict[int, _Event] = {}
"""The latest event with each number of outcomes. Five dice have 7,776, and recur in every turn."""


def _event_of(state: pyspiel.State) -> _Event:
    outcomes = state.chance_outcomes()
    event = _EVENTS.get(len(outcomes))
    if event is None or event.outcomes != outcomes:
        event = _EVENTS[len(outcomes)] = _Event(outcomes)
    return event


class SharedChance:
    """Gives each move the same outcomes, if the same ones are possible.

    An event with no more outcomes than draws gets all of them, with their true probabilities. Any
    other gets evenly spaced quantiles with a random offset (systematic sampling), which is
    unbiased. Events that follow share the draws of their branch in the same way.
    """

    def __init__(self, draws: Draws) -> None:
        self._draws = draws
        self._known: dict[tuple[_Event, Draws], tuple[list[_Branch], bool]] = {}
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
            key = _event_of(state), draws
            if key not in self._known:
                self._known[key] = self._branches(*key)
            (*others, last), is_sampled = self._known[key]
            self._has_sampled |= is_sampled
            for outcome, share, later in others:
                self._resolve(state.child(outcome), weight * share, later, states, weights)
            state.apply_action(last.outcome)
            weight *= last.weight
            draws = last.draws
        states.append(state)
        weights.append(weight)

    def _branches(self, event: _Event, draws: Draws) -> tuple[list[_Branch], bool]:
        """Returns the outcomes to follow, and whether they are a sample."""
        rng, count = Random(draws.key), draws.size
        shares, limits = event.possible, event.limits
        if is_sampled := len(shares) > count:
            offset = rng.random()
            hits = Counter(bisect(limits, (index + offset) / count) for index in range(count))
            shares = [(shares[index][0], hit / count) for index, hit in hits.items()]
        branches = [
            _Branch(outcome, share, Draws(max(round(share * count), 1), rng.getrandbits(62)))
            for outcome, share in shares
        ]
        return branches, is_sampled
