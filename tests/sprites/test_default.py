"""Which screens are read as sprites, and which sprite is the avatar."""

import pytest

from muzero.config.algorithms import algorithm_of
from muzero.config.environments import GymConfig
from muzero.layouts.sprites.detection import find_sprites
from muzero.layouts.sprites.layout import Sprites
from tests.sprites.games import TASK
from tests.train import layouts
from tests.train.test_algorithm import adapted

RAIN = " ".join([*TASK, "replay.min_size=100"])
PONG = "env=atari env.game=pong replay.min_size=32 runtime.device=cpu"


@pytest.mark.parametrize(
    ("name", "arguments", "colour"),
    [("Drops", {}, 0x00C800), ("Road", {}, 0x00C800), ("Drops", {"look": "no_avatar"}, -1)],
)
def test_the_avatar_is_what_the_actions_move(name, arguments, colour):
    config = GymConfig(id=f"tests.sprites.games:{name}-v0", name=name, kwargs=arguments)
    sprites, has_moved = find_sprites(Sprites, config, 600)
    assert has_moved and sprites.avatar_colour == colour


@pytest.mark.parametrize("command", [RAIN, pytest.param(PONG, marks=pytest.mark.atari)])
def test_flat_screens_get_sprites_and_refreshed_returns(command):
    config = adapted(command)
    assert (algorithm_of(config).name, config.network.kind) == ("muzero", "sprites")
    assert config.env.sprites and config.reanalyze.imagines
    assert config.network.latent_steps == 3


@pytest.mark.medium
@pytest.mark.parametrize(
    ("setting", "latent_steps"),
    [
        ("reanalyze=off", 0),
        ("reanalyze.min_trust=0.5", 0),
        ("reanalyze.imagined_per_sample=10", 0),
        ("reanalyze.horizon=4", 0),
        ("network.other_sprites_weight=0.5", 0),
        ("reanalyze.min_trust=1", 3),
        ("reanalyze.imagined_per_sample=12", 3),
        ("network.latent_steps=1 reanalyze.imagined_per_sample=10", 1),
    ],
)
def test_settings_for_the_model_of_motion_keep_their_effect(setting, latent_steps):
    assert layouts.resolved("sprites", setting).network.latent_steps == latent_steps


@pytest.mark.parametrize(
    ("look", "reason"),
    [("noisy", "has flat colours"), ("blurred", "or blurred"), ("enlarged_photo", "64 colours")],
)
def test_other_images_get_action_values_with_the_reason(look, reason, caplog):
    with caplog.at_level("INFO", logger="muzero"):
        config = adapted(f"{RAIN} env.kwargs.look={look}")
    assert algorithm_of(config).name == "action_values" and not config.env.sprites
    assert reason in caplog.text


@pytest.mark.parametrize(
    "command",
    [
        *(f"{RAIN} {x}" for x in ("env.sprites=false", "env.num_stacked_frames=2")),
        *(f"{RAIN} {x}" for x in ("learner.max_shift=2", "network.encoder=conv")),
        *(
            pytest.param(f"{PONG} env.{x}", marks=pytest.mark.atari)
            for x in ("screen_size=84", "grayscale=false", "num_stacked_frames=4")
        ),
    ],
)
def test_settings_for_pixels_keep_their_effect(command):
    config = adapted(command)
    assert algorithm_of(config).name == "action_values" and not config.env.sprites


def test_sprites_without_a_screen_are_rejected():
    with pytest.raises(ValueError, match=r"env\.sprites is true, but .* not one uint8 image"):
        adapted("env=gym env.id=CartPole-v1 env.sprites=true")


@pytest.mark.medium
def test_two_colours_are_sprites_and_not_tiny_tiles():
    assert layouts.resolved(" ".join([*TASK, "+env.kwargs.look=monochrome"])).env.sprites
