"""A `BoardModel` is trained on the true legal moves, frames and ends of games."""

import numpy as np
import pytest
import torch

from muzero.config.compose import compose
from muzero.envs.open_spiel.games.othello import PLANES
from muzero.learner.inputs import to_inputs
from muzero.runtime.assembly.components import Builder
from tests.learner.small import loss_of
from tests.selfplay.playing import fill


@pytest.fixture(scope="module")
def sampled():
    """Returns a builder, and augmented inputs from whole games of Othello."""
    settings = "selfplay.num_games=4 search.num_simulations=2 replay.min_size=8 runtime.device=cpu"
    builder = Builder.of(compose(["experiment=othello_frames", *settings.split()]))
    selfplay, replay = builder.selfplay(), builder.replay()
    fill(selfplay, replay, 200)
    batch = builder.augmenter()(replay.sample(512))
    return builder, to_inputs(batch, None, torch.device("cpu"), with_next_observation=True)


def parts_of(network, inputs):
    return loss_of(network, inputs, {}).parts


@pytest.mark.medium
def test_legal_targets_match_the_augmented_frames(sampled):
    _, inputs = sampled
    moves = inputs.observation[:, PLANES.index("own_moves")].flatten(1)
    np.testing.assert_array_equal(inputs.legal[:, :-1], moves)
    np.testing.assert_array_equal(inputs.legal[:, -1], ~moves.any(1))


def test_end_loss_is_large_only_at_the_ends_of_games(sampled):
    builder, inputs = sampled
    network = builder.network()
    network.outcome_head[-1].bias.data[-2] = -10.0
    is_wrong = parts_of(network, inputs)["frame_end"].each[0] > 1.0
    is_last = inputs.observation[:, PLANES.index("empty")].sum((1, 2)) == 1
    is_last &= inputs.action[0] < 64
    assert is_last.any() and is_wrong[is_last].all()
    assert torch.equal(is_wrong, inputs.turn_mask[0] == 0.0)


def test_frame_loss_trains_only_the_transition_and_skips_last_moves(sampled):
    builder, inputs = sampled
    network = builder.network()
    parts_of(network, inputs)["next_frame"].total.backward()
    for name, parameter in network.named_parameters():
        assert (parameter.grad is not None) == name.startswith("transition."), name
    all_ended = inputs._replace(observation_mask=0.0 * inputs.observation_mask)
    assert parts_of(network, all_ended)["next_frame"].total == 0.0


def test_transition_has_no_weight_decay(sampled):
    builder, _ = sampled
    learner = builder.learner()
    network, decayed = learner.network, set(learner._optimizer.param_groups[0]["params"])
    assert network.value_head.hidden.weight in decayed
    assert decayed.isdisjoint(network.transition.parameters())


@pytest.mark.medium
@pytest.mark.parametrize(
    "settings",
    [
        "experiment=othello_frames learner.bfloat16=true search.bfloat16=true "
        "learner.num_unroll_steps=2",
        "experiment=go_7x7 env.parameters.board_size=4",
        "experiment=tictactoe network=resnet_frames",
    ],
)
def test_self_play_data_lower_the_frame_loss(settings):
    small = "selfplay.num_games=4 search.num_simulations=2 replay.min_size=8 learner.batch_size=8"
    builder = Builder.of(compose([*settings.split(), *small.split(), "runtime.device=cpu"]))
    learner, replay = builder.learner(), builder.replay()
    fill(builder.selfplay(), replay, 16)
    batch = replay.sample(16)
    inputs = to_inputs(batch, None, torch.device("cpu"), with_next_observation=True)
    before = parts_of(learner.network, inputs)["next_frame"].total
    assert not any(learner.step(batch).skipped for _ in range(3))
    assert parts_of(learner.network, inputs)["next_frame"].total < before
