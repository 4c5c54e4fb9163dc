"""Lines, drift, trees and blunders, checked against the network and the game rules."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from muzero.play.errors import RequestError
from muzero.play.insight import compare_lines, losses, mark_of, root_moves, tree_children
from muzero.play.view import view
from muzero.runtime.players import agent_player
from tests.play.games import HEX, TIC_TAC_TOE, make_session


@pytest.fixture(scope="module")
def session():
    session = make_session(*TIC_TAC_TOE, side="both", num_simulations=40)
    session.new_game(session.version, [4, 0, 1, 7, 2])
    for ply in range(6):
        session.analyse(session.version, ply)
    return session


def test_played_line_matches_open_loop_unroll(session):
    """Compares with direct calls to the PyTorch module."""
    result = compare_lines(session, session.version, 1)
    builder = session.analyst.builder
    network, player = builder.network().eval(), agent_player(builder, builder.agent(1, 0))
    observation = torch.as_tensor(player.observations([session.positions[1].state]))
    sign = 1.0
    with torch.no_grad():
        latent = network.initial_inference(observation.float()).latent
        for entry in result["played"]:
            output = network.recurrent_inference(latent, torch.tensor([entry["action"]]))
            latent = output.latent
            value = float(network.value_support.decode(output.value_logits)[0])
            sign = -sign
            assert entry["network_value"] == pytest.approx(sign * value, abs=1e-4)
    assert [entry["action"] for entry in result["played"]] == [0, 1, 7, 2]


def test_drift_is_predicted_minus_real_value(session):
    result = compare_lines(session, session.version, 0)
    for depth, entry in enumerate(result["played"], 1):
        position = session.positions[depth]
        sign = 1.0 if position.to_play == 0 else -1.0
        assert entry["real_value"] == pytest.approx(sign * position.network_value, abs=1e-5)
        assert entry["drift"] == pytest.approx(entry["network_value"] - entry["real_value"])
        assert entry["real_reward"] == 0.0
    assert len(result["played"]) == 5


def test_terminal_step_has_real_reward_and_zero_value():
    session = make_session(*TIC_TAC_TOE, side="both", num_simulations=8)
    session.new_game(session.version, [0, 3, 1, 4, 2])
    last = compare_lines(session, session.version, 1)["played"][-1]
    assert (last["real_value"], last["real_reward"]) == (0.0, -1.0)  # from the loser's perspective


def test_drift_is_zero_with_rule_dynamics():
    """A model that uses the real rules is exact, so this checks the signs and indices."""
    session = make_session(*HEX, "search.dynamics=rules", "reanalyze.fresh_fraction=0", side="both")
    session.new_game(session.version, [0, 1, 4, 2, 8, 3])
    for ply in (0, 1, 2):
        session.analyse(session.version, ply)
        result = compare_lines(session, session.version, ply)
        assert len(result["played"]) == 6 - ply
        for entry in result["played"] + result["imagined"]:
            assert entry["drift"] == pytest.approx(0.0, abs=1e-5)
            assert entry["real_reward"] == entry["reward"]
        assert {entry["status"] for entry in result["imagined"]} <= {"legal", "over"}


def test_illegal_predicted_moves_are_marked():
    """Untrained dynamics ignore occupied cells, so they soon pick one late in a game."""
    session = make_session(*TIC_TAC_TOE, side="both", num_simulations=60)
    session.new_game(session.version, [4, 0, 1, 7, 2, 6])
    session.analyse(session.version)
    found = set()
    for move in root_moves(session, session.position):
        state = session.position.state
        for step in move.get("line", []):
            is_legal = (
                state is not None
                and not state.is_terminal()
                and step["action"] in state.legal_actions()
            )
            assert (step["status"] == "legal") == is_legal
            assert step["name"] == (
                state.action_to_string(step["action"]) if is_legal else f"#{step['action']}"
            )
            if state is None:
                expected = "unknown"
            elif state.is_terminal():
                expected = "over"
            else:
                expected = "legal" if is_legal else "impossible"
                state = state.child(step["action"]) if is_legal else None
            assert step["status"] == expected
            found.add(expected)
    assert found >= {"legal", "impossible"}


@pytest.mark.parametrize("game", ["connect_four", "tictactoe"])
def test_chance_outcome_is_not_a_move_in_deterministic_game(game):
    session = make_session(f"env={game}", "network=mlp", "network.transition=codes", side="both")
    session.change(session.version, step=5, num_simulations=150)
    tree = session.analyse(session.version).tree
    (first,) = (move["line"] for move in root_moves(session, session.position) if move["best"])
    assert [bool(tree.is_outcome[step["node"]]) for step in first[:3]] == [False, True, False]
    statuses = [step["status"] for step in first[:3]]
    # The position is unchanged, so the next move can be checked against the rules.
    assert statuses[:2] == ["legal", "unknown"] and statuses[2] in ("legal", "impossible")
    below = tree_children(session, session.version, 0, first[0]["node"])["children"]
    assert {child["status"] for child in below} == {"unknown"}
    assert compare_lines(session, session.version, 0)["imagined"][1]["real_value"] is not None


def test_tree_children_match_search_statistics(session):
    analysis = session.positions[1].analysis
    top = tree_children(session, session.version, 1, 0)["children"]
    assert sum(child["visits"] for child in top) == 40
    for child in top:
        assert child["visits"] == analysis.visits[child["action"]]
        assert child["q"] == analysis.qvalues[child["action"]]
        assert child["prior"] == analysis.prior[child["action"]]
    seen = 1
    pending = [child["node"] for child in top]
    while pending:
        seen += 1
        below = tree_children(session, session.version, 1, pending.pop())["children"]
        pending += [child["node"] for child in below]
    assert seen == (analysis.tree.visits > 0).sum()


@pytest.mark.parametrize(("ply", "node"), [(1, -1), (1, 10**6), (-1, 0), (7, 0)])
def test_missing_nodes_and_positions_are_rejected(session, ply, node):
    with pytest.raises(RequestError, match=r"no such node|must be between 0 and"):
        tree_children(session, session.version, ply, node)


def test_line_values_flip_sign_with_each_move(session):
    position = session.positions[0]
    analysis = position.analysis
    line = root_moves(session, position)[0]["line"]
    for depth, step in enumerate(line, 1):
        assert step["value"] == (-1) ** depth * analysis.tree.value[step["node"]]
        assert step["reward"] == (-1) ** (depth - 1) * analysis.tree.reward[step["node"]]


def test_losses_measure_value_lost_by_each_move():
    session = make_session(*TIC_TAC_TOE, side="both", num_simulations=4)
    session.new_game(session.version, [0, 3, 1, 4, 2])
    for ply in range(5):
        analysis = session.analyse(session.version, ply)
        session.positions[ply].analysis = replace(analysis, value=(0.0, 0.1, 0.8, -0.9, 1.0)[ply])
    gamma = session.analyst.discount
    expected = [
        0.0 - gamma * -0.1,
        0.1 - gamma * -0.8,
        0.8 - gamma * 0.9,
        -0.9 - gamma * -1.0,
        1.0 - 1.0,  # the winning move has only its reward
    ]
    assert losses(session) == pytest.approx(expected)
    marks = [mark_of(session, loss) for loss in losses(session)]
    assert marks == ["", "blunder", "", "", ""]
    session.positions[2].analysis = None
    assert [loss is None for loss in losses(session)] == [False, True, True, False, False]
    assert [move["mark"] for move in view(session)["moves"]] == [""] * 5


def test_view_reports_values_for_player_0(session):
    values = view(session)["values"]
    for position, result in zip(session.positions, values, strict=True):
        sign = 1.0 if position.to_play == 0 else -1.0
        assert result["value"] == pytest.approx(sign * position.analysis.value)
        assert result["source"] == "search"
    assert np.isfinite([result["value"] for result in values]).all()
