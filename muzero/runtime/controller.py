"""The fleet controller, which sets the split of work, the prefetch depth and the worker count.

A decision depends only on the statistics of the last interval and on a small state. The controller
uses no clock, no I/O and no Ray.

Self-play gets the workers that the learner's demand requires (feed-forward from measured rates),
corrected by the rate limiter's error (proportional and integral terms). Reanalyze gets what the
target freshness requires, and the remainder goes to whichever has the larger error. Inside the
limiter's band, that error is the limiter's own. At the edges of the band, it is the time that the
learner or self-play has to wait.
"""

import json
import math
from dataclasses import asdict
from pathlib import Path
from typing import Any, NamedTuple

from muzero.runtime.fleet.controller_data import Decision, Perceived
from muzero.runtime.fleet.demand import (
    HEADROOM,
    HYSTERESIS,
    WAIT_TOLERATED,
    Demand,
    Need,
    limiter_pressure,
)

__all__ = [
    "Controller",
    "Decision",
    "Perceived",
    "Replayed",
    "record",
    "replay_decisions",
    "start_record",
]

STEP = 0.10
"""Largest change per decision, as a fraction of all workers (but at least one worker)."""
MEMORY_HIGH, MEMORY_LOW = 0.90, 0.80
"""Memory counts as low from when its use exceeds the first until it falls below the second."""
_STATE = ("share", "threads", "prefetch", "wished", "seen_workers", "memory_high")


class Controller:
    """Makes one decision per interval.

    Example:
        >>> controller = Controller(max_workers=8, reanalyzes=True)
        >>> decision = controller.decide(perceived)

    Args:
        max_workers: Maximum number of workers to request.
        reanalyzes: Whether to divide the workers' time between self-play and reanalyze. Otherwise
            self-play runs whenever the rate limiter allows it.
        min_selfplay_share: Minimum fraction for self-play, so that exploration never stops.
        assembly_threads: Initial number of concurrent batch requests, which can grow to
            `max_assembly_threads`.
        prefetch: Initial depth of the learner's queue, which can grow to `max_prefetch`.
        cpus_per_worker: Cores per worker. Only with `autoscales` are more workers requested than
            fit on the live cores.
    """

    def __init__(
        self,
        *,
        max_workers: int,
        reanalyzes: bool,
        min_selfplay_share: float = 0.125,
        assembly_threads: int = 1,
        max_assembly_threads: int = 8,
        prefetch: int = 4,
        max_prefetch: int = 16,
        cpus_per_worker: float = 1.0,
        autoscales: bool = False,
    ) -> None:
        """Raises ValueError for settings out of range."""
        self._settings = {name: value for name, value in locals().items() if name != "self"}
        if max_workers < 1:
            raise ValueError(f"max_workers is {max_workers}; it must be at least 1")
        if not 0.0 < min_selfplay_share <= 1.0:
            raise ValueError(
                f"min_selfplay_share is {min_selfplay_share}; it must be above 0 and at most 1"
            )
        if not 1 <= assembly_threads <= max_assembly_threads:
            raise ValueError(
                f"assembly_threads is {assembly_threads}; it must be between 1 and "
                f"max_assembly_threads={max_assembly_threads}"
            )
        if not assembly_threads <= prefetch <= max_prefetch:
            raise ValueError(
                f"prefetch is {prefetch}; it must be between "
                f"assembly_threads={assembly_threads} and max_prefetch={max_prefetch}"
            )
        if not (math.isfinite(cpus_per_worker) and cpus_per_worker > 0.0):
            raise ValueError(f"cpus_per_worker is {cpus_per_worker}; it must be above 0")
        self._share = max(0.5, min_selfplay_share) if reanalyzes else 1.0
        self._demand = Demand()
        self._threads, self._prefetch = assembly_threads, prefetch
        self._wished = self._seen_workers = 0
        self._memory_high = False

    @property
    def settings(self) -> dict[str, Any]:
        """The constructor's arguments."""
        return dict(self._settings)

    def decide(self, perceived: Perceived) -> Decision:
        """Returns the decision for the next interval. Non-finite statistics count as unknown."""
        stats = perceived.cleaned()
        self._note_workers(stats.num_workers)
        if stats.seconds <= 0.0:
            return self._decision(["no time has passed"])
        self._demand.note(stats)
        pressure = limiter_pressure(stats, self._share)
        need = self._demand.need(stats, self._share, pressure)
        reasons = [self._move_share(stats, need, pressure)]
        self._watch_memory(stats.memory_fraction)
        reasons += self._move_assembly(stats)
        reasons += self._move_workers(stats, need)
        return self._decision([reason for reason in reasons if reason])

    def _move_share(self, stats: Perceived, need: Need, pressure: float) -> str:
        """Changes self-play's fraction by at most one step, and returns the reason."""
        if not self._settings["reanalyzes"]:
            return "self-play runs whenever the rate limiter allows it"
        if stats.num_workers < 1:
            return "no worker is alive, so the split stays"
        step = max(1.0 / stats.num_workers, STEP)
        if need.selfplay is None:
            if pressure <= 0.0:
                return "rates are not known yet, so the split stays"
            self._share = min(1.0, self._share + step)
            return (
                "the learner waits for the limiter at unknown rates, so self-play gets "
                f"{self._share:.0%}"
            )
        least: float = self._settings["min_selfplay_share"]
        aim = need.selfplay / stats.num_workers
        target = min(max(aim, least), 1.0)
        old = self._share
        holds = abs(aim / old - 1.0) <= HYSTERESIS or target == old
        if not holds:
            self._share = min(max(target, old - step), old + step)
        at_end = old >= 1.0 if pressure > 0.0 else old <= least
        if self._share != old or (pressure != 0.0 and at_end):
            self._demand.reset_integral()
        else:
            self._demand.integrate(pressure, stats.seconds)
        if self._share == old:
            return f"demand requires {aim:.0%} self-play, so {old:.0%} stays"
        return (
            f"demand requires {aim:.0%} self-play, so it goes from {old:.0%} to {self._share:.0%}"
        )

    def _watch_memory(self, fraction: float) -> None:
        """Tracks low memory, with hysteresis between `MEMORY_HIGH` and `MEMORY_LOW`."""
        if fraction > MEMORY_HIGH:
            self._memory_high = True
        elif fraction < MEMORY_LOW:
            self._memory_high = False

    def _move_assembly(self, stats: Perceived) -> list[str]:
        """Raises the number of concurrent requests or the queue depth if the learner waits."""
        reasons = []
        waits = stats.wait_fractions
        if self._memory_high:
            return []
        if waits.get("assembly", 0.0) > WAIT_TOLERATED:
            self._threads = min(self._threads + 1, self._settings["max_assembly_threads"])
            self._prefetch = max(self._prefetch, self._threads)
            reasons.append(
                f"the learner waits for assembly, so {self._threads} batches are made at once"
            )
        if waits.get("transfer", 0.0) > WAIT_TOLERATED:
            self._prefetch = min(self._prefetch + 1, self._settings["max_prefetch"])
            reasons.append(
                f"the learner waits for transfers, so {self._prefetch} batches are held ready"
            )
        return reasons

    def _note_workers(self, alive: int) -> None:
        """Raises the requested count when workers join. Lost workers remain requested."""
        if alive > self._seen_workers:
            self._wished = max(self._wished, alive)
        self._seen_workers = alive
        self._wished = min(max(self._wished, 1), self._settings["max_workers"])

    def _move_workers(self, stats: Perceived, need: Need) -> list[str]:
        """Requests fewer workers if memory is low or they are idle, and more if work is waiting."""
        alive, old = stats.num_workers, self._wished
        step = max(1, int(STEP * old))
        # Reanalyze stops at its target, so the fraction stays just below it.
        fresh = stats.fresh_fraction >= (1.0 - WAIT_TOLERATED) * stats.fresh_fraction_target
        stale = stats.fresh_fraction < (1.0 - HYSTERESIS) * stats.fresh_fraction_target
        stale &= stats.idle_fraction <= HYSTERESIS  # more workers would idle as well
        waits = stats.wait_fractions
        short = waits.get("limiter", 0.0) + waits.get("reanalyze", 0.0) > WAIT_TOLERATED
        if self._memory_high:
            if stats.memory_fraction > MEMORY_HIGH:
                self._wished = min(old, max(1, alive - max(1, int(STEP * alive))))
                return [
                    f"memory is at {stats.memory_fraction:.0%}, so {self._wished} workers are "
                    "requested"
                ]
        elif stats.wait_fraction <= WAIT_TOLERATED and fresh and stats.idle_fraction > HYSTERESIS:
            busy = math.ceil(alive * (1.0 - stats.idle_fraction + HEADROOM - 1.0))
            self._wished = max(1, min(old, max(busy, old - step)))
            if self._wished < old:
                return [
                    f"the learner is busy, targets are fresh and {stats.idle_fraction:.0%} of "
                    f"the workers are idle, so {self._wished} are requested"
                ]
        elif (short or stale) and need.selfplay is not None:
            wanted = need.selfplay + need.reanalyze
            if (starved := waits.get("reanalyze", 0.0)) > WAIT_TOLERATED:
                wanted = max(wanted, alive / max(1.0 - starved, STEP))
            most: float = self._settings["max_workers"]
            if not self._settings["autoscales"]:
                most = min(most, max(alive, stats.num_cpus // self._settings["cpus_per_worker"]))
            if wanted > (1.0 + HYSTERESIS) * old:
                self._wished = max(old, int(min(wanted + 1.0, old + step, most)))
            if self._wished > old:
                return [f"{wanted:.0f} workers are needed, so {self._wished} are requested"]
        return []

    def _decision(self, reasons: list[str]) -> Decision:
        return Decision(
            selfplay_share=self._share,
            assembly_threads=self._threads,
            prefetch=self._prefetch,
            num_workers=self._wished,
            reason="; ".join(reasons),
        )

    def state(self) -> dict[str, Any]:
        """Returns the JSON-serializable state for `restore`."""
        own = {name: getattr(self, "_" + name) for name in _STATE}
        return own | {"demand": asdict(self._demand)}

    def restore(self, state: dict[str, Any]) -> None:
        """Restores the result of `state`, keeping this controller's settings."""
        for name in _STATE:
            setattr(self, "_" + name, state[name])
        self._demand = Demand(**state["demand"])


def start_record(controller: Controller) -> dict[str, Any]:
    """Returns the line of controller.jsonl that holds a process's initial settings and state."""
    return {"settings": controller.settings, "state": controller.state()}


def record(perceived: Perceived, decision: Decision) -> dict[str, Any]:
    """Returns the line of controller.jsonl for one decision."""
    return {"perceived": asdict(perceived), "decision": asdict(decision)}


class Replayed(NamedTuple):
    """A recorded decision, and the one that the current code makes from the same inputs."""

    line: int
    """Line number in the file, starting at 1."""
    perceived: Perceived
    recorded: Decision
    decided: Decision


def replay_decisions(path: Path) -> list[Replayed]:
    """Recomputes the decisions in a controller.jsonl from their recorded inputs.

    A resumed run has several start lines, each of which resets the controller's state.

    Raises:
        ValueError: The first line is not a start line, or a later one is not a decision.
    """
    replayed: list[Replayed] = []
    controller: Controller | None = None
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), start=1):
        row = json.loads(line)
        if "settings" in row:
            controller = Controller(**row["settings"])
            controller.restore(row["state"])
        elif controller is None or "perceived" not in row:
            expected = "a decision" if controller else "the settings that a process starts with"
            raise ValueError(
                f"{path}, line {number}: expected {expected}, found "
                f"{', '.join(map(str, row))}; is this a controller.jsonl from its first line "
                "on?"
            )
        else:
            perceived = Perceived(**row["perceived"])
            decision = Decision(**row["decision"])
            replayed.append(Replayed(number, perceived, decision, controller.decide(perceived)))
    return replayed
