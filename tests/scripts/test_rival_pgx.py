"""Pgx's example searches the positions of OpenSpiel's games."""

import importlib
import os
import random
from pathlib import Path

import pyspiel
import pytest

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")  # the example's own


@pytest.fixture
def peers(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    return importlib.import_module("suite.peers")


@pytest.fixture
def make_agent(peers):
    pytest.importorskip("pgx")
    if peers.CHECKOUT_VARIABLE not in os.environ:
        pytest.skip(f"needs {peers.CHECKOUT_VARIABLE}")
    agent = importlib.import_module("baselines.rival_pgx").PgxAgent
    return lambda game: agent(peers.example_script(), peers.SETTINGS | {"env_id": game}, 64)


def test_missing_checkout_is_explained(peers, monkeypatch, tmp_path):
    monkeypatch.setenv(peers.CHECKOUT_VARIABLE, str(tmp_path))
    with pytest.raises(ValueError, match="set PGX_CHECKOUT to a clone"):
        peers.example_script()


@pytest.mark.slow
def test_search_takes_a_win_for_either_player(make_agent):
    games = [(column, 6) * 3 for column in range(3)] + [(0, 5, 1, 5, 0, 5, 1)]
    moves, _ = make_agent("connect_four").search(games * 40)  # more than one batch
    assert moves.tolist() == [0, 1, 2, 5] * 40


@pytest.mark.slow
def test_othello_moves_and_passes_are_legal_in_open_spiel(make_agent):
    rng, states = random.Random(0), []
    while sum(state.legal_actions() == [64] for state in states) < 2:
        state = pyspiel.load_game("othello").new_initial_state()
        while not state.is_terminal():
            states.append(state.clone())
            state.apply_action(rng.choice(state.legal_actions()))

    agent = make_agent("othello")
    moves = agent.select(states, [0] * len(states))
    assert all(move in state.legal_actions() for move, state in zip(moves, states, strict=True))
    with pytest.raises(ValueError, match="other rules or moves"):
        agent.search([[0]])
