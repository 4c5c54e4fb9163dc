"""Who does what next: the mix of leases, their lengths and shards, and the account of what they brought."""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, fields
from typing import Any

from muzero.config.schema import Config
from muzero.runtime.fleet.leases import Lease, LeaseReport
from muzero.runtime.fleet.limiter import FleetLimiter
from muzero.runtime.fleet.messages import REANALYZE, SELFPLAY, ServerAddress, ShardAddress
from muzero.selfplay import Totals

logger = logging.getLogger(__name__)

LEASES_AHEAD = 2
"""Leases that a worker holds at once: one it works on, one that it begins without asking."""
_SMOOTHING = 0.2  # weight of a new measurement
_KEPT = 0.98  # of the account of work, with every lease
_NOTHING_STALE_SECONDS = 1.0  # until a worker looks for stale positions again where there were none


@dataclass(slots=True)
class Account:
    """What leases have brought since the start of the run."""

    inserted: int = 0
    """Positions that shards confirmed."""
    lost: int = 0
    """Positions that no shard took, as far as they were told."""
    searched: int = 0
    """Positions that reanalyze searched."""
    leases: int = 0
    """Leases that ended."""
    lost_leases: int = 0
    """Leases of workers that died."""


class Scheduler:
    """Makes leases in the controller's mix; the limiter has the last word on self-play.

    Lengths follow the measured speed: a lease lasts `runtime.lease_seconds`, within what the limiter's band allows.

    Args:
        reanalyzes: Whether there is reanalyze work.
    """

    def __init__(
        self, config: Config, limiter: FleetLimiter, *, lease_seconds: float, reanalyzes: bool
    ) -> None:
        self.limiter = limiter
        self._num_games = config.selfplay.num_games
        self._max_env_steps = config.replay.max_env_steps
        self._batch_size = config.reanalyze.batch_size
        self._wished_freshness = config.reanalyze.fresh_fraction
        self._lease_seconds, self._reanalyzes = lease_seconds, reanalyzes
        self._searches_samples = reanalyzes and config.reanalyze.searches_samples
        # The learner needs both new positions and searched batches, and each kind of work stops
        # when it is far enough ahead. Self-play then simply comes first.
        self.splits_time = reanalyzes and not self._searches_samples
        """Whether the controller divides the workers' time between self-play and reanalyze."""
        self.selfplay_share = 0.5 if self.splits_time else 1.0
        """Share of self-play in the workers' time, set by the controller."""
        self.selfplay_rate = self.reanalyze_rate = 0.0
        """Positions per second of one worker; 0 until it is known."""
        self._seconds = {SELFPLAY: 0.0, REANALYZE: 0.0}  # of work, forgotten slowly
        self._out = {SELFPLAY: 0, REANALYZE: 0}  # leases
        self.is_fresh = False
        """Whether the wished share of the targets is fresh: reanalyze then rests."""
        self._nothing_stale_until = 0.0
        self._is_refused = False
        self._directed: dict[int, int] = {}  # positions reserved for each shard so far
        self._turn = 0
        self.totals = Totals()
        self.account = Account()
        self.confirmed: dict[int, int] = {}
        """Positions that each shard has confirmed, in all its incarnations."""
        self.saved_confirmed: dict[int, int] = {}
        """What `confirmed` was when the checkpoint was made that the run continues from."""

    def state(self) -> dict[str, Any]:
        """JSON that `restore` continues from."""
        return {
            "limiter": self.limiter.state(),
            "selfplay_share": self.selfplay_share,
            "totals": asdict(self.totals),
            "account": asdict(self.account),
        }

    def restore(self, state: dict[str, Any]) -> None:
        """Continue from `state`; speeds are measured anew."""
        self.limiter.restore(state["limiter"])
        self.selfplay_share = state["selfplay_share"] if self.splits_time else 1.0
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
    ) -> Lease | None:
        """The next lease; None if there is nothing to do at `now` (seconds): self-play is ahead, and no target is stale.

        Args:
            shards: Those that work, by index.
            servers: The inference servers that work.
        """
        can_reanalyze = self._reanalyzes and not self.is_fresh and now >= self._nothing_stale_until
        if self._searches_samples:
            can_reanalyze = self.limiter.ended or self.limiter.inserts >= self.limiter.min_size
        selfplay, reanalyze = (self._work(kind) for kind in (SELFPLAY, REANALYZE))
        wants_selfplay = selfplay * (1.0 - self.selfplay_share) <= reanalyze * self.selfplay_share
        moves = self._reserve_moves() if wants_selfplay or not can_reanalyze else 0
        if moves > 0:
            kind, amount, reserved = SELFPLAY, moves, moves * self._num_games
            # Inserts go where the fewest have gone.
            index = min(shards, key=lambda index: (self._directed.get(index, 0), index))
            self._directed[index] = self._directed.get(index, 0) + reserved
        elif can_reanalyze:
            batches = round(self.reanalyze_rate * self._lease_seconds / self._batch_size)
            kind, amount, reserved = REANALYZE, max(1, batches), 0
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
        """A lease has ended."""
        lease = report.lease
        self._out[lease.kind] -= 1
        for kind in self._seconds:
            self._seconds[kind] *= _KEPT
        # Reanalyze that filled a gap, because the limiter refused self-play, is no reason for more self-play later.
        if lease.kind == SELFPLAY or not self._is_refused:
            self._seconds[lease.kind] += report.seconds
        self.limiter.settle(lease.reserved, report.inserted)
        index, account = lease.shard.index, self.account
        self.confirmed[index] = self.confirmed.get(index, 0) + report.inserted
        account.inserted += report.inserted
        account.lost += report.lost
        account.searched += report.searched
        account.leases += 1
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
        """The worker of a lease died: what it had not handed in is played by nobody, and was never counted."""
        self._out[lease.kind] -= 1
        self.limiter.settle(lease.reserved, 0)
        self.account.lost_leases += 1

    def note_replay(self, held: int, fresh_fraction: float) -> None:
        """All shards together can sample so many positions, of whose targets this share is fresh."""
        self.limiter.held, self.is_fresh = held, fresh_fraction >= self._wished_freshness

    def note_shard(self, index: int, inserted: int) -> int | None:
        """A shard begins to work and has taken so many positions in all its incarnations.

        Returns how many of those that it had confirmed are lost; None if it has not worked before in this process.
        """
        known = self.confirmed.get(index)
        if known is None:
            # The run begins, or is resumed: its checkpoint's shards were cut a moment earlier than the rest.
            self._settle_shard(index, inserted, self.saved_confirmed.get(index, inserted))
            return None
        if inserted >= known:
            # The rest was confirmed to a worker that died before it could tell.
            self._settle_shard(index, inserted, known)
            return 0
        self.confirmed[index] = inserted
        self.account.lost += known - inserted
        return known - inserted

    def settle_shards(self, inserted: Mapping[int, int]) -> None:
        """Count what shards have confirmed to workers that died before they could tell; no lease is out any more."""
        for index, count in inserted.items():
            self._settle_shard(index, count, self.confirmed.get(index, 0))

    def _settle_shard(self, index: int, inserted: int, known: int) -> None:
        self.confirmed[index] = inserted
        self.account.inserted += inserted - known
        self.limiter.settle(0, inserted - known)

    def _reserve_moves(self) -> int:
        """Moves of all games of a worker for a lease of self-play, whose positions are reserved; 0 if none is allowed."""
        moves = max(1, round(self.selfplay_rate * self._lease_seconds / self._num_games))
        moves = min(moves, self.limiter.longest_lease // self._num_games)
        if self._max_env_steps is not None:
            left = self._max_env_steps - self.totals.env_steps - self.limiter.reserved
            moves = min(moves, left // self._num_games)
        self._is_refused = moves < 1 or not self.limiter.reserve(moves * self._num_games)
        return 0 if self._is_refused else moves

    def _note_end_of_data(self) -> None:
        """Let the learner go on by itself once another move of a worker's games would exceed `replay.max_env_steps`."""
        limit, played = self._max_env_steps, self.totals.env_steps
        if limit is None or self.limiter.ended or played + self._num_games <= limit:
            return
        self.limiter.ended = True
        logger.info(
            "self-play has ended after %d steps of the environment (replay.max_env_steps=%d); learning goes on with the "
            "positions that replay holds",
            played,
            limit,
        )

    def _work(self, kind: str) -> float:
        """Seconds of work of a kind, leases that are out included."""
        return self._seconds[kind] + self._out[kind] * self._lease_seconds


def _smooth(old: float, new: float) -> float:
    return new if old == 0.0 else old + _SMOOTHING * (new - old)
