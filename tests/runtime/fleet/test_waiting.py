import threading

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from muzero.runtime.fleet.loader import ASSEMBLY, CAUSES, LIMITER, TRANSFER, WaitAccount
from tests.clock import Clock

EVENTS = st.lists(
    st.tuples(
        st.integers(0, 5), st.sampled_from(["assemble", "transfer", "wait", "look"]), st.booleans()
    ),
    max_size=40,
)


@settings(max_examples=150)
@given(EVENTS)
def test_waits_add_up_second_by_second(events: list[tuple[int, str, bool]]) -> None:
    """Compares with a timeline in which every second has at most one cause."""
    clock = Clock()
    account = WaitAccount(clock)
    assembling = transferring = 0
    waiting = False
    expected = dict.fromkeys(CAUSES, 0.0)
    seen = dict.fromkeys(CAUSES, 0.0)
    for seconds, what, begins in events:
        for _ in range(seconds):
            if waiting and transferring > 0:
                expected[TRANSFER] += 1
            elif waiting and assembling > 0:
                expected[ASSEMBLY] += 1
            elif waiting:
                expected[LIMITER] += 1
        clock.now += seconds
        if what == "assemble" and (begins or assembling):
            assembling += 1 if begins else -1
            (account.enter if begins else account.leave)(ASSEMBLY)
        elif what == "transfer" and (begins or transferring):
            transferring += 1 if begins else -1
            (account.enter if begins else account.leave)(TRANSFER)
        elif what == "wait" and begins != waiting:
            waiting = begins
            (account.begin if begins else account.end)()
        elif what == "look":
            for cause, wait in account.take().items():
                seen[cause] += wait
    for cause, wait in account.take().items():
        seen[cause] += wait
    assert seen == pytest.approx(expected)


def test_stages_of_many_threads_are_all_counted() -> None:
    clock = Clock()
    account = WaitAccount(clock)

    def load() -> None:
        for _ in range(300):
            account.enter(ASSEMBLY)
            account.leave(ASSEMBLY)
            account.enter(TRANSFER)
            account.leave(TRANSFER)

    threads = [threading.Thread(target=load) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    account.begin()
    clock.now += 3.0
    assert account.take() == {LIMITER: 3.0, ASSEMBLY: 0.0, TRANSFER: 0.0, "reanalyze": 0.0}
