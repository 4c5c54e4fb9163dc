"""Observations of every space become frames, scaled by their bounds regardless of dtype."""

from typing import Any

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.config.environments import GymConfig
from muzero.envs.check import check_env
from muzero.envs.gym.batched import make_spec
from muzero.envs.gym.frames import GymFrames
from tests.envs.scripted_envs import config, register

register()


def frames(space: gymnasium.Space[Any], **settings: Any) -> GymFrames:
    return GymFrames(space, GymConfig(id="own", name="own", **settings))


def seen(space: gymnasium.Space[Any], observation: Any, to_play: int = 0, **settings: Any) -> Any:
    """Returns an observation as the network sees it."""
    made = frames(space, **settings)
    frame = made.frame(observation, to_play).astype(made.frame_dtype)
    assert frame.shape == made.frame_shape
    return frame * made.observation_scale


@pytest.mark.parametrize("dtype", [np.uint8, np.int64, np.float32, np.float64])
@pytest.mark.parametrize(
    ("low", "high", "observation", "expected"),
    [
        (0, 1, [0, 1, 1], [0, 1, 1]),
        (0, 2, [0, 1, 2], [0, 1, 2]),
        (0, 255, [0, 51, 255], [0, 0.2, 1]),
        (0, 200, [0, 50, 200], [0, 0.25, 1]),
        (100, 120, [100, 105, 120], [0, 0.25, 1]),
    ],
)
def test_scaling_depends_on_the_space_not_the_dtype(dtype, low, high, observation, expected):
    space = spaces.Box(low, high, (3,), dtype)
    np.testing.assert_allclose(seen(space, np.array(observation, dtype)), expected, atol=1e-6)
    # The player's plane has the same scale as the other planes.
    with_player = seen(space, np.array(observation, dtype), 1, num_players=2)
    np.testing.assert_allclose(with_player, [*expected, 1], atol=1e-6)


def test_each_element_is_scaled_by_its_own_bounds():
    space = spaces.Box(
        np.array([-1000, -np.inf, 0, -1, 0], np.float32),
        np.array([500, np.inf, 0.01, 1, np.iinfo(np.int32).max], np.float32),
    )
    observation = np.array([500, 70, 0.005, -0.5, 3], np.float32)
    np.testing.assert_allclose(seen(space, observation), [0.5, 70, 0.5, -0.5, 3], rtol=1e-5)


@pytest.mark.parametrize(
    ("space", "frame_shape"),
    [(spaces.Box(-1, 1, (3, 4), np.int8), (1, 3, 4)), (spaces.Box(-1, 1, (), np.float64), (1,))],
)
def test_boxes_of_few_dimensions_become_boards_or_features(space, frame_shape):
    observation = space.sample()
    assert frames(space).frame_shape == frame_shape
    np.testing.assert_allclose(seen(space, observation).ravel(), observation.ravel(), rtol=1e-6)


def test_uint8_boards_and_images_stay_uint8():
    assert frames(spaces.Box(0, 255, (4, 84, 84), np.uint8)).frame_dtype == np.uint8
    assert frames(spaces.Box(0, 3, (8, 8), np.uint8)).frame_dtype == np.uint8


@pytest.mark.parametrize("dtype", [np.uint8, np.float32])
@pytest.mark.parametrize(
    ("shape", "channels", "frame_shape"),
    [
        ((2, 3, 4), "few", (2, 3, 4)),
        ((2, 3, 4), "last", (4, 2, 3)),
        ((3, 3, 3), "few", (3, 3, 3)),
        ((12, 8, 8), "few", (12, 8, 8)),
        ((20, 9, 7), "few", (20, 9, 7)),
        ((6, 7, 2), "few", (2, 6, 7)),
        ((6, 7, 2), "first", (6, 7, 2)),
        ((210, 160, 3), "few", (3, 210, 160)),
        ((10, 10, 6), "few", (10, 10, 6)),  # what older runs were trained with
        ((10, 10, 6), "detect", (6, 10, 10)),
        ((8, 8, 111), "detect", (111, 8, 8)),
        ((9, 12, 6), "detect", (6, 9, 12)),
        ((12, 8, 8), "detect", (12, 8, 8)),
        ((2, 6, 7), "detect", (2, 6, 7)),
    ],
)
def test_channel_layout_is_detected_or_configured(dtype, shape, channels, frame_shape):
    space = spaces.Box(0, 1, shape, dtype)
    made = frames(
        space,
        **({"compatibility": ["few_channels"]} if channels == "few" else {"channels": channels}),
    )
    observation = space.sample()
    transposed = observation.transpose(2, 0, 1) if frame_shape != shape else observation
    assert made.frame_shape == frame_shape
    if shape != (3, 3, 3):
        np.testing.assert_array_equal(made.frame(observation), transposed)
    (note,) = made.notes if channels in ("few", "detect") else ["set env.channels="]
    assert "set env.channels=" in note


def test_older_runs_keep_their_preprocessing():
    before = {"compatibility": ["scales_by_dtype"]}
    board = np.ones(3, np.uint8)
    np.testing.assert_allclose(seen(spaces.Box(0, 1, (3,), np.uint8), board, **before), 1 / 255)
    prices = np.full(3, 500, np.float32)
    assert seen(spaces.Box(0, 1000, (3,)), prices, **before).tolist() == [500] * 3
    assert frames(spaces.Box(0, 1, (2, 3, 4), np.uint8), **before).frame_shape == (4, 2, 3)
    assert frames(spaces.Box(0, 1, (6, 7, 2)), **before).frame_shape == (6, 7, 2)
    image_space = spaces.Box(0, 255, (9, 9, 3), np.uint8)
    shown = image_space.sample()
    np.testing.assert_array_equal(seen(image_space, shown), seen(image_space, shown, **before))


@pytest.mark.parametrize(
    ("space", "observation", "expected"),
    [
        (spaces.Discrete(4), 2, [0, 0, 1, 0]),
        (spaces.Discrete(3, start=-1), np.int64(-1), [1, 0, 0]),
        (spaces.MultiDiscrete([2, 3]), np.array([1, 0]), [0, 1, 1, 0, 0]),
        (spaces.MultiBinary(3), np.array([1, 0, 1], np.int8), [1, 0, 1]),
        (spaces.Tuple((spaces.Discrete(2), spaces.Box(0, 100, (1,)))), (1, [50.0]), [0, 1, 0.5]),
        (
            spaces.Dict({"b": spaces.Dict(x=spaces.MultiBinary(1)), "a": spaces.Discrete(2)}),
            {"a": 0, "b": {"x": [1]}},
            [1, 0, 1],
        ),
    ],
)
def test_all_other_spaces_become_features(space, observation, expected):
    np.testing.assert_allclose(seen(space, observation), expected)
    np.testing.assert_allclose(seen(space, observation, 1, num_players=2), [*expected, 1])
    assert "FlattenObservation" in frames(space).notes[0]


@pytest.mark.parametrize("space", [spaces.Tuple(()), spaces.Box(0, 1, (0,))])
def test_unsupported_observation_spaces_are_rejected(space):
    with pytest.raises(ValueError, match="which holds no number"):
        frames(space)


def test_single_image_in_a_dict_keeps_its_shape_and_drops_the_mask():
    space = spaces.Dict(board=spaces.Box(0, 1, (2, 3, 3)), action_mask=spaces.MultiBinary(9))
    board = np.ones((2, 3, 3), np.float32)
    made = frames(space)
    assert made.frame({"board": board, "action_mask": np.ones(9)}).shape == (2, 3, 3)


@pytest.mark.parametrize(
    ("space", "observation", "message"),
    [
        (spaces.Discrete(4), 4, r"is 4, which is not in Discrete\(4\)"),
        (spaces.Discrete(4), -1, r"is -1, which is not in"),
        (spaces.Dict(a=spaces.Discrete(2), b=spaces.Discrete(2)), {"a": 1}, r"has no \['b'\]"),
        (spaces.Tuple((spaces.Discrete(2), spaces.Box(0, 1, (2,)))), (1, [0.0]), r"shape \(1,\)"),
        (spaces.Box(0, 1, (3,)), np.zeros((1, 3)), r"shape \(1, 3\), its space says \(3,\)"),
        (spaces.Box(0, 255, (2, 2, 3), np.uint8), np.zeros((2, 2, 3)), "of dtype float64, its"),
    ],
)
def test_observations_outside_their_space_are_rejected(space, observation, message):
    with pytest.raises(ValueError, match="own: an observation.*" + message):
        frames(space).frame(observation)


@pytest.mark.parametrize(
    ("id", "kwargs", "features"),
    [
        ("FrozenLake-v1", {"desc": ["SFF", "FHF", "FFG"], "is_slippery": False}, 9),
        ("Taxi-v4", {}, 500),
        ("Blackjack-v1", {}, 45),
        ("CliffWalking-v1", {}, 48),
    ],
)
def test_builtin_gymnasium_environments_work(id, kwargs, features):
    own = config(id, **kwargs)
    assert make_spec(own).frame_shape == (features,)
    assert check_env(own, num_steps=60, batch_size=2) == []


def test_bounds_far_wider_than_the_observations_are_reported():
    space = spaces.Box(0, 255, (7, 7, 3), np.uint8)
    dim = config(space=space, observation=np.full((7, 7, 3), 10, np.uint8))
    (problem,) = check_env(dim, num_steps=30)
    assert "no observation held more than 10, though the space allows 255" in problem


@pytest.mark.parametrize("dtype", [np.int8, np.uint8, np.int64])
def test_multi_discrete_observations_are_flattened_and_checked_as_by_gymnasium(dtype):
    start = np.array([[0, 3], [1, 0]]) - 2 * (dtype != np.uint8)
    space = spaces.MultiDiscrete([[100, 2], [90, 5]], dtype, seed=0, start=start)
    for _ in range(20):
        observation = space.sample()
        np.testing.assert_array_equal(seen(space, observation), spaces.flatten(space, observation))
    for offset in (-1, 2):
        observation[0, 1] = start[0, 1] + offset
        with pytest.raises(ValueError, match="which is not in MultiDiscrete"):
            seen(space, observation)
