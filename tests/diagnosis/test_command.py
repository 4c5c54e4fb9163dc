"""`muzero-inspect show=model` on each kind of run."""

import math

import pytest

from muzero.cli.inspect import InspectArguments, inspect
from muzero.config.compose import compose
from muzero.diagnosis import diagnose
from muzero.report.diagnosis import DIAGNOSIS_FILE, Diagnosis, diagnosis_html
from tests.runtime.runs import save_untrained


def save_agent(run_dir, *overrides):
    config = compose([*overrides, "debug=smoke", "evaluation.max_episode_steps=6"])
    save_untrained(config, run_dir)


def test_command_prints_the_diagnosis_and_adds_it_to_the_report(released, capsys):
    run_dir = released / "tictactoe"
    inspect(InspectArguments(run=str(run_dir), show="model", games=4, steps=10), [])
    diagnosis = Diagnosis.load(run_dir)
    assert [score.simulations for score in diagnosis.scores] == [0, 4, 16, 64]
    printed = capsys.readouterr()
    assert diagnosis.text() in printed.out
    assert "Evaluating 4 games with 64 simulations" in printed.err
    assert diagnosis.verdict[0] in (run_dir / "report.html").read_text()


@pytest.mark.medium
@pytest.mark.parametrize(
    ("overrides", "has_dynamics"),
    [
        (["experiment=pendulum"], True),
        (["env=2048", "network=mlp"], True),
        (["experiment=backgammon"], True),
        (["experiment=dots_and_boxes"], True),
        (["experiment=tictactoe", "search.dynamics=rules"], False),
    ],
)
def test_every_kind_of_model_is_measured(tmp_path, overrides, has_dynamics):
    save_agent(tmp_path, *overrides)
    diagnosis = diagnose(tmp_path, games=2, num_steps=5, simulations=(0, 2))
    assert (diagnosis.action_values is not None) == has_dynamics
    assert (len(diagnosis.errors) > 1) == has_dynamics
    assert diagnosis.errors[0].value_drift == pytest.approx(0, abs=1e-5)


@pytest.mark.medium
def test_chance_statistics_of_an_untrained_frame_model(tmp_path):
    save_agent(tmp_path, "experiment=2048")
    diagnosis = diagnose(tmp_path, games=2, num_steps=12, simulations=(0, 2))
    chance = diagnosis.chance
    assert chance.code_cross_entropy == pytest.approx(math.log(33))
    assert 2.0 < chance.code_entropy < math.log(32)
    assert chance.correct_frames == 0.0  # it copies the board
    assert "only 0% of the predicted frames" in diagnosis.verdict[1]
    diagnosis.save(tmp_path)
    assert "cross-entropy of the predicted codes" in diagnosis_html(tmp_path)


def test_too_few_games_are_rejected(tmp_path):
    with pytest.raises(ValueError, match="games=0 is too small"):
        diagnose(tmp_path, games=0)


def test_damaged_diagnosis_is_named_in_the_report(tmp_path):
    (tmp_path / DIAGNOSIS_FILE).write_text("{")
    assert "cannot be read" in diagnosis_html(tmp_path)
