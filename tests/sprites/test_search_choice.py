"""A finished run's choice between its search and its policy."""

import logging
import shutil

import pytest

import muzero
from muzero.config.store import load_config
from muzero.report.search_comparison import COMPARISON_FILE, SearchComparison
from muzero.runtime.periodic_evaluation import search_choice
from muzero.runtime.periodic_evaluation.evaluator import RunEvaluator
from muzero.runtime.signals import StopRequested
from tests.sprites.games import TASK
from tests.train.layouts import resolved

SMALL = (*TASK, "debug=smoke", "learner.num_steps=4", "evaluation.compared_simulations=3")


@pytest.mark.parametrize(("without_search", "simulations"), [(1.0, 8), (2.0, 8), (2.5, 0)])
def test_only_a_higher_score_turns_the_search_off(without_search, simulations):
    comparison = SearchComparison(5, 16, 8, with_search=2.0, without_search=without_search)
    assert comparison.better_simulations == simulations
    assert ("chose to play without" in str(comparison)) == (simulations == 0)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("settings", "compared"),
    [("", 8), ("evaluation.num_simulations=8", 0), ("search.num_simulations=30", 0)],
)
def test_sprites_are_compared_unless_the_command_sets_the_search(settings, compared):
    assert resolved("sprites", settings).evaluation.compared_simulations == compared


@pytest.mark.medium
def test_two_players_are_rejected(tmp_path):
    settings = "debug=smoke", "evaluation.compared_simulations=4", f"run_dir={tmp_path / 'run'}"
    with pytest.raises(ValueError, match=r"compared_simulations is 4, but .* several players"):
        muzero.train("experiment=tictactoe", *settings)


@pytest.fixture(scope="module")
def trained(tmp_path_factory):
    return muzero.train(*SMALL, f"run_dir={tmp_path_factory.mktemp('rain') / 'run'}").folder


@pytest.fixture
def run(trained, tmp_path):
    return shutil.copytree(trained, tmp_path / "run")


def give_scores(monkeypatch, scores):
    """Replaces the mean score of each comparison's episodes, by its simulations per move."""

    class Scored(RunEvaluator):
        def evaluate(self, *args, **kwargs):
            (report,) = super().evaluate(*args, **kwargs)
            return [report | {"mean": scores[report["simulations_per_move"]]}]

    monkeypatch.setattr(search_choice, "RunEvaluator", Scored)


def simulations_of(agent):
    """Returns the simulations that an agent spends on a move."""
    agent.choose(*agent.make_env().reset(seed=0))
    return agent.effort.simulations


@pytest.mark.medium
def test_the_agent_follows_the_latest_comparison(run, tmp_path, monkeypatch, caplog):
    assert SearchComparison.of(run)[:3] == (4, 2, 3)

    give_scores(monkeypatch, {3: 1.0, 0: 2.0})
    with caplog.at_level(logging.INFO, logger="muzero"):
        finished = muzero.train(f"resume={run}", "learner.num_steps=6")
    said = "step 6 scored 1 with 3 simulations and 2 without a search, so the run chose to play wi"
    assert said in caplog.text and said in (run / "report.html").read_text()
    finished.export(tmp_path / "agent")
    assert [simulations_of(muzero.load_agent(x)) for x in (run, tmp_path / "agent")] == [0, 0]
    assert simulations_of(muzero.load_agent(run, num_simulations=3)) == 3

    give_scores(monkeypatch, {3: 2.0, 0: 1.0})
    assert simulations_of(muzero.train(f"resume={run}", "learner.num_steps=8").agent()) == 3


@pytest.mark.medium
def test_simulations_that_a_resume_sets_hold(run):
    muzero.train(f"resume={run}", "learner.num_steps=6", "evaluation.num_simulations=5")
    muzero.train(f"resume={run}", "learner.num_steps=8")
    assert load_config(run).evaluation.num_simulations == 5
    assert SearchComparison.of(run).learner_step == 4


@pytest.mark.medium
def test_a_resume_repeats_an_interrupted_comparison(run, monkeypatch):
    def interrupt(*_):
        raise StopRequested

    (run / COMPARISON_FILE).unlink()
    with monkeypatch.context() as patch:
        patch.setattr(search_choice, "RunEvaluator", interrupt)
        muzero.train(f"resume={run}")
    assert SearchComparison.of(run) is None

    muzero.train(f"resume={run}")
    assert SearchComparison.of(run).learner_step == 4
