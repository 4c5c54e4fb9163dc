"""Gathering data: self-play and reanalyze's searches, in this process or in a second one beside the learner.

Both forms do the same work with the same seeds, so which one is used changes the speed and not the result.
"""

from dataclasses import dataclass, replace
from typing import Any

import torch

from muzero.config.schema import Config
from muzero.metrics import Stopwatch
from muzero.replay.episode import Segment
from muzero.replay.storage import RootPositions
from muzero.runtime.build.components import Builder
from muzero.runtime.child import Child
from muzero.selfplay import Totals
from muzero.weights import Arrays
from reanalyze import Refreshed

_ADVICE = "resume the run from its last checkpoint"


@dataclass(frozen=True, slots=True)
class Work:
    """One quantum: moves in every game, and positions to search again."""

    learner_step: int
    """Decides the temperature."""
    version: int
    """Weights version of `weights`."""
    weights: Arrays | None
    """Newer weights to load before anything else; None keeps those in use."""
    positions: RootPositions | None
    """Positions of a reanalyze lease; None if nothing is due."""
    num_moves: int = 1
    """Moves that every game makes; none once `replay.max_env_steps` have been played."""


@dataclass(frozen=True, slots=True)
class Restored:
    """How self-play goes on in a resumed run."""

    totals: Totals
    """What had been done by then."""
    lost_episodes: str | None
    """Why the unfinished episodes could not be continued, so that new ones have begun; None if they are."""


@dataclass(frozen=True, slots=True)
class Gathered:
    """What came of a quantum."""

    segments: list[Segment]
    """Segments that are complete."""
    refreshed: Refreshed | None
    """New targets of the leased positions."""
    totals: Totals
    """What self-play has done since the start of the run."""


class LocalGatherer:
    """Gathers in this process, a quantum at a time: `begin`, then `finish`."""

    def __init__(self, builder: Builder) -> None:
        self.selfplay = builder.selfplay()
        stalest = builder.config.reanalyze.positions == "stalest"
        self.refresher = builder.refresher() if stalest else None
        self._work: Work | None = None
        self._timer = Stopwatch()

    def begin(self, work: Work) -> None:
        """Start a quantum; the work's arrays must stay as they are until `finish`."""
        self._work = work

    def finish(self) -> Gathered:
        """Wait for the quantum that was begun."""
        work, self._work = self._work, None
        assert work is not None
        return self.gather(work)

    def gather(self, work: Work) -> Gathered:
        """Do a quantum."""
        with self._timer.measure("busy"):
            self._load(work)
            segments: list[Segment] = []
            for _ in range(work.num_moves):
                segments += self.selfplay.play(work.learner_step)
            refreshed = None
            if work.positions is not None and self.refresher is not None:
                refreshed = self.refresher.refresh(work.positions)
        return Gathered(segments, refreshed, replace(self.selfplay.totals))

    def report(self) -> dict[str, float]:
        """See `SelfPlay.report`; also the share of the time since the last report that quanta took."""
        busy = self._timer.fractions().get("busy", 0.0)
        return self.selfplay.report() | {"selfplay/busy_time_fraction": busy}

    def state(self) -> tuple[Arrays, dict[str, Any]]:
        """See `SelfPlay.state`."""
        return self.selfplay.state()

    def restore(self, arrays: Arrays, meta: dict[str, Any], work: Work) -> Restored:
        """Go back to `state`, with the weights of `work`."""
        lost_episodes = self.selfplay.restore(arrays, meta)
        self._load(work)
        return Restored(replace(self.selfplay.totals), lost_episodes)

    def close(self) -> None:
        """Free what it holds."""
        self.selfplay.env.close()

    def _load(self, work: Work) -> None:
        if work.weights is None:
            return
        state = {name: torch.from_numpy(array) for name, array in work.weights.items()}
        self.selfplay.model.load(state, work.version)
        if self.refresher is not None:
            self.refresher.model.load(state, work.version)


class ProcessGatherer:
    """A `LocalGatherer` in a process of its own, which works between `begin` and `finish`.

    A thread would not do: self-play and a small network's learner step are both short compiled calls with Python
    between them, and the interpreter runs one thread's Python at a time (measured: 58 learner steps/s against 53
    without overlap).
    """

    def __init__(self, config: Config) -> None:
        self.child = Child(__name__, config, who="self-play", advice=_ADVICE)
        self.child.get_ready()

    def begin(self, work: Work) -> None:
        """See `LocalGatherer`."""
        self.child.send("gather", work)

    def finish(self) -> Gathered:
        """See `LocalGatherer`. Raises what `Child.receive` does."""
        return self.child.receive()

    def report(self) -> dict[str, float]:
        """See `LocalGatherer`."""
        return self.child.ask("report")

    def state(self) -> tuple[Arrays, dict[str, Any]]:
        """See `LocalGatherer`."""
        return self.child.ask("state")

    def restore(self, arrays: Arrays, meta: dict[str, Any], work: Work) -> Restored:
        """See `LocalGatherer`."""
        return self.child.ask("restore", arrays, meta, work)

    def close(self) -> None:
        """See `LocalGatherer`."""
        self.child.close()


def service(config: Config) -> LocalGatherer:
    """What the second process does; see `Child`."""
    return LocalGatherer(Builder.of(config))
