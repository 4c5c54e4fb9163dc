"""The defaults of action values follow from the actions, the terminations and the budget."""

import pytest

from tests.train.test_boards import resolved


@pytest.mark.parametrize(
    ("task", "expected"),
    [
        ("Pendulum-v1", (False, 0.1, 3)),
        ("Pendulum-v1 replay.max_env_steps=4000", (False, 0.1, 1)),
        ("Pendulum-v1 replay.max_env_steps=4000 learner.num_unroll_steps=3", (False, 0.1, 3)),
        ("Pendulum-v1 learner.clipped_double_q=true selfplay.held_action_rate=0", (True, 0, 3)),
        ("InvertedPendulum-v5", (True, 0.03, 3)),
        ("MountainCar-v0 replay.max_env_steps=4000", (True, 0.03, 3)),
    ],
)
def test_caution_and_length_of_returns(task, expected):
    if "Inverted" in task:
        pytest.importorskip("mujoco")
    config = resolved(f"env=gym env.id={task}")
    caution = config.learner.clipped_double_q, config.selfplay.held_action_rate
    assert (*caution, config.targets.td_steps) == expected


@pytest.mark.parametrize(
    ("task", "expected"),
    [
        ("MountainCar-v0", True),
        ("MountainCar-v0 learner.greedy_returns=false", False),
        ("MountainCar-v0 replay.max_env_steps=4000", False),
        ("Pendulum-v1", False),
    ],
)
def test_discrete_actions_get_greedy_returns_without_a_budget_of_steps(task, expected):
    assert resolved(f"env=gym env.id={task}").learner.greedy_returns is expected


@pytest.mark.parametrize(
    ("task", "expected"),
    [
        ("Pendulum-v1", (0.03, 0.0, 0.1)),
        ("Pendulum-v1 replay.importance_exponent=0 learner.imagination_weight=1", (0.03, 0.0, 1.0)),
        ("Pendulum-v1 replay.max_env_steps=4000", (None, 0.3, 1.0)),
        ("MountainCar-v0", (None, 1.0, 1.0)),
    ],
)
def test_continuous_actions_get_loss_adjusted_replay_without_a_budget_of_steps(task, expected):
    config = resolved(f"env=gym env.id={task}")
    learner = config.learner
    found = learner.huber_threshold, config.replay.importance_exponent, learner.imagination_weight
    assert found == expected


@pytest.mark.parametrize(
    ("sampling", "threshold"),
    [
        ("replay=uniform", None),
        ("replay.prioritized=false", None),
        ("replay.priority_exponent=0.5", None),
        ("replay.importance_exponent=0.3", None),
        ("replay.final_importance_exponent=1", None),
        ("replay.prioritized=false learner.huber_threshold=1", 1.0),
    ],
)
def test_huber_loss_is_not_chosen_where_it_would_learn_medians(sampling, threshold):
    assert resolved(f"env=gym env.id=Pendulum-v1 {sampling}").learner.huber_threshold == threshold
