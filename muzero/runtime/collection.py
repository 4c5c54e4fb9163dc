"""Data collection: self-play and reanalyze leases, in this process or in a second one.

Both collectors do the same work with the same seeds, so the choice affects only the speed.
"""

import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

import torch

from mcts.compile_time import add_wait, compile_seconds
from muzero.config.schema import Config
from muzero.envs.task.conversion import deferred_warnings
from muzero.metrics import Stopwatch
from muzero.replay.episode import Segment
from muzero.replay.storage import RootPositions
from muzero.runtime.assembly.components import Builder
from muzero.runtime.child import Child
from muzero.selfplay import Totals
from muzero.selfplay.selfplay import copy_failure_of
from muzero.weights import Arrays
from reanalyze import Refreshed
from reanalyze.single_player import PoolRefresher

_ADVICE = "resume the run from its last checkpoint"


@dataclass(frozen=True, slots=True)
class Work:
    """One chunk of work: steps in every environment, and positions to reanalyze."""

    learner_step: int
    """Determines the sampling temperature."""
    version: int
    """Version of `weights`."""
    weights: Arrays | None
    """Weights to load first; None keeps the current ones."""
    positions: RootPositions | None
    """Positions of a reanalyze lease; None if nothing is due."""
    num_moves: int = 1
    """Steps per environment; 0 once `replay.max_env_steps` is reached."""


@dataclass(frozen=True, slots=True)
class Restored:
    """The state of self-play after a resume."""

    totals: Totals
    """Self-play counters at the checkpoint."""
    lost_episodes: str | None
    """Why unfinished episodes had to be restarted; None if they continue."""


@dataclass(frozen=True, slots=True)
class Collected:
    """The results of a chunk of work."""

    segments: list[Segment]
    """Completed segments."""
    refreshed: Refreshed | None
    """New targets of the leased positions."""
    totals: Totals
    """Self-play counters since the start of the run."""
    compile_seconds: float = 0.0
    """Time that the chunk spent on compiling kernels."""
    warnings: Sequence[str] = ()
    """Those of `ConversionCheck`, for the log of the run."""
    copy_failure: str | None = None
    """Why a copy of the game has failed. Self-play pauses until the run gives up copies."""


class LocalCollector:
    """Collects data in this process, one chunk at a time: `begin`, then `finish`."""

    def __init__(self, builder: Builder) -> None:
        self._build(builder)
        self._work: Work | None = None
        self._timer = Stopwatch()
        self._is_midway = False  # stays True if a chunk of work fails

    def _build(self, builder: Builder) -> None:
        self.selfplay = builder.selfplay()
        self.refresher = builder.refresher() if builder.config.reanalyze.takes_leases else None

    def begin(self, work: Work) -> None:
        """Starts a chunk of work. Its arrays must not change until `finish`."""
        self._work = work

    def finish(self) -> Collected:
        """Completes the chunk of work that `begin` started."""
        work, self._work = self._work, None
        assert work is not None
        return self.collect(work)

    def collect(self, work: Work) -> Collected:
        """Does a chunk of work."""
        compiled_before = compile_seconds()
        self._is_midway = True
        with self._timer.measure("busy"), deferred_warnings() as warnings:
            self._load(work)
            segments: list[Segment] = []
            for _ in range(work.num_moves):
                segments += self.selfplay.play(work.learner_step)
            refreshed = None
            if work.positions is not None and self.refresher is not None:
                refreshed = self.refresher.refresh(work.positions)
        self._is_midway = False
        totals = replace(self.selfplay.totals)
        compiled = compile_seconds() - compiled_before
        failure = copy_failure_of(self.selfplay)
        return Collected(segments, refreshed, totals, compiled, warnings, failure)

    def report(self) -> dict[str, float]:
        """Returns self-play's metrics, and the fraction of time worked since the last call."""
        busy = self._timer.fractions().get("busy", 0.0)
        return self.selfplay.report() | {"selfplay/busy_time_fraction": busy}

    def state(self) -> tuple[Arrays, dict[str, Any]]:
        """Returns the state of self-play and of any imagined episodes, as arrays and JSON."""
        arrays, meta = self.selfplay.state()
        if isinstance(self.refresher, PoolRefresher) and (
            saved := self.refresher.imagination.episodes.state()
        ):
            meta["imagined_episodes"] = saved
        return arrays, meta

    def state_after_error(self) -> tuple[Arrays, dict[str, Any]]:
        """Returns `state`, without the episodes if the error has interrupted a move."""
        return ({}, self.selfplay.lasting_state()) if self._is_midway else self.state()

    def restore(self, arrays: Arrays, meta: dict[str, Any], work: Work) -> Restored:
        """Restores the result of `state` and loads the weights of `work`."""
        lost_episodes = self.selfplay.restore(arrays, meta)
        if isinstance(self.refresher, PoolRefresher) and lost_episodes is None:
            self.refresher.imagination.episodes.restore(meta.get("imagined_episodes", []))
        self._load(work)
        return Restored(replace(self.selfplay.totals), lost_episodes)

    def rebuild(self, config: Config, work: Work) -> Restored:
        """Continues with other settings, exactly as a run that is resumed with them would."""
        arrays, meta = self.state()
        self.close()
        self._build(Builder.of(config))
        return self.restore(arrays, meta, work)

    def close(self) -> None:
        """Closes the environments."""
        self.selfplay.env.close()

    def _load(self, work: Work) -> None:
        if work.weights is None:
            return
        state = {name: torch.from_numpy(array) for name, array in work.weights.items()}
        self.selfplay.model.load(state, work.version)
        if self.refresher is not None:
            self.refresher.model.load(state, work.version)


class ProcessCollector:
    """Runs a `LocalCollector` in a child process, which works between `begin` and `finish`.

    A thread would gain little. Self-play and a small network's learner step both consist of short
    compiled calls with Python in between, so they contend for the GIL (measured: 58 learner steps/s
    with a thread, 53 without overlap).
    """

    def __init__(self, config: Config) -> None:
        self.child = Child(__name__, config, who="self-play", advice=_ADVICE)
        self.child.get_ready()
        self._is_working = False

    def begin(self, work: Work) -> None:
        """Starts a chunk of work in the child process."""
        self.child.send("collect", work)
        self._is_working = True

    def finish(self) -> Collected:
        """Waits for the results. Raises the errors of `Child.receive`."""
        self._is_working = False
        start = time.monotonic()
        collected: Collected = self.child.receive()
        add_wait(min(collected.compile_seconds, time.monotonic() - start))
        return collected

    def report(self) -> dict[str, float]:
        """Returns self-play's metrics."""
        return self.child.ask("report")

    def state(self) -> tuple[Arrays, dict[str, Any]]:
        """Returns self-play's state as arrays and JSON."""
        return self.child.ask("state")

    def state_after_error(self) -> tuple[Arrays, dict[str, Any]]:
        """Returns what is left of self-play's state. Raises ChildDied if the process has died."""
        if self._is_working:
            self.finish()
        return self.child.ask("state_after_error")

    def restore(self, arrays: Arrays, meta: dict[str, Any], work: Work) -> Restored:
        """Restores the result of `state` and loads the weights of `work`."""
        return self.child.ask("restore", arrays, meta, work)

    def rebuild(self, config: Config, work: Work) -> Restored:
        """Continues with other settings, and loads the weights of `work`."""
        return self.child.ask("rebuild", config, work)

    def close(self) -> None:
        """Stops the child process."""
        self.child.close()


def service(config: Config) -> LocalCollector:
    """Creates the object that serves requests in the child process; see `Child`."""
    return LocalCollector(Builder.of(config))
