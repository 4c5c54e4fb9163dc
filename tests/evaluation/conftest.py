"""Fixtures for tic-tac-toe, its solution, and the Connect Four solver."""

import pyspiel
import pytest

from muzero.evaluation.connect_four import ConnectFourSolver
from muzero.evaluation.exact import solve


@pytest.fixture(scope="session")
def game():
    return pyspiel.load_game("tic_tac_toe")


@pytest.fixture(scope="session")
def solution(game):
    return solve(game)


@pytest.fixture(scope="session")
def solver():
    pytest.importorskip("bitbully", reason="needs the extra `solver`")
    return ConnectFourSolver()
