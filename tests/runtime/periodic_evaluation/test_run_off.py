"""A run delivers its best checkpoint only if that also wins in new episodes."""

import json
import logging

import pytest

import muzero
from muzero.cli.evaluate.command import EvaluateArguments, evaluate
from muzero.runtime.periodic_evaluation.evaluator import RunEvaluator

SETTINGS = (
    "env=gym env.id=CartPole-v1 debug=smoke runtime.overlap=false logger.tensorboard=false "
    "evaluation.interval=10 evaluation.games=4 learner.num_steps=20"
)


@pytest.fixture
def train(tmp_path, monkeypatch):
    """Returns a function that trains with scripted scores of step 10; any other step scores 100."""
    calls, real = [], RunEvaluator.evaluate

    def run(during, fresh, *settings):
        def scripted(self, weights, version, folder=None, *, fresh_seed=None):
            calls.append((version, fresh_seed))
            (report,) = real(self, weights, version, folder, fresh_seed=fresh_seed)
            score = 100.0 if version != 10 else during if fresh_seed is None else fresh
            return [report | {"mean": score, "std": 20.0}]  # a standard error of 10

        monkeypatch.setattr(RunEvaluator, "evaluate", scripted)
        return muzero.train(*(settings or [*SETTINGS.split(), f"run_dir={tmp_path / 'run'}"]))

    run.calls = calls
    return run


@pytest.mark.medium
@pytest.mark.parametrize(
    ("during", "fresh", "delivered", "num_new"),
    [(150.0, 111.0, 10, 4), (150.0, 109.0, 20, 4), (109.0, 150.0, 20, 0)],
)
def test_best_checkpoint_must_be_clearly_ahead_twice(train, during, fresh, delivered, num_new):
    run = train(during, fresh)
    assert sum(seed is not None for _, seed in train.calls) == num_new
    assert run.agent().model.version == delivered
    assert run.agent(checkpoint="newest").model.version == 20
    assert run.agent(checkpoint="best").model.version == 10


def test_verdict_does_not_advise_a_checkpoint_that_lost_in_new_games(train, caplog):
    with caplog.at_level(logging.INFO, "muzero"):
        train(150.0, 90.0)
    assert "The final one is the run's agent" in caplog.text
    assert "checkpoint=best" not in caplog.text


@pytest.mark.medium
def test_commands_use_the_delivered_agent_until_training_continues(train, tmp_path, capsys, caplog):
    with caplog.at_level(logging.INFO, "muzero"):
        run = train(150.0, 150.0)
    assert "Step 10 is the run's agent" in caplog.text
    used = set(train.calls)
    evaluate(EvaluateArguments(run=str(run.folder)), [])
    assert json.loads(capsys.readouterr().out.splitlines()[-1])["checkpoint"] == "best"
    assert train.calls[-1][0] == 10 and train.calls[-1] not in used
    assert muzero.load_agent(run.export(tmp_path / "agent").folder).model.version == 10
    train(150.0, 100.0, f"resume={run.folder}", "learner.num_steps=30")
    assert run.agent().model.version == 30
