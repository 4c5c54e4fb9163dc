"""Finds the rewards of one move in the two dictionaries that a PettingZoo game keeps them in."""

from collections.abc import Sequence
from typing import Any, NamedTuple

Pair = tuple[float, float]
"""One number for each player, in the order of `possible_agents`."""
_NOTHING = (0.0, 0.0)


class NotZeroSum(ValueError):
    """The rewards of a move in a two-player game do not cancel."""


def is_zero_sum(rewards: Pair) -> bool:
    """Returns whether the rewards cancel, up to rounding errors."""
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
