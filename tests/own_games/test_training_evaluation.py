"""The evaluations against random play during training search less than the run's agent."""

import pytest

import muzero
from muzero.config.store import load_config
from muzero.inference.deepening import Deepening
from tests.train.layouts import resolved

pytestmark = pytest.mark.medium
RACE = "env=gym env.id=tests.own_games.games:OwnRace-v0"
EINSTEIN = "env=open_spiel env.game=einstein_wurfelt_nicht"


@pytest.mark.parametrize(
    ("task", "settings", "simulations"),
    [
        (RACE, "", (16, 1)),
        (RACE, "search.dynamics=rules", (16, 1)),
        (EINSTEIN, "network=board", (16, 1)),
        (RACE, "evaluation.num_simulations=20", (20, None)),
        (EINSTEIN, "network=board evaluation.num_simulations=16", (16, 1)),
        (RACE, "search.num_simulations=30", (None, None)),
        ("counts", "", (16, 1)),
        ("board", "", (64, 8)),
        ("board", "search.max_depth=1", (16, 1)),
        ("board", "evaluation.opponents=[rollout:10]", (64, None)),
        ("env=open_spiel env.game=tic_tac_toe", "evaluation.exhaustive=true", (64, None)),
    ],
)
def test_only_evaluations_against_random_play_search_less(task, settings, simulations):
    evaluation = resolved(task, settings).evaluation
    assert (evaluation.num_simulations, evaluation.training_simulations) == simulations


def test_matches_and_ratings_during_training_use_one_simulation(tmp_path, monkeypatch):
    most, search = [], Deepening.run

    def counted(*args, **kwargs):
        root, output, tree = search(*args, **kwargs)
        most.append(int(output.num_simulations.max()))
        return root, output, tree

    monkeypatch.setattr(Deepening, "run", counted)
    small = "learner.num_steps=2", "evaluation.games=2", "evaluation.strength_fraction=0"
    run = muzero.train(*RACE.split(), *small, "runtime.overlap=false", f"run_dir={tmp_path / 'a'}")
    assert len(run.metrics["evaluation/elo"]) and set(most) == {1}

    agent = run.agent()
    observation, info = agent.make_env().reset(seed=0)
    agent.choose(observation, info)
    assert 1 < max(most) <= 16

    for setting in ("num_simulations=4", "opponents=[rollout:10]"):
        resumed = load_config(run.folder, [f"evaluation.{setting}"])
        assert resumed.evaluation.training_simulations is None
