"""`check_network` finds each kind of mistake, and passes sound networks."""

from dataclasses import replace

import pytest
import torch
from torch import nn

import muzero
from muzero.config.networks import CustomNetworkConfig, MLPConfig, ResNetConfig
from muzero.envs.actions import ActionSpec
from muzero.envs.named_objects import name_of
from muzero.network import NetworkSpec, make_network
from tests.extending.networks import Encoded, Plain, WrongShape

SPEC = NetworkSpec(observation_shape=(2, 3, 3), num_actions=4, return_bounds=(-1.0, 1.0))


def problems(network, spec=SPEC):
    config = CustomNetworkConfig(target=name_of(network))
    return muzero.check_network(make_network(config, spec, 0))


class MixesBatch(Plain):
    def represent(self, observation):
        return super().represent(observation).softmax(0)


class AlwaysRandom(Plain):
    def represent(self, observation):
        return nn.functional.dropout(super().represent(observation))


class StandardNorm(Plain):
    def __init__(self, spec, **supports):
        super().__init__(spec, **supports)
        self.norm = nn.BatchNorm1d(6)


class PlainList(Plain):
    def __init__(self, spec, **supports):
        super().__init__(spec, **supports)
        self.blocks = [nn.Linear(6, 6)]


class UnsavedState(Plain):
    offset = 0.0

    def represent(self, observation):
        self.offset += self.training
        return super().represent(observation) + self.offset


class OtherSearch(Plain):
    def recurrent_inference(self, latent, action):
        return super().recurrent_inference(latent, torch.zeros_like(action))


class InPlace(Plain):
    def step(self, latent, action):
        return super().step(latent.add_(1.0), action)


@pytest.mark.parametrize(
    ("network", "message"),
    [
        (WrongShape, "policy logits of predict: got shape [7, 6], expected [7, 4]"),
        (MixesBatch, "depend on the rest of the batch"),
        (AlwaysRandom, "two identical calls"),
        (StandardNorm, "norm: standard BatchNorm"),
        (PlainList, "blocks holds parameters in a plain list"),
        (UnsavedState, "when the state dict is loaded"),
        (OtherSearch, "the search computes different"),
        (InPlace, "in place"),
    ],
)
def test_mistake_is_reported(network, message):
    (problem,) = problems(network)
    assert message in problem


def test_missing_turn_logit_is_reported():
    (problem,) = problems(Plain, replace(SPEC, num_players=2, has_turn_head=True))
    assert "turn logit" in problem


def test_wrong_turn_logit_in_search_is_reported():
    class OtherTurn(Encoded):
        def recurrent_inference(self, latent, action):
            output = super().recurrent_inference(latent, action)
            return output._replace(turn_logit=-output.turn_logit)

    (problem,) = problems(OtherTurn, replace(SPEC, num_players=2, has_turn_head=True))
    assert "different turns" in problem


@pytest.mark.parametrize("network", [Plain, Encoded])
@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"return_bounds": None},
        {"actions": ActionSpec(num_coordinates=2)},
        {"actions": ActionSpec(choices=(2, 2))},
    ],
)
def test_sound_custom_network_passes(network, changes):
    assert problems(network, replace(SPEC, **changes)) == []


@pytest.mark.parametrize(
    "config", [MLPConfig(norm="batch"), ResNetConfig(num_channels=4, value_prefix_size=4)]
)
def test_builtin_network_passes(config):
    assert muzero.check_network(make_network(config, SPEC, 0)) == []
