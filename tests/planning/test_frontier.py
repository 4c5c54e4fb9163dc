"""Exploration toward unvisited states, in a puzzle whose local patterns all appear early."""

from pathlib import Path

import numpy as np
import pytest

from muzero.planning import frontier
from muzero.planning.frontier import CLOSED, Frontier
from muzero.runtime.assembly.components import Builder
from tests.train.layouts import resolved

HANOI = "env=gym env.id=suite.puzzles:SuiteHanoi-v0"


def actions(known, claimed=()):
    return [move.action for move in known.path(10, set(claimed), first_action=0)]


def test_the_path_leads_to_the_nearest_legal_move_that_nobody_heads_for():
    known = Frontier()
    known.add_states([10, 11, 12], np.array([[1, 1, 0], [1, 1, 1], [0, 0, 1]], bool))
    for move in [(10, 0, CLOSED), (10, 1, 11), (11, 0, 12), (11, 1, 10)]:
        known.add_move(*move)
    assert actions(known) == [1, 2]
    assert actions(known, [(11, 2)]) == [1, 0, 2]
    assert actions(known, [(11, 2), (12, 2)]) == [1, 2]
    known.add_move(11, 2, 11)
    known.add_move(12, 2, 10)
    assert actions(known) == []


def test_the_memory_is_limited(monkeypatch):
    monkeypatch.setattr(frontier, "MAX_EDGES", 8)
    known = Frontier()
    known.add_states(range(9), np.ones((9, 2), bool))
    assert len(known.state()) == 4


@pytest.mark.medium
@pytest.mark.parametrize(
    ("settings", "finds"), [("", True), ("selfplay.familiar_count=null", False)]
)
def test_hanoi_is_explored_even_with_an_untrained_model(settings, finds, monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    config = resolved(HANOI, f"{settings} selfplay.graph_simulations=32")
    assert config.evaluation.graph_simulations  # distant discs are not hidden state
    games = Builder.of(config).selfplay()
    for _ in range(300):
        games.play(1)
    assert (games.totals.rewarded_steps > 0) == finds
