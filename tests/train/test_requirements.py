"""The algorithm follows from a table of requirements, and only the chosen one is fitted."""

from unittest import mock

import pytest

from muzero.config.algorithms import algorithm_of
from muzero.config.checks.effect import warnings
from muzero.config.validate import check
from muzero.train.resolve import algorithm
from tests.train.commands import adapted
from tests.train.layouts import LAYOUTS

CARTPOLE = "env=gym env.id=CartPole-v1"
PIG = "env=open_spiel env.game=pig env.parameters.winscore=10"
MEMORY = "network.memory=gru env.num_stacked_frames=4"
GRID = LAYOUTS["grid"]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("task", "setting", "expected"),
    [
        (GRID, "search.max_depth=2", "muzero"),
        (GRID, "learner.num_unroll_steps=3", "action_values"),
        (GRID, "learner.num_unroll_steps=5", "latent"),
        (GRID, "search=sampled", "action_values"),
        (GRID, MEMORY, "action_values"),
        (GRID, "replay.max_behaviour_age=4", "muzero"),
        (
            CARTPOLE,
            f"{MEMORY} network.latent_size=8",
            "action_values",
        ),
        (CARTPOLE, "targets.td_steps=5 learner.num_unroll_steps=5", "action_values"),
        (CARTPOLE, "targets.bootstrap=search targets.td_lambda=0.5", "latent"),
        (CARTPOLE, "replay.max_times_sampled=4", "action_values"),
        (PIG, "search.max_depth=1", "muzero"),
        (PIG, "search.max_depth=3", "latent"),
        (PIG, "selfplay.reuse_subtree=true", "latent"),
    ],
)
def test_only_an_algorithm_that_uses_the_setting_is_fitted(task, setting, expected):
    words = f"{task} {setting}".split()
    with mock.patch.object(algorithm, "_fitted", wraps=algorithm._fitted) as fitted:
        config = adapted(*words)
    assert (algorithm_of(config).name, fitted.call_count) == (expected, 1)
    check(config)
    assert [each for each in warnings(config, overrides=words) if "no effect" in each] == []
