"""A network's inputs do not depend on the units or the declared bounds of observations."""

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces

import muzero
from muzero.config.store import load_config
from muzero.envs.layout import frame_values
from muzero.envs.registry import make_env, make_spec
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import complete
from tests.runtime.runs import SMOKE
from tests.train.commands import adapted

INF = np.inf


def box(bound, shape=(4,), dtype=np.float32):
    return spaces.Box(0 if dtype == np.uint8 else -bound, bound, shape, dtype)


IMAGE = 2, 12, 12
PLANES = np.array([1e-5, 1e3])[:, None, None]
SENSORS = {  # space, and the unit and offset of values that are 0 or 1
    "plain": (box(INF), 1.0, 0.0),
    "loose": (box(1e6), 1.0, 0.0),
    "tiny": (box(INF), 1e-20, 0.0),
    "mixed": (box(INF), np.array([1e-6, 1.0, 1e6, 1e22]), 0.0),
    "offset": (box(INF), 1.0, 1e5),
    "float64": (box(INF, dtype=np.float64), 1.0, 1e12),
    "planes": (box(INF, IMAGE), PLANES, 0.0),
    "bytes": (box(255, IMAGE, np.uint8), np.array([1, 255])[:, None, None], 0),
    "pixels": (box(255, IMAGE, np.uint8), 255, 0),
}


class Sensors(gymnasium.Env):
    """Shows the same random bits in different units; with several names, as a Dict."""

    action_space = spaces.Discrete(2)

    def __init__(self, names, players=1):
        self.names, self.players = names.split("+"), players
        parts = {name: SENSORS[name][0] for name in self.names}
        self.observation_space = spaces.Dict(parts) if len(parts) > 1 else parts[names]

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.time = 0
        return self.look(), {"to_play": 0}

    def step(self, action):
        self.time += 1
        info = {"to_play": self.time % self.players}
        return self.look(), float(action), self.time == 4, False, info

    def look(self):
        parts = {}
        for name in self.names:
            space, unit, offset = SENSORS[name]
            bits = self.np_random.integers(2, size=space.shape)
            parts[name] = (offset + unit * bits).astype(space.dtype)
        return parts if len(parts) > 1 else parts[name]


class Stones(gymnasium.Env):
    """Players fill a 3x3 board, in whose second plane each square has a tiny random weight."""

    observation_space, action_space = box(1e6, (2, 3, 3)), spaces.Discrete(9)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.board, self.player = np.zeros((2, 3, 3), np.float32), 0
        self.board[1] = 1e-3 * self.np_random.random((3, 3))
        return self.look()

    def step(self, action):
        self.board[0].flat[action], self.player = 1 - 2 * self.player, 1 - self.player
        observation, info = self.look()
        return observation, float(action == 4), bool(self.board[0].all()), False, info

    def look(self):
        info = {"to_play": self.player, "action_mask": self.board[0].ravel() == 0}
        return self.board.copy(), info


def command(names, *settings):
    made = "env=gym", "env.id=Sensors", f"env.factory={__name__}:Sensors"
    return [*made, f"env.kwargs.names={names}", "replay.min_size=64", *settings]


def resolved(given):
    return complete(adapted(*given))


def frames_of(config, count=64):
    env = make_env(config.env, count)
    frames = env.reset(1).frame
    env.close()
    return frames


@pytest.mark.parametrize(
    ("names", "settings"),
    [
        *((name, "algorithm=latent") for name in ("loose", "tiny", "mixed", "offset", "float64")),
        ("loose", "env.num_players=2 env.kwargs.players=2 algorithm=latent"),
        ("planes", "algorithm=latent"),
        ("planes", "algorithm=action_values"),
        ("bytes", "algorithm=action_values"),
        ("loose+planes", "algorithm=action_values"),
    ],
)
def test_badly_scaled_observations_become_bits(names, settings):
    config = resolved(command(names, "env.stochastic=false", *settings.split()))
    spec = make_spec(config.env)
    values = frame_values(spec.layout, frames_of(config)) * spec.observation_scale
    values = values.reshape(64, -1)[:, : -1 if spec.num_players == 2 else None]
    np.testing.assert_allclose(values, values > 0.5, atol=1e-4)
    assert config.env.normalize_observations and 0.4 < values.mean() < 0.6


@pytest.mark.parametrize(
    ("names", "setting"),
    [
        ("plain", "algorithm=latent"),
        ("pixels", "algorithm=action_values"),
        ("planes", "env.normalize_observations=false"),
        ("planes", "env.compatibility=[scales_by_dtype]"),
    ],
)
def test_ordinary_observations_and_explicit_settings_are_kept(names, setting):
    config = resolved(command(names, setting))
    assert config.env.normalize_observations is False
    assert frames_of(config).dtype == SENSORS[names][0].dtype


@pytest.mark.parametrize("name", ["loose", "tiny", "mixed", "offset", "float64"])
def test_latent_states_of_action_values_are_the_same_in_any_unit(name):
    def latents(name):
        config = resolved(command(name))
        network, frames = Builder.of(config).network(), torch.tensor(frames_of(config))
        network.features.update(network.encoder(frames), torch.tensor(1.0))
        return network.represent(frames)

    np.testing.assert_allclose(latents(name), latents("plain"), atol=0.02)


@pytest.mark.medium
def test_board_is_derived_from_the_rescaled_frames():
    given = ["env=gym", "env.id=Stones", f"env.factory={__name__}:Stones", "env.num_players=2"]
    config = resolved([*given, "env.stochastic=false", "replay.min_size=64"])
    env = make_env(config.env, 1)
    env.reset(0)
    frame = torch.tensor(env.step(np.array([4])).frame)
    planes = Builder.of(config).network().view(frame)[0][0].T
    assert [0] * 4 + [1] + [0] * 4 in planes.tolist()
    assert any(0.5 < plane.max() <= 1.1 and len(plane.unique()) == 9 for plane in planes)


@pytest.mark.slow
def test_rescaled_run_serves_as_warm_start_and_as_data(tmp_path):
    first = tmp_path / "first"
    short = "algorithm=action_values", "learner.num_steps=2"  # a grid would not be rescaled
    muzero.train(*command("bytes", *SMOKE, *short, f"run_dir={first}"))
    source = frames_of(load_config(first))
    assert source.dtype == np.float32
    offline = f"data.paths=[{first}] data.offline=true"
    for settings in (f"init_from={first}", f"{offline} algorithm=action_values"):
        np.testing.assert_array_equal(
            frames_of(resolved(command("bytes", *settings.split()))), source
        )
