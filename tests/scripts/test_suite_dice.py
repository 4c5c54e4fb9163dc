"""The exact yardstick of Pig."""

import importlib
from pathlib import Path

import numpy as np
import pytest


@pytest.fixture
def chances_in_pig(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    return importlib.import_module("suite.dice").chances_in_pig


def test_always_rolling_is_perfect_in_a_short_game(chances_in_pig):
    assert sum(chances_in_pig(np.zeros((20, 20, 20), bool))) == pytest.approx(1.0, abs=1e-5)


def test_always_rolling_wins_42_percent_in_the_game_to_fifty(chances_in_pig):
    assert np.mean(chances_in_pig(np.zeros((50, 50, 50), bool))) == pytest.approx(0.42, abs=0.005)


def test_banking_at_once_has_the_closed_form_in_a_game_to_three(chances_in_pig):
    # A roll of 3 or more wins. After a 2, the response rolls again, and wins with 5/6.
    response = 4 / 6 + 5 / 36
    # With 2 points banked, the policy wins a turn with 5/6.
    banked = (5 / 6) / (1 - (1 / 6) * (1 - response))
    first = (4 / 6 + (1 / 6) * (1 - response) * banked) / (1 - (1 / 6) * (1 - response))
    second = (1 - response) * first
    assert chances_in_pig(np.ones((3, 3, 3), bool)) == pytest.approx((first, second), abs=1e-5)
