"""Agents play with other arguments of their environment, as long as its interface is the same."""

import pytest

import muzero
from muzero.config.store import load_config
from tests.grids.games import REST, TASK
from tests.tables.tasks import TOUR
from tests.typed import type_command

pytestmark = pytest.mark.medium
SMALL = ("debug=smoke", "learner.num_steps=1")


@pytest.mark.parametrize(
    "choice",
    ["algorithm=muzero", "algorithm=action_values", "algorithm=latent", "search.dynamics=rules"],
)
def test_training_evaluation_and_test_have_their_own_arguments(choice, tmp_path):
    """Each of the 20 steps of an episode earns `shift`."""
    levels = "env.kwargs.bonus=0", "env.kwargs.shift=1", "evaluation.env_kwargs.shift=2"
    run = muzero.train(*REST, *SMALL, choice, *levels, f"run_dir={tmp_path}/run")
    assert run.metrics["evaluation/score_mean"][-1] == 40
    for overrides, score in (((), 40), (("env.kwargs.shift=3",), 60)):
        printed = type_command("muzero-evaluate", f"run={run.folder}", *overrides, folder=tmp_path)
        assert printed.result["mean"] == score
    for overrides, score in (((), 20), (("+env.kwargs.shift=3", "env.max_episode_steps=5"), 15)):
        assert muzero.solve(run.agent(overrides=overrides), seconds=0.01).score == score
    with pytest.raises(ValueError, match="cannot change"):
        load_config(run.folder, ["env.kwargs.shift=3"])


def test_periodic_evaluation_of_a_table_can_have_more_rows(tmp_path):
    sizes = "env.kwargs.num_cities=4", "evaluation.env_kwargs.num_cities=40"
    run = muzero.train(*TOUR, *SMALL, *sizes, f"run_dir={tmp_path}/run")
    assert run.metrics["evaluation/score_mean"][-1] < -4 * 2**0.5  # longer than any tour of 4


def test_evaluation_with_another_interface_is_rejected_before_training(tmp_path):
    with pytest.raises(ValueError, match=r"(?s)evaluation.env_kwargs.*had the shape"):
        muzero.train(*TASK, *SMALL, "evaluation.env_kwargs.form=codes", f"run_dir={tmp_path}/run")
    assert not (tmp_path / "run" / "config.yaml").exists()


@pytest.mark.parametrize(
    ("game", "same", "other"),
    [("connect_four", "x_in_row=3", "rows=5"), ("leduc_poker", "starting_player=1", "players=3")],
)
def test_parameters_of_a_game_can_change(game, same, other, tmp_path):
    command = "env=open_spiel", f"env.game={game}", *SMALL, "evaluation.games=0"
    run = muzero.train(*command, f"run_dir={tmp_path}/run")
    agent = run.agent(overrides=[f"env.parameters.{same}"])
    assert [f"{name}={x}" for name, x in agent.env_config.parameters.items()] == [same]
    with pytest.raises(ValueError, match="environment has changed"):
        run.agent(overrides=[f"env.parameters.{other}"])
    with pytest.raises(ValueError, match="does not apply"):
        run.agent(overrides=["env.kwargs.level=1"])
