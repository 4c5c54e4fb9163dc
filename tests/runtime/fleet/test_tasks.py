"""The supervisor's coroutines, which await actors' responses."""

import pytest

from muzero.runtime.fleet.tasks import ActorLost, Answer, begin


async def collect(answers, into):
    for answer in answers:
        into.append(await answer)


def test_task_resumes_on_responses_in_any_order():
    first, second, third, got = Answer(), Answer(), Answer(), []
    begin(collect([first, second, third], got))
    second.give(2)
    assert got == []
    first.give(None)
    assert got == [None, 2]
    third.give(3)
    assert got == [None, 2, 3]


def test_task_ends_with_a_lost_actor_unless_it_catches_the_error():
    async def ask_another(answer, other, into):
        try:
            into.append(await answer)
        except ActorLost:
            into.append(await other)

    lost, other, ended, minded = Answer(), Answer(), [], []
    begin(collect([lost, other], ended))
    begin(ask_another(failed := Answer(), other, minded))
    lost.fail(ActorLost())
    failed.fail(ActorLost())
    other.give(7)
    assert (ended, minded) == ([], [7])
    begin(collect([lost], ended))  # it was lost before anybody awaited it
    assert ended == []


def test_task_error_propagates_to_the_caller_that_resumed_it():
    async def fail(answer):
        raise ValueError(await answer)

    answer = Answer()
    begin(fail(answer))
    with pytest.raises(ValueError, match="no room"):
        answer.give("no room")
