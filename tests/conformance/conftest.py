import sys

import pytest


@pytest.fixture
def small_tasks(monkeypatch):
    """Gives EnvPool the task, and inspects it in fewer random games than a large game needs."""
    from tests.conformance.libraries import EnvPoolModule

    monkeypatch.setitem(sys.modules, "envpool", EnvPoolModule())
    monkeypatch.setattr("muzero.envs.task.games.NUM_MOVES", 200)
    monkeypatch.setattr("muzero.envs.gym.batched.NUM_PROBE_GAMES", 2)
    monkeypatch.setattr("muzero.envs.open_spiel.loading.NUM_PROBE_GAMES", 2)
