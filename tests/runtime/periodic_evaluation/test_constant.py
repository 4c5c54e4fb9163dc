"""The best constant action is found in every kind of action space."""

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

import muzero

SPACES = {
    "discrete": spaces.Discrete(5, start=-1),
    "many": spaces.Discrete(101, start=-50),
    "choices": spaces.MultiDiscrete([41] * 3, start=[-20] * 3),
    "centered": spaces.Box(-2, 2, (3,)),
    "positive": spaces.Box(0, 2, (3,)),
}


class Battery(gymnasium.Env):
    """Each of five steps earns 1, minus the size of its action."""

    observation_space = spaces.Box(0, 5, (1,))

    def __init__(self, form):
        self.action_space = SPACES[form]

    def reset(self, *, seed=None, options=None):
        self.time = np.zeros(1, np.float32)
        return self.time, {}

    def step(self, action):
        self.time = self.time + 1
        return self.time, 1.0 - float(np.abs(action).sum()), bool(self.time[0] == 5), False, {}


@pytest.mark.medium
@pytest.mark.parametrize("form", SPACES)
def test_a_run_reports_the_score_of_doing_nothing(form, tmp_path):
    settings = f"env.kwargs.form={form}", "debug=smoke", "learner.num_steps=2"
    run = muzero.train(*settings, f"run_dir={tmp_path}/run", env=Battery)
    assert run.metrics["evaluation/constant_score"][-1] == 5
    assert "constant action scores 5 ± 0" in (run.folder / "train.log").read_text()
