"""The network of sprites."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from muzero.config.networks import SpritesConfig
from muzero.layouts.sprites import table
from muzero.layouts.sprites.layers import PATCH_GAIN, ScreenPatches
from muzero.layouts.sprites.table import FRAME_SIZE, split_frames
from muzero.layouts.sprites.tracker import SpriteTracker
from muzero.network.base import NetworkSpec
from muzero.network.factory import make_network
from muzero.network.transition import Outcome
from tests.sprites.games import GREEN, RED, screen
from tests.sprites.test_tracking import SPRITES

ACTIONS = np.random.default_rng(0).integers(3, size=49)


@pytest.fixture
def network():
    spec = NetworkSpec(observation_shape=(FRAME_SIZE,), num_actions=3, state_layout=SPRITES)
    config = SpritesConfig(transition="changes", num_channels=16, head_hidden_size=32)
    return make_network(config, spec, 0)


@pytest.fixture(scope="module")
def frames():
    """The actions move the avatar, and two sprites cross the screen, which swaps their rows."""
    tracker = SpriteTracker(SPRITES)
    places = 70 + 3 * np.cumsum(ACTIONS - 1)
    screens = [
        screen((GREEN, x, 177, 8, 6), (RED, 20, 3 * t, 4, 4), (RED, 130, 160 - 3 * t, 4, 4))
        for t, x in enumerate(places)
    ]
    return torch.tensor(np.stack([tracker.see(each[None], None) for each in screens]))


def test_transition_learns_the_effect_of_the_actions(network, frames):
    transition, before, action = network.transition, frames[1:-1], torch.tensor(ACTIONS[2:])
    real = Outcome(frames[2:], reward=(action == 2).float(), continues=torch.ones(len(action)))
    optimizer = torch.optim.Adam(transition.parameters(), 0.01)
    for _ in range(150):
        optimizer.zero_grad()
        sum(transition.losses(transition(before, None, action), real).values()).mean().backward()
        optimizer.step()

    other = (action + 1) % 3
    outcome = transition.outcome(transition(before, None, other))
    rows = split_frames(before).rows
    moved = (split_frames(outcome.state).rows - rows)[..., :2]
    assert (moved[:, 0, 0] - 3 * (other - 1)).abs().mean() < 0.5
    assert (moved[:, 1:3, 1] - rows[:, 1:3, table.VY]).abs().max() < 0.3
    assert ((outcome.reward > 0.5) == (other == 2)).all()


@torch.no_grad()
def test_skipping_absent_rows_and_changing_the_unit_change_no_output(network, frames, monkeypatch):
    generator = torch.Generator().manual_seed(0)
    for parameter in network.parameters():
        parameter.normal_(std=0.2, generator=generator)

    def outputs():
        return network.recurrent_inference(network.represent(frames), torch.tensor(ACTIONS))[:4]

    expected = outputs()
    network.set_unit(torch.tensor(0.7))
    monkeypatch.setattr(torch.compiler, "is_compiling", lambda: True)
    torch.testing.assert_close(outputs(), expected, atol=1e-4, rtol=1e-4)


def test_screen_patches_equal_a_strided_convolution():
    layer = ScreenPatches(5, 7)
    screens = torch.randn(3, 1, 12, 12, generator=torch.Generator().manual_seed(0))
    kernel = layer.patch.weight.view(5, 1, 2, 2)
    features = torch.conv2d(PATCH_GAIN * screens, kernel, layer.patch.bias, stride=2).relu()
    expected = layer.output(features.permute(0, 2, 3, 1).flatten(1))
    torch.testing.assert_close(layer(screens.flatten(1)), expected)


def test_latent_state_depends_on_the_screen_patches(frames):
    sprites = replace(SPRITES, patch_channels=4)
    spec = NetworkSpec(observation_shape=(FRAME_SIZE,), num_actions=3, state_layout=sprites)
    config = SpritesConfig(transition="changes", latent_steps=3)
    network = make_network(config, spec, 0)
    network.to_state(frames)[:, 0].sum().backward()
    assert network.representation.view.patch.weight.grad.abs().sum() > 0
