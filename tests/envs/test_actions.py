"""Action types: legality, random sampling and the size of policy targets."""

import numpy as np
import pytest

from muzero.envs.actions import PLAIN, ActionSpec
from muzero.envs.adapter_checks import check_actions
from muzero.envs.base import EnvSpec

CHOICES, BOX = ActionSpec(choices=(3, 2)), ActionSpec(num_coordinates=2)


def spec(actions: ActionSpec, num_actions: int) -> EnvSpec:
    frame = np.dtype(np.float32)
    return EnvSpec(
        name="x", frame_shape=(1,), frame_dtype=frame, num_actions=num_actions, actions=actions
    )


def test_random_moves_cover_exactly_the_legal_actions() -> None:
    rng = np.random.default_rng(0)
    legal = np.tile([True, False, True, True, False], (4_000, 1))
    moves = CHOICES.random_moves(legal, rng)
    assert moves.shape == (4_000, 2) and (moves[:, 1] == 0).all()
    counts = np.bincount(moves[:, 0], minlength=3)
    assert counts[1] == 0 and abs(counts[0] - 2_000) < 150
    points = BOX.random_moves(np.ones((4_000, 4), np.bool_), rng)
    assert np.abs(points).max() <= 1 and np.abs(points.mean(0)).max() < 0.05
    assert np.abs(points.var(0) - 1 / 3).max() < 0.03


@pytest.mark.parametrize(
    ("form", "actions", "valid"),
    [
        (PLAIN, [0, 1, -1, 5], [True, False, False, False]),
        (CHOICES, [[0, 1], [1, 1], [2, 0], [0, 2]], [True, False, False, False]),
        (BOX, np.array([[0, 1], [-1, 0.5], [1.01, 0], [0, -2]]), [True, True, False, False]),
    ],
)
def test_illegal_actions_are_detected(form: ActionSpec, actions, valid) -> None:
    legal = np.tile([True, False, True, False, True], (4, 1))
    assert form.is_valid(legal, np.asarray(actions)).tolist() == valid


def test_first_legal_and_most_likely_actions_are_legal() -> None:
    legal = np.array([[False, True, True, False, True]])
    assert PLAIN.first_legal(legal).tolist() == [1]
    assert CHOICES.first_legal(legal).tolist() == [[1, 1]]
    policy = np.array([[9.0, 0.0, 1.0, 9.0, 0.0]])
    assert PLAIN.most_likely(policy, legal).tolist() == [2]
    assert CHOICES.most_likely(policy, legal).tolist() == [[2, 1]]
    middle = BOX.most_likely(np.array([[0.0, 10.0, -1.0, -1.0]]), np.ones((1, 4), np.bool_))
    np.testing.assert_allclose(middle, [[0, 1]], atol=1e-6)


def test_target_holds_sampled_actions_and_weights() -> None:
    assert PLAIN.target_size(7) == 7
    assert BOX.sampled(20).target_size(4) == 20 * (1 + 2)


def test_invalid_action_spec_is_rejected() -> None:
    with pytest.raises(ValueError, match="not both"):
        ActionSpec(choices=(2,), num_coordinates=1)
    with pytest.raises(ValueError, match="num_actions is 3"):
        spec(BOX, 3)


def test_environments_reject_actions_of_the_wrong_type() -> None:
    legal = np.ones((2, 4), np.bool_)
    with pytest.raises(ValueError, match="2 rows of 2 numbers, they are of shape"):
        check_actions(spec(BOX, 4), legal, np.zeros(2, np.int32))
    with pytest.raises(ValueError, match="illegal in row 1; legal: from -1 to 1"):
        check_actions(spec(BOX, 4), legal, np.array([[0, 0], [0, 3]], np.float32))
