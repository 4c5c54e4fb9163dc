"""Estimates the workers needed, from measured rates and the rate limiter's error."""

import math
from dataclasses import dataclass
from typing import NamedTuple

from muzero.runtime.fleet.controller_data import Perceived

WAIT_TOLERATED = 0.02
"""Fraction of time that the learner may wait before the controller reacts."""
BLOCKED_TOLERATED = 0.05
"""Fraction of the workers' time that self-play may be throttled before it gets less."""
HYSTERESIS = 0.10
"""Smaller relative changes of a control variable are not applied."""
HEADROOM = 1.05
"""Target ratio of self-play to demand. A surplus is just throttled; a shortage stalls learning."""
_BAND_GAIN, _INTEGRAL_GAIN, _DECAY = 0.03, 0.5, 0.8
_INTEGRAL_BOUND = 2.0 * HYSTERESIS  # just enough to overcome the hysteresis, which limits wind-up
_NOMINAL_SECONDS = 10.0
_SMOOTHING = 0.5
_MAX_WORKERS = 1e12


class Need(NamedTuple):
    """Numbers of workers needed, which may exceed those available."""

    selfplay: float | None
    """None while a rate is unknown."""
    reanalyze: float


@dataclass(slots=True)
class Demand:
    """Tracks smoothed rates and the integral of the limiter's error."""

    integral: float = 0.0
    demand: float = 0.0
    """Samples/s that the learner could take; 0 until it is known."""
    selfplay_rate: float = 0.0
    reanalyze_rate: float = 0.0
    """Positions/s of one worker; 0 until they are known."""

    def note(self, stats: Perceived) -> None:
        """Updates the smoothed rates. A rate that was not measured keeps its value."""

        def smooth(old: float, new: float) -> float:
            if not 0.0 < new < math.inf:
                return old
            return new if old == 0.0 else old + _SMOOTHING * (new - old)

        taken, busy = stats.learner_samples_per_second, stats.learner_busy_fraction
        self.demand = smooth(self.demand, taken / busy if busy > 1e-3 else 0.0)
        self.selfplay_rate = smooth(self.selfplay_rate, stats.selfplay_positions_per_second)
        self.reanalyze_rate = smooth(self.reanalyze_rate, stats.reanalyze_positions_per_second)

    def need(self, stats: Perceived, selfplay_share: float, pressure: float) -> Need:
        """Returns the workers needed, from feed-forward and feedback terms.

        The limiter determines whether self-play needs more or less than it has, and the rates
        determine how much. Spare workers go to the kind of work with the larger error, up to what
        that error calls for.
        """
        per_worker = stats.samples_per_insert * self.selfplay_rate
        reanalyze = staleness = lag = 0.0
        if stats.fresh_fraction_target > 0.0:
            staleness = max(0.0, 1.0 - stats.fresh_fraction / stats.fresh_fraction_target)
            if self.reanalyze_rate > 0.0:
                targets = self.demand * (stats.num_unroll_steps + 1)
                reanalyze = min(
                    stats.fresh_fraction_target * targets / self.reanalyze_rate, _MAX_WORKERS
                )
        if per_worker <= 0.0 or self.demand <= 0.0:
            return Need(None, reanalyze)
        if stats.error_buffer > 0.0:
            lag = min(max(stats.limiter_error / stats.error_buffer, -1.0), 1.0)
        wanted = HEADROOM * self.demand / per_worker * math.exp(-_BAND_GAIN * lag)
        present = selfplay_share * stats.num_workers
        if pressure > 0.0:
            selfplay = max(wanted, present * (1.0 + pressure))
        elif pressure < 0.0:
            # Stay above what the rates require: throttled time is reported one lease late, and
            # reanalyze has used it.
            selfplay = min(present, max(wanted, HEADROOM * present * (1.0 + pressure)))
        else:  # inside the band: move only towards its upper half, where a surplus is throttled
            selfplay = max(present, wanted) if lag < 0.0 else present
        selfplay = min(selfplay * math.exp(self.integral), _MAX_WORKERS)
        rest = stats.num_workers - selfplay - reanalyze
        if rest > 0.0 and pressure > staleness:
            selfplay += min(rest, pressure * selfplay)
        return Need(selfplay, reanalyze)

    def integrate(self, pressure: float, seconds: float) -> None:
        """Accumulates the shortage of an interval with an unchanged split, or decays the sum.

        Surpluses are not accumulated. They cost nothing, because reanalyze uses throttled time.
        """
        intervals = min(seconds / _NOMINAL_SECONDS, 3.0)
        if pressure == 0.0:
            self.integral *= _DECAY**intervals
            return
        grown = self.integral + _INTEGRAL_GAIN * pressure * intervals
        self.integral = min(max(grown, 0.0), _INTEGRAL_BOUND)

    def reset_integral(self) -> None:
        """Clears the integral after the split has moved, or at its limit to prevent wind-up."""
        self.integral = 0.0


def limiter_pressure(stats: Perceived, selfplay_share: float) -> float:
    """Returns the error beyond the limiter's band: up to 1 for too little self-play, down to -1."""
    waits = stats.wait_fractions.get("limiter", 0.0)
    if waits > WAIT_TOLERATED:
        return min(waits / max(1.0 - waits, 1e-9), 1.0)
    # Throttled workers that idled had nothing to reanalyze, so less self-play would not help.
    throttled = stats.insert_blocked_fraction - stats.idle_fraction
    surplus = throttled / selfplay_share
    if throttled > BLOCKED_TOLERATED and surplus > HEADROOM - 1.0 + HYSTERESIS:
        return -min(surplus, 1.0)
    return 0.0
