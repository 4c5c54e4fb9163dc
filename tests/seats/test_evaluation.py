"""Exact exploitability and seat rotation, against known values."""

import json

import numpy as np
import pytest

from muzero.algorithms.seats.matches import rotate, summarize, uniform
from muzero.algorithms.seats.nash_conv import InformationStates
from muzero.cli.evaluate.arguments import EvaluateArguments
from muzero.cli.evaluate.command import evaluate
from muzero.config.environments import OpenSpielConfig
from muzero.envs.open_spiel.loading import load_game
from muzero.envs.registry import make_env, make_spec


def spiel(game):
    return OpenSpielConfig(game=game, name=game, seats=True)


def table(game):
    return InformationStates.of(load_game(spiel(game)), make_spec(spiel(game)))


def always(action):
    return lambda frame, legal: np.eye(legal.shape[1])[[action] * len(legal)]


def test_known_values():
    assert table("kuhn_poker").report(uniform)["exploitability"] == pytest.approx(11 / 24)
    assert table("matrix_rps").report(uniform)["exploitability"] == pytest.approx(0.0, abs=1e-9)
    assert table("matrix_rps").report(always(0))["exploitability"] == pytest.approx(1.0)
    three = table("kuhn_poker(players=3)").report(uniform)
    assert three == {"nash_conv": pytest.approx(2.0625), "information_states": 48}


def test_a_large_game_has_no_table():
    assert table("hearts") is None


def test_rotation_plays_every_seat_on_the_same_deals():
    env = make_env(spiel("kuhn_poker"), 16)
    # Both seats always bet, so the luck of each deal cancels exactly.
    returns = rotate(env, always(1), always(1), num_deals=40, seed=0)
    assert set(returns[:, 0]) == {-2.0, 2.0}
    assert summarize(returns)["mean_return"] == summarize(returns)["standard_error"] == 0.0
    assert rotate(env, always(1), always(0), 40, 0).tolist() == [[1.0, 1.0]] * 40


def test_the_standard_error_is_over_deals():
    summary = summarize(np.array([[0.0, 2.0], [2.0, 4.0]]))
    assert (summary["mean_return"], summary["standard_error"]) == (2.0, pytest.approx(1.0))


def test_the_command_reports_exploitability_and_a_match_against_a_run(kuhn, capsys):
    evaluate(EvaluateArguments(run=str(kuhn), opponent=str(kuhn), games=50), [])
    *lines, last = capsys.readouterr().out.splitlines()
    exact, match = json.loads(last)["reports"]
    assert f"exploitability {exact['exploitability']:.4f}" in "".join(lines)
    assert (match["deals"], len(match["return_by_seat"])) == (50, 2)
    with pytest.raises(ValueError, match="would cheat"):
        evaluate(EvaluateArguments(run=str(kuhn), opponent="alphabeta:2"), [])
