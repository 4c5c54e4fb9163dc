"""A finished run's agent searches the rules if its learned model loses a match against them."""

import shutil
import signal

import pytest

import muzero
from muzero.config.store import load_config
from muzero.evaluation.arena import GameRecord, Setup
from muzero.inference.rules import RulesModel
from muzero.report.dynamics import MATCH_FILE, ModelMatch, changes_of
from muzero.runtime import base, model_judge
from muzero.runtime.periodic_evaluation import model_match
from muzero.runtime.periodic_evaluation.model_match import (
    affordable_rounds,
    paired_points,
    play_model_match,
)
from muzero.selfplay.model_errors import ErrorRates
from tests.own_games.test_switching import OWN, PIG, SHORT, TICTACTOE, resolved

MANY = 10**6


def games(*pairs):
    """Returns records with the scores of each pair, whose moves are its position in `pairs`."""
    return [
        GameRecord(setup=Setup(opening=(), first_seat=seat, seed=0), actions=(moves,), score=score)
        for moves, pair in enumerate(pairs)
        for seat, score in enumerate(pair)
    ]


def test_split_pairs_are_more_certain_than_as_many_single_games():
    assert paired_points(games(*[(1, -1)] * 48)) == pytest.approx((0.5, (0.5 / 50 / 48) ** 0.5))
    assert paired_points(games(*[(1, 1), (-1, -1)] * 24)) == pytest.approx((0.5, 0.5 / 48**0.5))


def test_a_repeated_pair_counts_once():
    records = games((-1, 0), (1, -1))
    assert paired_points(records + 5 * records[:2]) == paired_points(records)
    assert paired_points(records)[0] == 0.375


@pytest.mark.parametrize("text", ["", "[]", '{"points": 0.5}'])
def test_a_damaged_result_names_its_remedy(tmp_path, text):
    (tmp_path / MATCH_FILE).write_text(text)
    with pytest.raises(ValueError, match=rf"{MATCH_FILE} is damaged .* delete it"):
        ModelMatch.of(tmp_path)


@pytest.mark.parametrize(
    ("command", "least"),
    [(TICTACTOE, 960), ((*TICTACTOE, "evaluation.num_simulations=640"), 9_600), (PIG, 3_840)],
)
def test_a_more_expensive_search_needs_a_longer_run_for_its_match(command, least):
    config = resolved(*command)
    assert [affordable_rounds(config, x) for x in (least - 1, least, MANY)] == [0, 1, 8]


def accept_any_model(patch):
    patch.setattr(model_judge.ModelJudge, "_rates", lambda _: ErrorRates(reward_error=0.0))
    patch.setattr(model_judge, "INTERVAL", 0)


@pytest.fixture(scope="module")
def trained(tmp_path_factory):
    """A run that switched to a model which has hardly learned the rules."""
    folder = tmp_path_factory.mktemp("match") / "run"
    with pytest.MonkeyPatch.context() as patch:
        accept_any_model(patch)
        patch.setattr(model_match, "affordable_rounds", lambda *_: 4)
        own = "runtime.overlap=false", "evaluation.num_simulations=32", "evaluation.games=0"
        muzero.train(*OWN, *SHORT, *own, f"run_dir={folder}")
    return folder


@pytest.fixture
def run(trained, tmp_path):
    return shutil.copytree(trained, tmp_path / "run")


def has_rules(folder, **options):
    return isinstance(muzero.load_agent(folder, **options).model, RulesModel)


@pytest.mark.medium
def test_an_agent_whose_model_loses_searches_the_rules(run, tmp_path):
    match = ModelMatch.of(run, 30)
    assert match.dynamics == "rules" and match.points < 0.35
    assert has_rules(run)
    assert not has_rules(run, step=25)
    assert not has_rules(run, overrides=["search.dynamics=learned"])

    exported = muzero.export_agent(run, tmp_path / "agent").folder
    assert has_rules(exported)
    for text in (run / "train.log", run / "report.html", exported / "README.md"):
        assert str(match) in text.read_text() and "env=env" in text.read_text()


@pytest.mark.medium
def test_a_resume_keeps_training_with_the_model(run, monkeypatch):
    accept_any_model(monkeypatch)
    monkeypatch.setattr(base, "play_model_match", lambda *_: True)  # this model would lose it
    changes = changes_of(run, 30)
    muzero.train(f"resume={run}", "learner.num_steps=35")
    assert changes_of(run, 35) == changes and changes[-1].dynamics == "learned"
    assert has_rules(run, step=30) and not has_rules(run)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("points", "error", "dynamics", "rounds"),
    [
        (0.5, 0.02, "learned", 1),
        (0.46, 0.01, "learned", 8),
        (0.44, 0.07, "learned", 8),
        (0.44, 0.04, "rules", 8),
        (0.3, 0.07, "rules", 1),
    ],
)
def test_only_a_clear_loss_costs_the_model_its_place(
    run, monkeypatch, points, error, dynamics, rounds
):
    played = []
    monkeypatch.setattr(model_match, "GAMES_PER_ROUND", 2)
    monkeypatch.setattr(model_match, "paired_points", lambda x: played.append(x) or (points, error))
    (run / MATCH_FILE).unlink()
    for _ in range(2):  # the second call finds the result
        play_model_match(load_config(run), run, MANY)
    assert (ModelMatch.of(run).dynamics, len(played)) == (dynamics, rounds)
    assert has_rules(run) == (dynamics == "rules")


@pytest.mark.medium
@pytest.mark.parametrize("override", ["search.dynamics=learned", "evaluation.num_simulations=0"])
def test_explicit_dynamics_and_no_search_have_no_match(run, override):
    (run / MATCH_FILE).unlink()
    play_model_match(load_config(run, [override]), run, MANY)
    assert ModelMatch.of(run) is None


@pytest.mark.medium
def test_the_shortest_run_still_tests_its_model_in_one_cheap_round(run, monkeypatch):
    sides, make_side = [], model_match.MatchSide
    monkeypatch.setattr(model_match, "MatchSide", lambda *x: sides.append(x[2]) or make_side(*x))
    (run / MATCH_FILE).unlink()
    play_model_match(load_config(run, ["evaluation.num_simulations=6400"]), run, 10)
    assert sides == [64, 64]
    assert 0 < ModelMatch.of(run).games <= 24 and has_rules(run)


@pytest.mark.medium
def test_a_signal_ends_the_run_and_a_resume_plays_the_match(run, monkeypatch):
    (run / MATCH_FILE).unlink()
    measured = []
    monkeypatch.setattr(model_match, "affordable_rounds", lambda *_: 1)
    monkeypatch.setattr(base, "measure_strength", lambda *_: measured.append(has_rules(run)))
    with monkeypatch.context() as patch:
        patch.setattr("muzero.runtime.signals._was_asked", False)
        patch.setattr(
            model_match, "play_games", lambda *_, **__: signal.raise_signal(signal.SIGINT)
        )
        muzero.train(f"resume={run}")
    assert ModelMatch.of(run) is None and not measured

    muzero.train(f"resume={run}")
    assert measured == [True]
