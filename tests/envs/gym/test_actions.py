"""Conversion between Gymnasium action spaces and the trainer's actions."""

from itertools import product

import numpy as np
import pytest
from gymnasium import spaces

from muzero.envs.actions import PLAIN
from muzero.envs.gym.actions import DEFAULT_BINS, GymActions

HYBRID = spaces.Dict(
    {"gear": spaces.Discrete(3, start=1), "gas": spaces.Box(0.0, 2.0, (1,), np.float32)}
)


def test_a_box_is_scaled_to_its_bounds() -> None:
    low = np.array([[-2.0, 0.0], [1.0, -1.0]], np.float32)
    actions = GymActions("x", spaces.Box(low, low + 4))
    assert actions.form.shape == (4,) and actions.num_actions == 8
    np.testing.assert_allclose(actions.to_env([-1.0] * 4), low)
    np.testing.assert_allclose(actions.to_env(np.zeros(4, np.float32)), low + 2)
    top = actions.to_env([1.0] * 4)
    assert top.dtype == np.float32 and actions.space.contains(top)


def test_few_combinations_become_discrete_actions() -> None:
    actions = GymActions("x", spaces.MultiDiscrete([3, 2]))
    assert (actions.form, actions.num_actions, actions.factors) == (PLAIN, 6, ())
    made = [tuple(actions.to_env(number).tolist()) for number in range(6)]
    assert made == list(product(range(3), range(2)))


def test_actions_are_factored_above_a_threshold() -> None:
    assert GymActions("x", spaces.MultiDiscrete([8, 9])).factors == (8, 9)


def test_many_combinations_stay_multi_discrete() -> None:
    space = spaces.MultiDiscrete([11] * 6, start=[5] * 6)
    actions = GymActions("x", space)
    assert actions.form.choices == (11,) * 6 and actions.num_actions == 66
    assert actions.to_env(np.arange(6)).tolist() == [5, 6, 7, 8, 9, 10]


def test_mixed_spaces_discretize_continuous_dimensions() -> None:
    actions = GymActions("x", HYBRID)
    assert actions.num_actions == 3 * DEFAULT_BINS
    made = [actions.to_env(number) for number in range(actions.num_actions)]
    assert all(HYBRID.contains(action) for action in made)
    assert {int(action["gear"]) for action in made} == {1, 2, 3}
    gas = {round(float(action["gas"][0]), 3) for action in made}
    assert gas == {round(2 * i / (DEFAULT_BINS - 1), 3) for i in range(DEFAULT_BINS)}


def test_integer_box_is_treated_as_choices() -> None:
    actions = GymActions("x", spaces.Box(-1, 2, (2,), np.int64))
    assert actions.num_actions == 16
    assert actions.to_env(0).tolist() == [-1, -1] and actions.to_env(15).tolist() == [2, 2]


@pytest.mark.parametrize(
    "space",
    [
        spaces.Discrete(5, start=2),
        spaces.MultiBinary(20),
        spaces.Box(-3, 3, (3,)),
        spaces.Box(0, 1, ()),
        spaces.Tuple((spaces.MultiDiscrete([40, 40]), spaces.Box(0, 1, (2,)))),
    ],
    ids=str,
)
def test_every_converted_action_is_in_the_action_space(space) -> None:
    actions = GymActions("x", space)
    own = actions.own_space
    own.seed(0)
    assert all(space.contains(actions.to_env(own.sample())) for _ in range(50))


def test_masks_may_be_given_per_choice() -> None:
    parts = (np.array([1, 0, 1], np.int8), np.array([0, 1], np.int8))
    few = GymActions("x", spaces.MultiDiscrete([3, 2]))
    assert few.legal(parts, "mask").tolist() == [False, True, False, False, False, True]
    many = GymActions("x", spaces.MultiDiscrete([3, 2] * 6))
    assert many.legal(parts * 6, "mask").tolist() == [True, False, True, False, True] * 6
    with pytest.raises(ValueError, match="mask has the shape"):
        many.legal(np.ones(3), "mask")


@pytest.mark.parametrize(
    ("space", "message"),
    [
        (spaces.Box(-np.inf, np.inf, (1,)), "needs finite bounds"),
        (spaces.Box(0, np.finfo(np.float32).max, (1,)), "needs finite bounds"),
        (spaces.Text(3), "must be made of Discrete, MultiDiscrete, MultiBinary and Box"),
    ],
)
def test_unsupported_action_space_is_rejected_with_a_fix(space, message) -> None:
    with pytest.raises(ValueError, match=message):
        GymActions("x", space)
