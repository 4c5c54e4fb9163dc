"""The lease scheduler: the mix of work, lease lengths, throttling and accounting."""

import math
from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from muzero.runtime.fleet.leases import Lease, LeaseReport
from muzero.runtime.fleet.limiter import FleetLimiter
from muzero.runtime.fleet.messages import REANALYZE, SELFPLAY
from muzero.runtime.fleet.scheduler import Scheduler
from muzero.selfplay import Totals
from tests.runtime.fleet.roles import Store, address, small

GAMES, BATCH = 4, 16


def limiter(**settings: object) -> FleetLimiter:
    defaults: dict = {
        "samples_per_insert": 1.0,
        "min_size": 10**6,  # the filling stage: nothing is throttled
        "batch_size": BATCH,
        "capacity": 4000,
        "num_games": GAMES,
        "num_leases": 2,
        "num_batches": 4,
    }
    return FleetLimiter(**(defaults | settings))


def make(*, reanalyzes: bool = True, seconds: float = 0.5, **settings: object) -> Scheduler:
    return Scheduler(small(), limiter(**settings), lease_seconds=seconds, reanalyzes=reanalyzes)


def next_lease(
    scheduler: Scheduler, now: float = 0.0, shards: tuple[int, ...] = (0,)
) -> Lease | None:
    return scheduler.next_lease(
        now,
        learner_step=0,
        version=0,
        shards={index: address(index) for index in shards},
        store=Store(),
        servers=(),
    )


def shape(lease: Lease) -> tuple[str, int, int]:
    return lease.kind, lease.amount, lease.reserved


def report(lease: Lease, *, seconds: float = 1.0, inserted: int = 0, **rest: object) -> LeaseReport:
    moves = lease.amount * GAMES if lease.kind == SELFPLAY else 0
    totals = Totals(games=1, env_steps=moves, simulations=4 * moves)
    defaults: dict = {"totals": totals, "inserted": inserted, "seconds": seconds}
    return LeaseReport(lease=lease, **(defaults | rest))


def finish(scheduler: Scheduler, lease: Lease, now: float = 0.0, **rest: object) -> None:
    scheduler.done(report(lease, **rest), now)


def work(scheduler: Scheduler, seconds: dict[str, float], count: int) -> Counter[str]:
    """Runs leases of fixed duration, two at a time, and returns the seconds worked by kind."""
    out = [next_lease(scheduler)]
    worked: Counter[str] = Counter()
    for _ in range(count):
        out.append(next_lease(scheduler))
        lease = out.pop(0)
        searched = BATCH if lease.kind == REANALYZE else 0
        finish(
            scheduler,
            lease,
            seconds=seconds[lease.kind],
            inserted=lease.reserved,
            searched=searched,
        )
        worked[lease.kind] += seconds[lease.kind]
    for lease in out:
        scheduler.lost(lease)
    return worked


@pytest.mark.parametrize("share", [0.125, 0.3, 0.5, 0.9, 1.0])
@pytest.mark.parametrize("seconds", [(0.5, 0.5), (0.1, 0.4), (0.6, 0.2)])
def test_work_time_follows_the_controllers_split(share: float, seconds: tuple) -> None:
    scheduler = make()
    scheduler.selfplay_share = share
    worked = work(scheduler, {SELFPLAY: seconds[0], REANALYZE: seconds[1]}, 1500)
    assert worked[SELFPLAY] / worked.total() == pytest.approx(share, abs=0.05)


def test_mix_follows_a_new_split_quickly() -> None:
    """Old work decays, so a new split does not have to compensate for the whole past."""
    scheduler, seconds = make(), {SELFPLAY: 0.5, REANALYZE: 0.5}
    scheduler.selfplay_share = 0.9
    work(scheduler, seconds, 2000)
    scheduler.selfplay_share = 0.2
    work(scheduler, seconds, 200)
    worked = work(scheduler, seconds, 400)
    assert worked[SELFPLAY] / worked.total() == pytest.approx(0.2, abs=0.04)


def test_reanalyze_pauses_while_enough_targets_are_fresh() -> None:
    scheduler = make()
    scheduler.selfplay_share = 0.2
    scheduler.is_fresh = True
    assert {next_lease(scheduler).kind for _ in range(50)} == {SELFPLAY}
    scheduler.is_fresh = False
    assert next_lease(scheduler).kind == REANALYZE


def test_reanalyze_during_throttling_earns_no_extra_selfplay() -> None:
    """After a long throttling of self-play, the mix returns to normal, not to all self-play."""
    scheduler, seconds = make(min_size=8), {SELFPLAY: 0.5, REANALYZE: 0.5}
    scheduler.selfplay_share = 0.5
    assert work(scheduler, seconds, 500)[REANALYZE] > 200.0
    scheduler.limiter.record_sample(10**6)
    worked = work(scheduler, seconds, 100)
    assert worked[SELFPLAY] / worked.total() == pytest.approx(0.5, abs=0.1)


def test_without_reanalyze_all_is_selfplay_or_nothing() -> None:
    scheduler = make(reanalyzes=False, min_size=8)
    assert scheduler.selfplay_share == 1.0
    leases = [next_lease(scheduler) for _ in range(200)]
    granted = [lease for lease in leases if lease is not None]
    assert {lease.kind for lease in granted} == {SELFPLAY} and leases[-1] is None
    assert sum(lease.reserved for lease in granted) == scheduler.limiter.reserved
    finish(scheduler, granted[0], inserted=0)
    assert next_lease(scheduler) is not None


def test_throttled_time_goes_to_reanalyze() -> None:
    scheduler = make(min_size=8)
    scheduler.selfplay_share = 1.0
    kinds = [next_lease(scheduler).kind for _ in range(300)]
    assert kinds[0] == SELFPLAY and set(kinds[-100:]) == {REANALYZE}
    scheduler.limiter.record_sample(10 * BATCH)
    assert next_lease(scheduler).kind == SELFPLAY


def test_selfplay_takes_over_for_a_second_if_nothing_is_stale() -> None:
    scheduler = make()
    scheduler.selfplay_share = 0.2
    lease = next_lease(scheduler)
    while lease.kind == SELFPLAY:
        lease = next_lease(scheduler)
    finish(scheduler, lease, now=10.0, searched=0)
    assert {next_lease(scheduler, 10.0 + i / 100).kind for i in range(99)} == {SELFPLAY}
    assert next_lease(scheduler, 11.0).kind == REANALYZE


def test_no_lease_without_work() -> None:
    scheduler = make(min_size=8)
    leases = [next_lease(scheduler) for _ in range(300)]
    finish(scheduler, leases[-1], now=5.0, searched=0)
    assert next_lease(scheduler, 5.5) is None
    assert next_lease(scheduler, 6.0).kind == REANALYZE


def test_lost_store_does_not_affect_speed_or_staleness() -> None:
    scheduler = make()
    scheduler.selfplay_share = 0.2
    lease = next(p for p in (next_lease(scheduler) for _ in range(9)) if p.kind == REANALYZE)
    scheduler.done(LeaseReport(lease=lease), 10.0)
    assert REANALYZE in {next_lease(scheduler, 10.0).kind for _ in range(9)}
    assert scheduler.reanalyze_rate == scheduler.selfplay_rate == 0.0


def test_lengths_follow_the_measured_speed() -> None:
    scheduler = make(seconds=0.5)
    first = next_lease(scheduler)
    assert shape(first) == (SELFPLAY, 1, GAMES)  # unknown speed: the shortest lease
    finish(scheduler, first, seconds=4 / 100)  # 100 positions a second
    assert scheduler.selfplay_rate == pytest.approx(100.0)
    reanalyze = next_lease(scheduler)
    assert shape(reanalyze) == (REANALYZE, 1, 0)
    finish(scheduler, reanalyze, seconds=0.1, searched=BATCH)
    assert scheduler.reanalyze_rate == pytest.approx(160.0)
    assert shape(next_lease(scheduler)) == (SELFPLAY, 12, 12 * GAMES)  # 0.5 s * 100 / 4
    assert shape(next_lease(scheduler)) == (REANALYZE, 5, 0)  # 0.5 s * 160 / 16
    finish(scheduler, reanalyze, seconds=0.1, searched=2 * BATCH)
    assert scheduler.reanalyze_rate == pytest.approx(160.0 + 0.2 * 160.0)  # smoothed
    finish(scheduler, first, seconds=4 / 100, totals=Totals(env_steps=1, opening_steps=3))
    assert scheduler.selfplay_rate == pytest.approx(100.0)  # opening moves count too


def test_lengths_are_capped_by_the_limiter() -> None:
    scheduler = make(reanalyzes=False)
    finish(scheduler, next_lease(scheduler), seconds=1e-6)
    assert scheduler.limiter.longest_lease == 100
    assert shape(next_lease(scheduler)) == (SELFPLAY, 25, 100)
    scheduler.limiter.resize(50)
    assert shape(next_lease(scheduler)) == (SELFPLAY, 1, GAMES)


@settings(max_examples=100)
@given(
    st.lists(st.tuples(st.floats(1e-4, 10.0), st.integers(1, 30), st.booleans()), max_size=30),
    st.floats(0.05, 5.0),
    st.floats(0.0, 1.0),
)
def test_every_lease_is_valid(leases: list, seconds: float, share: float) -> None:
    """Leases are whole steps within the limiter's band, and always return their reservation."""
    scheduler = make(seconds=seconds, min_size=200)
    scheduler.selfplay_share = share
    out: list[Lease] = []
    for duration, resized, dies in leases:
        scheduler.limiter.resize(resized)
        lease = next_lease(scheduler)
        assert lease is not None and lease.amount >= 1
        assert lease.reserved == (lease.amount * GAMES if lease.kind == SELFPLAY else 0)
        assert lease.reserved <= scheduler.limiter.longest_lease
        out.append(lease)
        if dies:
            scheduler.lost(out.pop(0))
        else:
            lease = out[-1]
            searched = BATCH * lease.amount if lease.kind == REANALYZE else 0
            finish(scheduler, out.pop(), seconds=duration, searched=searched)
        assert scheduler.limiter.reserved == sum(lease.reserved for lease in out)
        assert math.isfinite(scheduler.selfplay_rate + scheduler.reanalyze_rate)


def test_accounts() -> None:
    scheduler = make()
    play, search = next_lease(scheduler), next_lease(scheduler)
    finish(scheduler, play, inserted=7, lost=3)
    finish(scheduler, search, searched=20)
    scheduler.lost(next_lease(scheduler))
    account = scheduler.account
    assert (account.inserted, account.lost, account.searched) == (7, 3, 20)
    assert (account.leases, account.lost_leases) == (2, 1)
    assert scheduler.totals == Totals(games=2, env_steps=4, simulations=16)
    assert (scheduler.limiter.inserts, scheduler.limiter.reserved) == (7, 0)


def test_resume_restores_counters_but_not_speeds() -> None:
    scheduler = make()
    scheduler.selfplay_share = 0.3
    finish(scheduler, next_lease(scheduler), inserted=7)
    next_lease(scheduler)
    state = scheduler.state()
    other = make()
    other.restore(state)
    assert other.state() == state
    assert (other.selfplay_share, other.selfplay_rate, other.limiter.reserved) == (0.3, 0.0, 0)
    assert other.account == scheduler.account and other.totals == scheduler.totals
    assert other.totals is not scheduler.totals
    without = make(reanalyzes=False)
    without.restore(state)
    assert without.selfplay_share == 1.0


def test_inserts_are_balanced_over_shards() -> None:
    """Leases differ in length, but shards should fill evenly."""
    scheduler, directed = make(reanalyzes=False), Counter[int]()
    for rate in (1000.0, 8.0, 8.0, 16.0, 1000.0, 8.0, 200.0, 8.0, 8.0):
        scheduler.selfplay_rate = rate
        lease = next_lease(scheduler, shards=(0, 1, 2))
        directed[lease.shard.index] += lease.reserved
    assert max(directed.values()) - min(directed.values()) <= scheduler.limiter.longest_lease
    assert next_lease(scheduler, shards=(0, 2)).shard.index in (0, 2)  # one is lost


def test_stale_positions_are_taken_from_all_shards_in_turn() -> None:
    scheduler = make()
    scheduler.selfplay_share = 0.0
    leases = [next_lease(scheduler, shards=(0, 1, 2)) for _ in range(10)]
    taken = Counter(lease.shard.index for lease in leases if lease.kind == REANALYZE)
    assert taken == {0: 3, 1: 3, 2: 3}


def test_restarted_shard_is_reconciled_with_its_confirmed_inserts() -> None:
    scheduler = make()
    scheduler.saved_confirmed = {0: 100}
    assert scheduler.note_shard(0, 107) is None  # saved slightly before the supervisor
    assert (scheduler.account.inserted, scheduler.limiter.inserts) == (7, 7)
    assert scheduler.note_shard(1, 30) is None  # a new shard
    finish(scheduler, next_lease(scheduler), inserted=5)
    assert scheduler.confirmed == {0: 112, 1: 30}
    assert scheduler.note_shard(0, 114) == 0  # two were confirmed to a worker that died
    assert scheduler.note_shard(1, 21) == 9
    scheduler.settle_shards({0: 115, 1: 21})
    assert scheduler.confirmed == {0: 115, 1: 21}
    assert (scheduler.account.inserted, scheduler.account.lost) == (15, 9)
    assert scheduler.limiter.inserts == 15


def test_step_budget_ends_selfplay_and_learning_continues() -> None:
    """`replay.max_env_steps` is never exceeded. Afterwards only reanalyze runs, unthrottled."""
    config = small("replay.max_env_steps=90", "replay.min_size=8")
    scheduler = Scheduler(config, limiter(min_size=8), lease_seconds=0.5, reanalyzes=True)
    scheduler.selfplay_share = 1.0
    while not scheduler.limiter.ended:
        out = [
            lease for lease in (next_lease(scheduler) for _ in range(30)) if lease.kind == SELFPLAY
        ]
        assert scheduler.totals.env_steps + scheduler.limiter.reserved <= 90
        lost, *worked = out
        scheduler.lost(lost)  # never played
        for lease in worked:
            finish(scheduler, lease, seconds=0.1, inserted=lease.reserved)
        scheduler.limiter.record_sample(scheduler.limiter.allowance - scheduler.limiter.samples)
        if not worked:  # the lease with the last positions must complete eventually
            finish(scheduler, next_lease(scheduler), seconds=0.1, inserted=GAMES)
    assert scheduler.totals.env_steps == 88  # 90 is not a multiple of 4 environments
    assert {next_lease(scheduler).kind for _ in range(9)} == {REANALYZE}
    assert scheduler.limiter.allowance > 10**12 and scheduler.limiter.error == 0.0
    resumed = Scheduler(config, limiter(min_size=8), lease_seconds=0.5, reanalyzes=True)
    resumed.restore(scheduler.state())
    assert resumed.limiter.ended


def play_in_waves(scheduler: Scheduler, length: int, ticks: int) -> tuple[int, int]:
    """Returns the moves and samples of two sides of equal speed, if all games end together."""
    limit, moves = scheduler.limiter, 0
    for _ in range(ticks):
        if (lease := next_lease(scheduler)) is not None:
            moves += lease.reserved
            has_ended = moves % (length * GAMES) == 0
            finish(scheduler, lease, seconds=0.5, inserted=length * GAMES * has_ended)
        limit.record_sample(min(GAMES, limit.allowance - limit.samples))
    return moves, limit.samples


def test_games_that_end_together_leave_neither_side_waiting() -> None:
    scheduler = make(reanalyzes=False, min_size=8, capacity=1000)
    assert scheduler.limiter.error_buffer < 100 * GAMES / 2
    moves, samples = play_in_waves(scheduler, length=100, ticks=5000)
    assert moves == 5000 * GAMES
    assert samples >= (5000 - 100) * GAMES  # nothing can be sampled before the first games end


def test_bursts_do_not_let_selfplay_outrun_a_stalled_learner() -> None:
    scheduler = make(reanalyzes=False, min_size=8, capacity=1000)
    limit = scheduler.limiter
    for _ in range(100):
        if (lease := next_lease(scheduler)) is not None:
            finish(scheduler, lease, inserted=100)
    assert next_lease(scheduler) is None
    assert limit.error <= limit.error_buffer + 1000 / 2 + 100


def test_explicit_band_holds_against_bursts() -> None:
    scheduler = make(reanalyzes=False, min_size=8, capacity=1000, error_buffer=50.0)
    finish(scheduler, next_lease(scheduler), inserted=400)
    assert next_lease(scheduler) is None
