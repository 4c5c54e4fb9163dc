"""The automatic cost of loops is off wherever real moves show that waiting can pay."""

import pytest
import torch

import muzero
from muzero.config.store import load_config
from muzero.train.resolve.order import complete
from tests.grids.games import REST
from tests.grids.test_runs import weights
from tests.train.commands import adapted

SMALL = (*REST, "algorithm=muzero", "debug=smoke", "learner.num_steps=8")
# What random play would choose if it had never reached the goal.
GUESS = ("search.revisit_cost=0.1", "search.idle_reward=-0.1", "env.reward_scale=0.1")


@pytest.mark.parametrize(
    ("algorithm", "shift"), [("muzero", -1), ("muzero", 2.3), ("action_values", -5)]
)
@pytest.mark.parametrize(("bonus", "delay", "cost"), [(1, 0, 0.0), (0, 3, 0.0), (0, 0, 0.1)])
def test_cost_does_not_depend_on_a_constant_in_the_rewards(algorithm, shift, bonus, delay, cost):
    task = f"env.kwargs.shift={shift}", f"env.kwargs.bonus={bonus}", f"env.kwargs.delay={delay}"
    config = complete(adapted(*REST, *task, f"algorithm={algorithm}", "replay.min_size=100"))
    assert config.search.revisit_cost == cost
    idle_reward = pytest.approx(shift * config.env.reward_scale) if cost else None
    assert config.search.idle_reward == idle_reward


@pytest.mark.medium
def test_self_play_keeps_a_correct_guess(tmp_path):
    run = muzero.train(*SMALL, *GUESS, "env.kwargs.bonus=0", f"run_dir={tmp_path}/run")
    assert load_config(run.folder).search.revisit_cost == 0.1


@pytest.mark.medium
def test_self_play_withdraws_a_wrong_guess_and_resumes_exactly(tmp_path):
    class Stop(muzero.Callback):
        def on_log(self, step, metrics):
            return False

    command = *SMALL, *GUESS, "replay.samples_per_insert=1"
    whole = muzero.train(*command, f"run_dir={tmp_path}/whole")
    assert load_config(whole.folder).search.revisit_cost == 0.0
    stopped = muzero.train(*command, f"run_dir={tmp_path}/run", callbacks=[Stop()])
    assert load_config(stopped.folder).search.revisit_cost == 0.0
    resumed = muzero.train(f"resume={stopped.folder}")
    torch.testing.assert_close(weights(resumed), weights(whole), rtol=0, atol=0)
    # The resumed run's evaluation never had the cost.
    assert (
        resumed.metrics["evaluation/score_mean"][-1] == whole.metrics["evaluation/score_mean"][-1]
    )
