"""The choice of a model by backbone, encoder and transition."""

import re
from dataclasses import fields, replace
from itertools import product

import numpy as np
import pytest
import torch

from muzero.config.compose import compose
from muzero.config.environments import OpenSpielConfig
from muzero.config.limits import choices_of
from muzero.config.networks import MLPConfig, NetworkConfig, ResNetConfig
from muzero.envs.layout import FrameLayout, ObservationPart
from muzero.layouts.grid.detection import find_grid
from muzero.layouts.grid.layout import Grid
from muzero.network import NetworkSpec, StructuredSpec, make_network
from muzero.network.checks import network_problems
from muzero.network.encoders.choice import choose_encoder, suited_encoder
from muzero.network.encoders.observation import make_encoder
from muzero.network.models import MODELS, Choice, num_chance_codes, unsupported
from tests.envs.task.detected import detected
from tests.envs.task.test_derive import of_game

ENCODERS, TRANSITIONS = (
    next(choices_of(field) for field in fields(NetworkConfig) if field.name == name)
    for name in ("encoder", "transition")
)
SMALL = {"value_support_size": 3, "reward_support_size": 3}
VECTOR = NetworkSpec(observation_shape=(5,), num_actions=3)
PIXELS = NetworkSpec(
    observation_shape=(4, 20, 20), observation_scale=1 / 255, num_stacked_frames=2, num_actions=3
)
BOARD = NetworkSpec(
    observation_shape=(2, 3, 3),
    num_actions=9,
    is_binary=True,
    shows_afterstates=True,
    chance_channels=(1,),
    chance_factors=(9,),
)
"""Meets the requirements of every built-in model."""


def same_weights(first, second):
    a, b = first.state_dict(), second.state_dict()
    return list(a) == list(b) and all(torch.equal(a[name], b[name]) for name in a)


def test_table_covers_the_choices_of_the_settings():
    assert {name for model in MODELS for name in model.encoders} == set(ENCODERS)
    assert {model.transition for model in MODELS} == set(TRANSITIONS) - {"auto"}


@pytest.mark.parametrize("backbone", [MLPConfig, ResNetConfig])
def test_every_combination_builds_its_class_or_gets_advice_that_works(backbone):
    extra = {"value_prefix_size": 4} if backbone is ResNetConfig else {"action_values": True}
    built = set()
    nim = detected(OpenSpielConfig(game="nim", name="nim"), "counts")
    layouts = {"BoardNetwork": of_game("tic_tac_toe").found, "CountNetwork": nim.found}
    frames = np.eye(18)
    layouts["GridNetwork"] = find_grid(
        Grid, np.arange(18).reshape(2, 3, 3), frames, np.zeros(18, int), frames, 9
    )
    for encoder, transition, options in product(ENCODERS, TRANSITIONS, ({}, extra)):
        config = backbone(encoder=encoder, transition=transition, **options, **SMALL)
        spec = replace(BOARD, shows_afterstates=not config.has_action_values)
        choice = Choice.of(config, spec)
        if choice.model is not None:
            spec = replace(spec, state_layout=layouts.get(choice.model.name))
            network = make_network(config, spec, 0)
            assert type(network).__name__ == choice.model.name
            assert num_chance_codes(config, spec) == getattr(network, "num_chance_codes", 0)
            built.add(choice.model.name)
            continue
        assert unsupported(choice, spec) in network_problems(config, spec)
        for advice in unsupported(choice, spec).partition("; set ")[2].split(", or "):
            if not re.search(r"network=", advice):
                pairs = re.findall(r"network\.(\w+)=(\w+)", advice)
                changes = {
                    name: {"0": 0, "false": False}.get(value, value) for name, value in pairs
                }
                assert Choice.of(replace(config, **changes), spec).model is not None, advice
    rows = {model.name for model in MODELS if model.backbone == backbone().kind}
    assert built == rows - {"EncoderNetwork", "SeatNetwork"}


@pytest.mark.parametrize(
    ("config", "advice"),
    [
        (MLPConfig(num_channels=8), "encoder=conv"),
        (MLPConfig(num_chance_codes=8), "transition=codes"),
        (ResNetConfig(num_chance_codes=8), "transition=codes"),
        (ResNetConfig(transition_size=8), "transition=frames"),
    ],
)
def test_width_selects_no_model_and_names_the_setting_that_does(config, advice):
    with pytest.raises(ValueError, match=f"a width selects no model; add network.{advice}"):
        make_network(config, BOARD, 0)


@pytest.mark.parametrize(
    ("plain", "idle"),
    [
        ({"encoder": "flat"}, {"num_channels": 8}),
        ({"transition": "latent"}, {"transition_size": 8, "num_chance_codes": 8}),
    ],
)
def test_named_model_ignores_the_widths_of_others(plain, idle):
    first = make_network(MLPConfig(**plain, **SMALL), BOARD, 1)
    assert same_weights(first, make_network(MLPConfig(**plain, **idle, **SMALL), BOARD, 1))


@pytest.mark.parametrize(
    ("shape", "facts", "plain", "with_budget"),
    [
        ((30,), {}, "flat", "flat"),
        ((4, 10, 10), {}, "flat", "grid"),
        ((3, 84, 84), {}, "conv", "conv"),
        ((2, 64, 64), {"num_stacked_frames": 2}, "conv", "motion"),
        ((4, 19, 19), {"num_players": 2}, "flat", "conv"),
        ((3, 84, 84), {"num_players": 2}, "conv", "conv"),
        ((1, 2, 50), {}, "flat", "conv"),
    ],
)
def test_encoder_follows_from_the_observation(shape, facts, plain, with_budget):
    spec = NetworkSpec(observation_shape=shape, num_actions=2, **facts)
    assert choose_encoder(MLPConfig(encoder="auto"), spec) == plain
    assert suited_encoder(shape, spec.num_stacked_frames, has_budget=True) == with_budget


def test_plain_gym_gives_an_image_convolutions():
    config = compose(["env=gym", "env.id=Any-v0"]).network
    network = make_network(config, NetworkSpec(observation_shape=(3, 84, 84), num_actions=4), 0)
    assert network.stem is not None and network.num_parameters() < 1_000_000


@pytest.mark.parametrize(
    ("spec", "options"),
    [
        (replace(VECTOR, observation_scale=0.5), {}),
        (PIXELS, {"encoder": "auto"}),
        (PIXELS, {"encoder": "grid"}),
        (PIXELS, {"encoder": "glimpse"}),
        (
            StructuredSpec(
                observation_shape=(6,),
                num_stacked_frames=2,
                num_actions=2,
                layout=FrameLayout((ObservationPart("x", (3,), "float32", 1.0),)),
            ),
            {"memory": "gru"},
        ),
    ],
)
def test_standalone_encoder_gives_the_features_of_the_builtin_network(spec, options):
    config = MLPConfig(**options, **SMALL)
    network = make_network(config, spec, 3)
    with torch.random.fork_rng():
        torch.manual_seed(3)
        encoder = make_encoder(config, spec)
    observation = torch.randint(0, 255, (2, *spec.observation_shape), dtype=torch.uint8)
    features = encoder(observation)
    assert features.shape == (2, encoder.num_features)
    assert torch.equal(features, network.features(observation))
