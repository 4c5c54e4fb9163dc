"""Session behaviour: turn order, undo, stale requests and the game record."""

import numpy as np
import pyspiel
import pytest

from mcts import run
from muzero.inference.rules import plant_roots
from muzero.play.errors import RequestError
from muzero.runtime.assembly.searches import search_settings
from muzero.runtime.players import agent_player
from tests.play.games import CONNECT_FOUR, HEX, TIC_TAC_TOE, make_session


def rejected(code):
    """Expect a RequestError with the given code."""
    return pytest.raises(RequestError, check=lambda exc: exc.code == code)


@pytest.fixture(scope="module")
def shared():
    """A tic-tac-toe session that the tests reset and reuse."""
    return make_session(*TIC_TAC_TOE)


@pytest.fixture
def session(shared):
    """A new game in which the user moves first."""
    shared.new_game(shared.version)
    shared.change(shared.version, side="first", step=0, num_simulations=12)
    return shared


def history(session):
    return session.position.state.history()


def test_agent_plays_best_action_of_its_search(session):
    session.play(session.version, 4)
    analysis = session.play_agent(session.version)
    assert history(session) == [4, analysis.best_action]
    assert [move.is_agents for move in session.moves] == [False, True]
    assert session.is_persons_turn


def test_analysis_matches_direct_search(session):
    session.play(session.version, 4)
    analysis = session.analyse(session.version)
    builder = session.analyst.builder
    settings = search_settings(builder.config.search, 12)
    model, search = builder.model(1, 12), builder.search(1, settings)
    model.load(builder.network().state_dict(), 0)
    state = pyspiel.load_game("tic_tac_toe").new_initial_state()
    state.apply_action(4)
    player = agent_player(builder, builder.agent(1, 0))
    legal = player.legal([state])
    root = plant_roots(model, player.observations([state]), [state])
    output = run(search, model, root, legal)
    np.testing.assert_array_equal(analysis.visits, output.visits[0])
    np.testing.assert_array_equal(analysis.qvalues, output.qvalues[0])
    np.testing.assert_array_equal(analysis.policy, output.policy[0])
    assert analysis.value == output.best_value[0]
    assert analysis.best_action == output.best_action[0]
    assert analysis.network_value == root.value[0]
    logits = np.where(legal[0], root.prior_logits[0], -np.inf)
    weights = np.exp(logits - logits.max())
    np.testing.assert_allclose(analysis.prior, weights / weights.sum(), rtol=1e-5)


def test_undo_reverts_to_users_last_move(session):
    session.play(session.version, 4)
    session.play_agent(session.version)
    session.play(session.version, session.legal_moves(session.position)[0].action)
    session.undo(session.version)  # the agent has not replied yet
    assert len(session.moves) == 2
    session.undo(session.version)  # removes the agent's reply and the move before it
    assert history(session) == []
    with rejected("nothing_to_undo"):
        session.undo(session.version)


def test_undo_keeps_agents_opening_move(session):
    session.change(session.version, side="second")
    session.play_agent(session.version)
    with rejected("nothing_to_undo"):
        session.undo(session.version)
    assert len(session.moves) == 1


def test_undo_reverts_one_move_when_playing_both_sides(session):
    session.change(session.version, side="both")
    for action in (0, 1, 2):
        session.play(session.version, action)
    session.undo(session.version)
    assert history(session) == [0, 1]


def test_undo_resumes_finished_game(session):
    session.new_game(session.version, [0, 3, 1, 4, 2])
    with rejected("game_over"):
        session.play(session.version, 5)
    assert session.record()["returns"] == [1.0, -1.0]
    session.undo(session.version)
    assert history(session) == [0, 3, 1, 4]
    assert session.is_persons_turn


def test_moves_out_of_turn_are_rejected(session):
    with rejected("wrong_turn"):
        session.play_agent(session.version)
    session.play(session.version, 4)
    with rejected("wrong_turn"):
        session.play(session.version, 0)


def test_requests_with_old_version_are_rejected(session):
    seen = session.version
    session.play(seen, 4)
    for act in (
        lambda: session.play(seen, 0),
        lambda: session.undo(seen),
        lambda: session.analyse(seen),
        lambda: session.play_agent(seen),
        lambda: session.new_game(seen),
        lambda: session.change(seen, side="both"),
    ):
        with rejected("stale"):
            act()
    assert history(session) == [4]
    assert session.side == "first"


def test_new_game_with_illegal_moves_keeps_old_game(session):
    session.play(session.version, 4)
    with rejected("illegal_move"):
        session.new_game(session.version, [0, 0])
    with rejected("game_over"):
        session.new_game(session.version, [0, 3, 1, 4, 2, 5])
    assert history(session) == [4]


def test_changing_checkpoint_discards_old_analysis(session):
    before = session.analyse(session.version)
    value = session.position.network_value
    session.change(session.version, step=5)
    assert session.position.analysis is None
    assert session.position.network_value != value
    after = session.analyse(session.version)
    assert after.step == 5
    assert after.network_value != before.network_value
    session.change(session.version, step=0)
    again = session.analyse(session.version)
    np.testing.assert_array_equal(again.visits, before.visits)
    assert again.value == before.value


def test_changing_simulations_triggers_new_search(session):
    assert session.analyse(session.version).made == 12
    session.change(session.version, num_simulations=30)
    analysis = session.analyse(session.version)
    assert analysis.made == 30 == analysis.visits.sum()


def test_analysis_is_cached(session):
    assert session.analyse(session.version) is session.analyse(session.version)


def test_search_is_discarded_if_game_changes(session, monkeypatch):
    searching = session.analyst.analyse

    def overtaken(*arguments):
        session.undo(session.version)
        return searching(*arguments)

    session.play(session.version, 4)
    monkeypatch.setattr(session.analyst, "analyse", overtaken)
    with rejected("stale"):
        session.play_agent(session.version)
    assert history(session) == []
    assert session.position.analysis is None


def test_time_limit_returns_partial_search():
    times = iter(range(1000))
    session = make_session(
        *TIC_TAC_TOE, num_simulations=50, time_limit=5.0, clock=lambda: float(next(times))
    )
    analysis = session.analyse(session.version)
    assert (analysis.made, analysis.planned) == (5, 50)
    assert analysis.visits.sum() == 5
    assert analysis.visits[analysis.best_action] > 0


def test_infinite_time_limit_is_accepted():
    session = make_session(*TIC_TAC_TOE, time_limit=float("inf"))
    assert session.analyse(session.version).made == 12


MNK = ("env=open_spiel", "env.game=mnk(m=4,n=4,k=3)", "network=mlp")


@pytest.mark.parametrize("game", [CONNECT_FOUR, HEX, MNK], ids=["connect_four", "hex", "mnk"])
def test_the_agent_plays_a_whole_game_and_the_record_replays_it(game):
    session = make_session(*game, side="watch", num_simulations=6)
    while not session.position.is_over:
        session.play_agent(session.version)
    record = session.record()
    state = pyspiel.load_game(record["game"], record["parameters"]).new_initial_state()
    for action, name in zip(record["actions"], record["moves"], strict=True):
        assert state.action_to_string(action) == name
        state.apply_action(action)
    assert state.is_terminal()
    assert record["returns"] == state.returns()
    assert sum(move.reward * (1 if move.player == 0 else -1) for move in session.moves) == (
        pytest.approx(state.returns()[0])
    )


def test_single_player_game_with_chance_supports_watch_and_undo():
    session = make_session(
        "env=open_spiel", "env.game=2048", "network=mlp", side="watch", num_simulations=4
    )
    for _ in range(3):
        session.play_agent(session.version)
    before = history(session)
    session.undo(session.version)
    assert len(session.moves) == 2
    assert before[: len(history(session))] == history(session)
    assert len(history(session)) > 2  # includes chance events
    session.change(session.version, side="first")
    assert session.is_persons_turn
    with rejected("bad_value"):
        session.change(session.version, side="second")
