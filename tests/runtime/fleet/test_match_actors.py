"""The evaluator and the gatekeeper get enough CPU time on a busy machine."""

import os

import pytest

from muzero.config.compose import compose
from muzero.runtime.fleet import match_actors


@pytest.mark.parametrize("actor", [match_actors.EvaluatorActor, match_actors.GatekeeperActor])
def test_match_actor_keeps_its_priority_and_is_ready_before_its_setup(actor, monkeypatch):
    monkeypatch.setattr(match_actors, "prepare_process", lambda _: None)
    monkeypatch.setattr(os, "nice", lambda _: pytest.fail("the priority was lowered"))
    monkeypatch.setattr(match_actors.Builder, "of", lambda _: pytest.fail("set up too early"))
    assert actor(compose(["runtime=ray"])).ready() == os.getpid()
