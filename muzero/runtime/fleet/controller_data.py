"""The controller's inputs and outputs, as JSON-serializable values."""

import math
from dataclasses import dataclass, fields
from typing import Any, Self


@dataclass(frozen=True, slots=True, kw_only=True)
class Perceived:
    """The fleet's statistics over one interval.

    Rates and fractions that could not be measured are 0, which the controller treats as unknown.
    """

    seconds: float
    """Length of the interval."""
    num_workers: int
    """Search workers that are alive."""
    num_cpus: float
    """Cores of the live nodes."""
    learner_samples_per_second: float
    """Rate at which the learner consumed samples."""
    learner_busy_fraction: float
    """Fraction of time spent computing. The rate divided by this is the learner's capacity."""
    wait_fractions: dict[str, float]
    """Fraction of time that the learner waited: `limiter`, `assembly`, `transfer`, `reanalyze`."""
    selfplay_positions_per_second: float
    """Rate of one worker during self-play leases; 0 if unknown."""
    reanalyze_positions_per_second: float
    """Rate of one worker during reanalyze leases; 0 if unknown."""
    samples_per_insert: float
    """The limiter's target."""
    limiter_error: float
    """Samples by which the learner lags (positive) or leads (negative) the exact ratio."""
    error_buffer: float
    """Half width of the limiter's band, in samples."""
    insert_blocked_fraction: float
    """Fraction of the workers' time in which the rate limiter throttled self-play."""
    idle_fraction: float
    """Fraction of the workers' time without any work."""
    fresh_fraction: float
    """Fraction of the sampled targets that are fresh."""
    fresh_fraction_target: float
    """Its target; 0 if reanalyze is off."""
    num_unroll_steps: int
    """Unrolled steps K: a sample has K + 1 targets."""
    target_age_median: float
    """Median age of the sampled targets, in learner steps."""
    memory_fraction: float
    """Memory in use on the fullest host, 0 to 1."""

    @property
    def wait_fraction(self) -> float:
        """Fraction of time that the learner waited, for any cause."""
        return math.fsum(self.wait_fractions.values())

    def cleaned(self) -> Self:
        """Returns a copy with non-finite and invalid negative values replaced by 0."""
        row: dict[str, Any] = {}
        for each in fields(self):
            value = getattr(self, each.name)
            if isinstance(value, dict):
                row[each.name] = {cause: _fraction(share) for cause, share in value.items()}
            elif each.name.endswith("_fraction") or each.name == "fresh_fraction_target":
                row[each.name] = _fraction(value)
            elif each.name == "limiter_error":
                row[each.name] = value if math.isfinite(value) else 0.0
            else:
                row[each.name] = max(value, 0) if math.isfinite(value) else 0
        return type(self)(**row)


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """The settings that the supervisor applies until the next decision."""

    selfplay_share: float
    """Fraction of the work time for self-play; the rest is for reanalyze."""
    assembly_threads: int
    """Number of concurrent batch requests."""
    prefetch: int
    """Depth of the learner's queue of ready batches."""
    num_workers: int
    """Requested number of search workers."""
    reason: str
    """An explanation for the log."""


def _fraction(value: float) -> float:
    return min(max(value, 0.0), 1.0) if math.isfinite(value) else 0.0
