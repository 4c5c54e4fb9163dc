"""Chooses the kind, the length and the shard of each lease, and counts the results."""

import logging
import math
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, fields
from typing import Any

from muzero.config.schema import Config
from muzero.envs.interface import selfplay_budget
from muzero.envs.task.conversion import MAX_WARNINGS
from muzero.runtime.fleet.leases import Lease, LeaseReport
from muzero.runtime.fleet.limiter import FleetLimiter
from muzero.runtime.fleet.messages import REANALYZE, SELFPLAY, ServerAddress, ShardAddress
from muzero.runtime.fleet.reanalyze_credit import ReanalyzeCredit
from muzero.selfplay import Totals

logger = logging.getLogger(__name__)

LEASES_AHEAD = 2
"""Leases per worker: one in progress, and one that it can start without waiting."""
_MAX_HELD_BACK = 0.02  # fraction of a step budget that may end in unfinished segments
_MAX_LEAD = 0.01  # fraction of a step budget by which self-play may lead the learner
_SMOOTHING = 0.2  # weight of a new measurement
_DECAY = 0.98  # decay of the recorded work time, per lease
_NOTHING_STALE_SECONDS = 1.0  # pause after reanalyze found no stale positions


@dataclass(slots=True)
class Account:
    """Counters over all leases since the start of the run."""

    inserted: int = 0
    """Positions that shards confirmed."""
    lost: int = 0
    """Positions known to be lost."""
    searched: int = 0
    """Positions that reanalyze searched."""
    leases: int = 0
    """Leases that ended."""
    lost_leases: int = 0
    """Leases of workers that died."""


class Scheduler:
    """Creates leases in the mix that the controller sets. The rate limiter can veto self-play.

    A lease is sized from the measured speed to last `runtime.lease_seconds`, as far as the
    limiter's band allows.

    Args:
        reanalyzes: Whether reanalyze is on.
    """

    def __init__(
        self, config: Config, limiter: FleetLimiter, *, lease_seconds: float, reanalyzes: bool
    ) -> None:
        self.limiter = limiter
        self._num_games = config.selfplay.num_games
        self._max_env_steps = 0 if config.data.offline else selfplay_budget(config)
        if config.data.offline:
            limiter.ended = True
        self._batch_size = config.reanalyze.batch_size
        # Imagined episodes refresh no stored target, so there is always more to search.
        reanalyze = config.reanalyze
        self._target_freshness = math.inf if reanalyze.imagines else reanalyze.fresh_fraction
        self._lease_seconds, self._reanalyzes = lease_seconds, reanalyzes
        self._searches_samples = reanalyzes and config.reanalyze.searches_samples
        self._credit = ReanalyzeCredit(config) if reanalyzes and config.paces_reanalyze else None
        # The learner needs both new positions and searched batches, and each kind of work stops
        # when it is far enough ahead. Self-play then simply comes first.
        self.splits_time = reanalyzes and not (self._searches_samples or config.paces_reanalyze)
        """Whether the controller divides the workers' time between self-play and reanalyze."""
        self.selfplay_share = 0.5 if self.splits_time else 1.0
        """Fraction of the workers' time for self-play, set by the controller."""
        self.max_players: float = math.inf
        """Maximum number of workers that run self-play."""
        if self._searches_samples and self._max_env_steps is not None:
            # Spread over many workers, a small budget would only play the beginnings of episodes,
            # and much of it would never reach the buffer. The others are needed for reanalyze.
            held_back = self._num_games * config.selfplay.segment_length
            self.max_players = max(1, int(_MAX_HELD_BACK * self._max_env_steps / held_back))
        self.selfplay_rate = self.reanalyze_rate = 0.0
        """Positions per second of one worker; 0 until it is known."""
        self._seconds = {SELFPLAY: 0.0, REANALYZE: 0.0}  # decaying sum of work time
        self._out = {SELFPLAY: 0, REANALYZE: 0}  # leases in progress
        self.is_fresh = False
        """Whether enough targets are fresh, in which case reanalyze pauses."""
        self._nothing_stale_until = 0.0
        self._is_throttled = False
        self._directed: dict[int, int] = {}  # positions reserved for each shard so far
        self._turn = 0
        self.totals = Totals()
        self._warnings: set[str] = set()
        self.account = Account()
        self.confirmed: dict[int, int] = {}
        """Positions that each shard has confirmed, in all its incarnations."""
        self.saved_confirmed: dict[int, int] = {}
        """The value of `confirmed` in the checkpoint that the run resumed from."""

    def resize(self, num_workers: int) -> None:
        """Adapts the rate limiter's band and the length of self-play leases to `num_workers`."""
        max_in_flight = None
        if self._searches_samples and self._max_env_steps is not None:
            # Self-play comes first, so it stays at the top of the band. A wide band would spend
            # the budget with older weights than a local run does.
            max_in_flight = int(_MAX_LEAD * self._max_env_steps)
        if self._credit is not None:
            # The learner may use up the whole band at once, which must not outlast its targets.
            max_in_flight = self._credit.positions
        self.limiter.resize(LEASES_AHEAD * int(min(num_workers, self.max_players)), max_in_flight)

    def state(self) -> dict[str, Any]:
        """Returns the JSON-serializable state for `restore`."""
        return {
            "limiter": self.limiter.state(),
            "selfplay_share": self.selfplay_share,
            "totals": asdict(self.totals),
            "account": asdict(self.account),
        }

    def restore(self, state: dict[str, Any]) -> None:
        """Restores the result of `state`. Speeds are measured again."""
        self.limiter.restore(state["limiter"])
        if self.splits_time:  # a local run saves no share
            self.selfplay_share = state.get("selfplay_share", self.selfplay_share)
        self.totals = Totals(**state["totals"])
        self.account = Account(**state["account"])
        self._note_end_of_data()

    def next_lease(
        self,
        now: float,
        *,
        learner_step: int,
        version: int,
        shards: Mapping[int, ShardAddress],
        store: Any,
        servers: Sequence[ServerAddress],
        may_play: bool = True,
    ) -> Lease | None:
        """Returns the next lease, or None if self-play is ahead and there is nothing to reanalyze.

        Args:
            now: The time in seconds.
            shards: The running shards, by index.
            servers: The running inference servers.
            may_play: Whether the worker is one of the first `max_players`.
        """
        can_reanalyze = self._reanalyzes and not self.is_fresh and now >= self._nothing_stale_until
        if self._searches_samples:
            can_reanalyze = self.limiter.ended or self.limiter.inserts >= self.limiter.min_size
        selfplay, reanalyze = (self._work(kind) for kind in (SELFPLAY, REANALYZE))
        wants_selfplay = selfplay * (1.0 - self.selfplay_share) <= reanalyze * self.selfplay_share
        batches = max(1, round(self.reanalyze_rate * self._lease_seconds / self._batch_size))
        if self._credit is not None:
            # Due targets come first. The learner then waits for new positions, and so for them.
            batches = min(batches, self._credit.batches(self.limiter.samples))
            can_reanalyze &= batches > 0 and self.limiter.inserts >= self.limiter.min_size / 2
            wants_selfplay = False
        moves = self._reserve_moves() if may_play and (wants_selfplay or not can_reanalyze) else 0
        if moves > 0:
            kind, amount, reserved = SELFPLAY, moves, moves * self._num_games
            # Balance the inserts over the shards.
            index = min(shards, key=lambda index: (self._directed.get(index, 0), index))
            self._directed[index] = self._directed.get(index, 0) + reserved
        elif can_reanalyze:
            kind, amount, reserved = REANALYZE, batches, 0
            if self._credit is not None:
                self._credit.spend(batches)
            self._turn += 1  # all shards take turns
            index = sorted(shards)[self._turn % len(shards)]
        else:
            return None
        self._out[kind] += 1
        return Lease(
            kind=kind,
            amount=amount,
            reserved=reserved,
            learner_step=learner_step,
            version=version,
            shard=shards[index],
            store=store,
            servers=servers,
        )

    def done(self, report: LeaseReport, now: float) -> None:
        """Records a completed lease."""
        lease = report.lease
        self._out[lease.kind] -= 1
        for kind in self._seconds:
            self._seconds[kind] *= _DECAY
        # Reanalyze that only filled in for throttled self-play does not earn more self-play later.
        if lease.kind == SELFPLAY or not self._is_throttled:
            self._seconds[lease.kind] += report.seconds
        self.limiter.settle(lease.reserved, report.inserted)
        self.limiter.note_burst(report.totals.env_steps, report.inserted)
        index, account = lease.shard.index, self.account
        self.confirmed[index] = self.confirmed.get(index, 0) + report.inserted
        account.inserted += report.inserted
        account.lost += report.lost
        account.searched += report.searched
        account.leases += 1
        for warning in report.warnings:  # all workers may find the same fault
            if warning not in self._warnings and len(self._warnings) < MAX_WARNINGS:
                self._warnings.add(warning)
                logger.warning("%s", warning)
        for field in fields(Totals):
            total = getattr(self.totals, field.name) + getattr(report.totals, field.name)
            setattr(self.totals, field.name, total)
        self._note_end_of_data()
        if report.seconds <= 0.0:
            return
        if lease.kind == SELFPLAY:
            rate = (report.totals.env_steps + report.totals.opening_steps) / report.seconds
            self.selfplay_rate = _smooth(self.selfplay_rate, rate)
        elif report.searched:
            seconds = report.seconds - report.split.get("queue", 0.0)
            self.reanalyze_rate = _smooth(self.reanalyze_rate, report.searched / seconds)
        else:
            self._nothing_stale_until = now + _NOTHING_STALE_SECONDS

    def lost(self, lease: Lease) -> None:
        """Releases the lease of a lost worker, whose unsent positions were never counted."""
        self._out[lease.kind] -= 1
        self.limiter.settle(lease.reserved, 0)
        self.account.lost_leases += 1

    def note_replay(self, held: int, fresh_fraction: float) -> None:
        """Records the number of positions in all shards and the fraction with fresh targets."""
        self.limiter.held, self.is_fresh = held, fresh_fraction >= self._target_freshness

    def note_shard(self, index: int, inserted: int) -> int | None:
        """Records a started shard, which reports `inserted` positions over all its incarnations.

        Returns:
            How many of its confirmed positions are lost; None on its first start in this process.
        """
        known = self.confirmed.get(index)
        if known is None:
            # A new or resumed run. Shards are saved slightly earlier than the supervisor.
            self._settle_shard(index, inserted, self.saved_confirmed.get(index, inserted))
            return None
        if inserted >= known:
            # The difference was confirmed to a worker that died before reporting it.
            self._settle_shard(index, inserted, known)
            return 0
        self.confirmed[index] = inserted
        self.account.lost += known - inserted
        return known - inserted

    def settle_shards(self, inserted: Mapping[int, int]) -> None:
        """Counts inserts of workers that died before reporting them. All leases must have ended."""
        for index, count in inserted.items():
            self._settle_shard(index, count, self.confirmed.get(index, 0))

    def _settle_shard(self, index: int, inserted: int, known: int) -> None:
        self.confirmed[index] = inserted
        self.account.inserted += inserted - known
        self.limiter.settle(0, inserted - known)

    def _reserve_moves(self) -> int:
        """Reserves positions for self-play; returns the steps per environment, or 0."""
        moves = max(1, round(self.selfplay_rate * self._lease_seconds / self._num_games))
        moves = min(moves, self.limiter.longest_lease // self._num_games)
        if self._max_env_steps is not None:
            left = self._max_env_steps - self.totals.env_steps - self.limiter.reserved
            moves = min(moves, left // self._num_games)
        self._is_throttled = moves < 1 or not self.limiter.reserve(moves * self._num_games)
        return 0 if self._is_throttled else moves

    def _note_end_of_data(self) -> None:
        """Ends self-play if another step of a worker's environments would exceed the budget."""
        limit, played = self._max_env_steps, self.totals.env_steps
        if limit is None or self.limiter.ended or played + self._num_games <= limit:
            return
        self.limiter.ended = True
        logger.info(
            "Self-play has ended after %d environment steps (replay.max_env_steps allows %d); "
            "learning continues on the positions in the replay buffer.",
            played,
            limit,
        )

    def _work(self, kind: str) -> float:
        """Returns the recent work time of a kind of lease, including those in progress."""
        return self._seconds[kind] + self._out[kind] * self._lease_seconds


def _smooth(old: float, new: float) -> float:
    return new if old == 0.0 else old + _SMOOTHING * (new - old)
