"""Afterstates are stored, augmented and trained toward the value of the state that follows."""

import numpy as np
import pytest
import torch

from muzero.config.compose import compose
from muzero.envs.states import AFTERSTATE
from muzero.learner.inputs import to_inputs
from muzero.learner.losses.afterstates import afterstate_targets
from muzero.runtime.assembly.components import Builder


def sampled(recipe, *overrides):
    small = ("selfplay.num_games=4", "selfplay.num_simulations=2", "replay.min_size=200")
    config = compose([f"experiment={recipe}", *small, "replay.error_buffer=9999", *overrides])
    config.learner.next_observations = True
    builder = Builder.of(config)
    selfplay, replay = builder.selfplay(), builder.replay()
    while replay.size < 400:
        for segment in selfplay.play(0):
            replay.add(segment)
    return builder, replay.sample(200)


def test_augmented_afterstate_is_the_next_board_without_its_new_tile():
    builder, batch = sampled("2048_rules")
    batch = builder.augmenter()(batch)
    goes_on = batch.observation_mask[:, 0] > 0
    following, after = batch.next_observation[goes_on, 0], batch.info[AFTERSTATE][goes_on, 0]
    is_new = following[:, -2:].any(1, keepdims=True)
    assert not after[:, -2:].any()
    np.testing.assert_array_equal(after[:, 1:-2], following[:, 1:-2] & ~is_new)


@pytest.mark.medium
def test_afterstate_target_is_the_return_of_the_player_who_moved():
    # With Monte Carlo returns, the state and its afterstate differ only by the reward.
    whole = ("targets.td_steps=1000", "targets.td_lambda=1", "selfplay.segment_length=1000")
    builder, batch = sampled("backgammon_rules", *whole, "learner.num_unroll_steps=2")
    inputs = to_inputs(batch, None, torch.device("cpu"), with_next_observation=False)
    assert 0 < inputs.turn.mean() < 0.5
    value = afterstate_targets(inputs, builder.network()).value
    assert value[0].abs().min() == 1.0
    torch.testing.assert_close(value[1], value[0] - inputs.reward[0])
    unknown = afterstate_targets(inputs._replace(info_mask=0 * inputs.info_mask), builder.network())
    assert unknown.value_mask.mean(1).tolist() == [1.0, 0.0]


@pytest.mark.parametrize(
    ("overrides", "message"),
    [
        (["env.num_stacked_frames=3"], r"env.num_stacked_frames is 3; set it to 1"),
        (["search.dynamics=learned"], r"search.dynamics is learned; set it to rules"),
        (["env.encoding=tensor"], r"tell an afterstate from a state.*env.afterstates=false"),
        (["selfplay.reuse_subtree=true"], r"chance events; set selfplay.reuse_subtree=false"),
    ],
)
def test_unsupported_settings_are_rejected(overrides, message):
    with pytest.raises(ValueError, match=message):
        Builder.of(compose(["experiment=2048_rules", *overrides]))
