"""`BoardModel` treats predicted frames like real ones, and follows the rules that it predicts."""

from dataclasses import replace

import pytest
import torch

from muzero.config.networks import ResNetConfig
from muzero.network import NetworkSpec, make_network
from tests.network.small import trained

SPEC = NetworkSpec(
    observation_shape=(3, 3, 4),
    num_actions=13,
    is_binary=True,
    num_players=2,
    return_bounds=(-1.0, 1.0),
)
CONFIG = ResNetConfig(
    num_channels=4,
    num_blocks=1,
    transition="frames",
    transition_size=4,
    scan_size=2,
    region_planes=2,
)
FRAMES = torch.rand(13, 3, 3, 4, generator=torch.Generator().manual_seed(0)) < 0.5
ACTIONS = torch.arange(13)


def network_that(*, ends):
    network = trained(CONFIG, SPEC).requires_grad_(False)
    network.outcome_head[-1].bias[-2] = 1e3 if ends else -1e3
    return network


def test_predicted_frame_is_encoded_like_a_real_one():
    network = network_that(ends=False)
    _, logits = network.transition(FRAMES.float(), ACTIONS)
    latent, _, _ = network.step(network.represent(FRAMES), ACTIONS)
    assert not torch.equal(logits > 0.0, FRAMES)
    torch.testing.assert_close(latent, network.represent(logits > 0.0))


def test_last_move_has_a_reward_and_nothing_follows_it():
    network = network_that(ends=True)
    last = network.recurrent_inference(network.represent(FRAMES), ACTIONS)
    assert network.reward_support.decode(last.reward_logits).abs().min() > 1e-4
    assert network.value_support.decode(last.value_logits).abs().max() < 1e-6
    network.outcome_head[-1].bias[-2] = -1e3  # a finished game stays finished
    assert network.action_value(last.latent, ACTIONS, 1.0).abs().max() < 1e-6


def test_search_gets_no_prior_for_moves_predicted_to_be_illegal():
    network = network_that(ends=False)
    network.transition.forward = lambda frame, action: (None, 0.5 - frame)  # inverts the frame
    network.legal_square.weight.zero_()
    network.legal_square.weight[0, CONFIG.num_channels] = 2.0  # legal where the first plane is set
    network.legal_square.bias.fill_(-1.0)
    network.legal_pass.bias.fill_(1e3)
    prior = network.recurrent_inference(network.represent(FRAMES), ACTIONS).policy_logits.softmax(1)
    assert torch.equal(prior[:, :-1] > 1e-30, ~FRAMES[:, 0].flatten(1))
    assert (prior[:, -1] > 1e-30).all()


def test_untrained_network_allows_every_move():
    network = make_network(CONFIG, replace(SPEC, num_actions=12, has_turn_head=True), 0).eval()
    output = network.recurrent_inference(network.represent(FRAMES[:12]), ACTIONS[:12])
    assert torch.equal(output.policy_logits, torch.zeros(12, 12))
    assert torch.equal(output.turn_logit, torch.zeros(12))


@pytest.mark.parametrize(
    ("settings", "properties", "message"),
    [
        ({}, {"num_actions": 4}, "one discrete action per square"),
        ({"downsample": 2}, {}, "network.downsample=1"),
        ({}, {"is_binary": False}, "entries are booleans"),
        ({}, {"num_stacked_frames": 3}, "env.num_stacked_frames=1"),
        ({"num_chance_codes": 4}, {}, "network.num_chance_codes=0"),
        ({"value_prefix_size": 4}, {"num_players": 1}, "network.value_prefix_size=0"),
        ({"scan_size": 3}, {}, "scan_size is 3; it must be even"),
        ({"region_planes": 4}, {}, "region_planes is 4; use at most a frame's 3 planes"),
    ],
)
def test_unsupported_settings_are_rejected(settings, properties, message):
    with pytest.raises(ValueError, match=message):
        make_network(replace(CONFIG, **settings), replace(SPEC, **properties), 0)
