"""MinAtar's ids work without registration, with the channels in the right place."""

import gymnasium
import numpy as np
import pytest

from muzero.config.environments import GymConfig
from muzero.envs.gym import plugins
from muzero.envs.gym.adapter import make_row


def row(game: str, **settings):
    pytest.importorskip("minatar")
    return make_row(GymConfig(id=f"MinAtar/{game}-v1", name=game, **settings))


@pytest.mark.parametrize(
    ("game", "channels"), [("Breakout", 4), ("SpaceInvaders", 6), ("Freeway", 7), ("Seaquest", 10)]
)
def test_plain_id_gives_channels_first_frames(game, channels):
    env = row(game)
    frame, _ = env.reset(seed=0)
    assert frame.shape == (channels, 10, 10)
    np.testing.assert_array_equal(frame, env.unwrapped.game.state().transpose(2, 0, 1))


def test_sticky_actions_do_not_carry_over_a_reset():
    env = row("Breakout", kwargs={"sticky_action_prob": 0.5})
    for seed in range(10):
        frames = []
        for previous_action in (1, 3):
            env.unwrapped.game.last_action = previous_action
            env.reset(seed=seed)
            frames.append(env.step(0)[0])
        np.testing.assert_array_equal(*frames)


def test_render_returns_a_uint8_image():
    env = row("Breakout", kwargs={"render_mode": "rgb_array"})
    env.reset(seed=0)
    image = env.render()
    assert image.dtype == np.uint8 and image.max() > 100


def test_missing_package_names_the_extra(monkeypatch):
    monkeypatch.setattr(gymnasium, "registry", {})
    monkeypatch.setattr(plugins, "entry_points", lambda **_: [])
    with pytest.raises(ValueError, match=r"pip install .\.\[minatar\]"):
        plugins.register_plugin("MinAtar/Breakout-v1")
