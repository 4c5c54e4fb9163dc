"""The errors of a learned model on new positions: their sums, and the rates that follow."""

from dataclasses import dataclass, fields
from typing import NamedTuple, Self

MIN_WINS = 16
"""With fewer winning moves, the fraction that the model misses is not reported."""
LIMITS = {
    "policy_error": 0.15,
    "reward_error": 0.75,
    "missed_wins": 0.35,
    "regret": 0.25,
    "value_error": 1.2,
    "wrong_legal": 0.05,
}
"""The rates of an accurate model. Wrong states count only through their effects on the search: a
model may safely ignore a move counter, for example.
"""
_CLAUSES = {
    "wrong_states": "gets {:.0%} of the next states wrong",
    "policy_error": "misplaces {:.0%} of the next policy",
    "reward_error": "is off by {:.0%} of the rewards",
    "missed_wins": "misses {:.0%} of the winning moves",
    "regret": "loses {:.0%} of the best move's advantage",
    "value_error": "has {:.1f} times the error in a move's value that ignoring the move has",
    "wrong_legal": "gets the legal moves wrong after {:.0%} of the moves",
}


@dataclass(slots=True)
class ModelErrors:
    """Sums over the moves that `ModelCheck` has compared with what really followed."""

    checked_positions: int = 0
    check_work: int = 0
    """Network evaluations, in the unit of the search's simulations, including skipped ones."""
    checked_states: int = 0
    """Next states, in a game without chance."""
    wrong_states: int = 0
    misplaced_policy: float = 0.0
    """Total variation distances of the policies at the predicted and the real next states."""
    checked_rewards: float = 0.0
    """Absolute values of the real rewards."""
    wrong_rewards: float = 0.0
    """Absolute errors of the predicted ones, as far as they reach the Q-values."""
    checked_wins: int = 0
    """Moves that win at once."""
    missed_wins: int = 0
    choice_gain: float = 0.0
    """How much the best move by the rules is worth more than a random one."""
    choice_loss: float = 0.0
    """How much it is worth more than the best move by the model."""
    value_noise: float = 0.0
    """Without copies: squared differences between a move's real result and its position's value."""
    wrong_values: float = 0.0
    """Those between that result and the predicted one."""
    checked_masks: int = 0
    """Next states, if the agent's search relies on their predicted legal moves."""
    wrong_masks: int = 0

    def since(self, before: "ModelErrors") -> "ModelErrors":
        """Returns what has been added to `before`."""
        names = (each.name for each in fields(ModelErrors))
        return ModelErrors(**{x: getattr(self, x) - getattr(before, x) for x in names})


class ErrorRates(NamedTuple):
    """The metrics `model/*`. Each is None if it could not be measured."""

    wrong_states: float | None = None
    policy_error: float | None = None
    reward_error: float | None = None
    missed_wins: float | None = None
    regret: float | None = None
    value_error: float | None = None
    wrong_legal: float | None = None

    @classmethod
    def of(cls, sums: ModelErrors) -> Self:
        """Divides each error by what it was measured on."""
        num_wins = sums.checked_wins if sums.checked_wins >= MIN_WINS else 0
        return cls(
            wrong_states=_ratio(sums.wrong_states, sums.checked_states),
            policy_error=_ratio(sums.misplaced_policy, sums.checked_states),
            reward_error=_ratio(sums.wrong_rewards, sums.checked_rewards),
            missed_wins=_ratio(sums.missed_wins, num_wins),
            regret=_ratio(sums.choice_loss, sums.choice_gain),
            value_error=_ratio(sums.wrong_values, sums.value_noise),
            wrong_legal=_ratio(sums.wrong_masks, sums.checked_masks),
        )

    @property
    def measured(self) -> dict[str, float]:
        """The rates that are not None, by name."""
        return {name: rate for name, rate in self._asdict().items() if rate is not None}

    def faults(self, leniency: float = 1.0) -> "ErrorRates":
        """Returns only the rates that exceed `leniency` times their `LIMITS`."""
        rates = self.measured
        return ErrorRates(
            **{x: rates[x] for x, most in LIMITS.items() if rates.get(x, 0.0) > leniency * most}
        )

    def __str__(self) -> str:
        """Continues a sentence whose subject is the model."""
        *others, last = (_CLAUSES[name].format(rate) for name, rate in self.measured.items())
        return f"{', '.join(others)} and {last}" if others else last


def _ratio(error: float, total: float) -> float | None:
    # Noise in sampled outcomes can make a sum of losses negative.
    return max(error / total, 0.0) if total > 0 else None
