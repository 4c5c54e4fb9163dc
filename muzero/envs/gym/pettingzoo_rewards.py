"""Finds the rewards of one move in the two dictionaries that a PettingZoo game keeps them in."""

import math
from collections import defaultdict
from collections.abc import Sequence
from math import isclose
from typing import Any, NamedTuple

Pair = tuple[float, float]
"""One number for each player, in the order of `possible_agents`."""
_NOTHING = (0.0, 0.0)


class NotZeroSum(ValueError):
    """The rewards of a move in a two-player game do not cancel."""


def is_zero_sum(rewards: Pair) -> bool:
    """Returns whether the rewards cancel, up to rounding errors.

    Raises:
        ValueError: A reward is not finite, which says nothing about the kind of game.
    """
    if not all(map(math.isfinite, rewards)):
        raise ValueError(f"a reward is not finite: the players got {list(rewards)}")
    return abs(sum(rewards)) <= 1e-6 * max(map(abs, rewards))


class RewardRecord(NamedTuple):
    """A game's `rewards` and `_cumulative_rewards`, and how it has used them in this episode.

    By PettingZoo's convention, `step` zeroes the mover's cumulative reward, sets `rewards`, and
    adds them to the cumulative ones, which `last()` returns. Games also work in a plain loop if
    they clear `rewards` before `step` returns, leave old values in it, never zero the cumulative
    reward, or use only one of the dictionaries.
    """

    rewards: Pair = _NOTHING
    cumulative: Pair = _NOTHING
    has_set_rewards: bool = False
    has_accumulated: bool = False

    def updated(self, game: Any, players: Sequence[Any]) -> "RewardRecord":
        """Returns the record after a reset or a step of `game`."""
        rewards, cumulative = (
            _pair(getattr(game, name, {}), players) for name in ("rewards", "_cumulative_rewards")
        )
        return RewardRecord(
            rewards,
            cumulative,
            self.has_set_rewards or any(rewards),
            self.has_accumulated or any(cumulative),
        )

    def since(self, before: "RewardRecord", mover: int) -> Pair:
        """Returns the rewards of the move that `mover` made between `before` and this record."""
        change = [now - old for now, old in zip(self.cumulative, before.cumulative, strict=True)]
        if_kept = change[0], change[1]
        change[mover] = self.cumulative[mover]
        if_zeroed = change[0], change[1]
        if any(self.rewards):
            is_left_over = (
                self.has_accumulated
                and before.rewards == self.rewards != self.cumulative
                and _NOTHING in (if_zeroed, if_kept)
            )
            return _NOTHING if is_left_over else self.rewards
        # Where both readings are zero-sum, the mover had nothing before, so they are equal.
        if is_zero_sum(if_zeroed):
            return if_zeroed
        # A game that sets `rewards` may have overwritten the cumulative ones with them.
        return _NOTHING if self.has_set_rewards else if_kept


def _pair(values: Any, players: Sequence[Any]) -> Pair:
    first, second = (float(values.get(player, 0.0)) for player in players)
    return first, second


class RewardLedger:
    """Pays each agent of an AEC game what it has earned in this episode, exactly once.

    The cumulative reward that `last()` returns is trusted, unless the game never fills it or never
    zeroes it. The sum of `rewards` since the agent's last payment is then paid instead.
    """

    def __init__(self) -> None:
        self._total: dict[Any, float] = defaultdict(float)
        self._unpaid: dict[Any, float] = defaultdict(float)
        self._has_set_rewards = self._has_accumulated = self._has_zeroed = False

    def update(self, game: Any) -> None:
        """Records the move that a live agent has just made."""
        for agent, reward in getattr(game, "rewards", {}).items():
            if reward:
                self._total[agent] += float(reward)
                self._unpaid[agent] += float(reward)
                self._has_set_rewards = True
        self._has_accumulated = self._has_accumulated or any(_cumulative(game).values())

    def pay(self, agent: Any, cumulative: float) -> float:
        """Returns the reward of an agent whose turn has come, given that of `last()`."""
        unpaid = self._unpaid.pop(agent, 0.0)
        if not (self._has_accumulated or cumulative):
            return unpaid
        if not isclose(cumulative, self._total[agent], rel_tol=1e-5, abs_tol=1e-5 * abs(unpaid)):
            self._has_zeroed = True
        return cumulative if self._has_zeroed else unpaid

    def pay_out_of_turn(self, game: Any, agent: Any) -> float:
        """Returns the reward of an agent that has no further turn."""
        cumulative = _cumulative(game)
        if agent not in cumulative:
            return self._unpaid.pop(agent, 0.0)
        reward, cumulative[agent] = float(cumulative[agent]), 0  # as its next step would
        # A converted Parallel game keeps the paid reward until the round ends.
        is_paid = self._has_set_rewards and not self._unpaid[agent]
        return 0.0 if is_paid else self.pay(agent, reward)


def _cumulative(game: Any) -> dict[Any, Any]:
    """Returns the dictionary from which `last()` takes an agent's reward."""
    return getattr(game, "_cumulative_rewards", {})
