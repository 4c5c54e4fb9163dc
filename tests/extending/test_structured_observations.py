"""Dict and Tuple observations keep their parts, from the environment to a loaded agent."""

from contextlib import closing
from dataclasses import replace

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces
from torch import nn

import muzero
from muzero.config.compose import compose
from muzero.config.store import load_config
from muzero.envs.check import check_env
from muzero.envs.registry import make_env, make_spec
from muzero.envs.rendering import make_stage
from muzero.network import EncoderNetwork
from muzero.network.mlp import MLPNetwork
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import open_checkpoint
from muzero.train.resolve.order import complete
from tests.extending.networks import TINY
from tests.typed import type_command

SETTINGS = (
    "env=gym",
    "env.id=Car",
    f"env.factory={__name__}:Car",
    *TINY,
    "env.stochastic=false",
    "env.action_repeat=1",
    "learner.schedule=constant",
)
LOCAL = (*SETTINGS, "runtime.overlap=false")


class Car(gymnasium.Env):
    """The camera shows the lane that earns a reward. Its byte count is not a multiple of 4."""

    action_space = spaces.Discrete(3)

    def __init__(self, width=21, nan=False, two_players=False, camera=True):
        self.width, self.nan, self.two_players = width, nan, two_players
        parts = {
            "action_mask": spaces.MultiBinary(3),
            "state": spaces.Tuple((spaces.Box(-np.inf, np.inf, (2, 3)), spaces.Discrete(5))),
        }
        if camera:
            parts["camera"] = spaces.Box(0, 255, (17, width, 3), np.uint8)
        self.observation_space = spaces.Dict(parts)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.time = 0
        return self.observe()

    def step(self, action):
        assert action != self.blocked
        reward, self.time = float(action == self.lane), self.time + 1
        observation, info = self.observe()
        return observation, reward, False, self.time == 4, info

    def observe(self):
        self.lane = int(self.np_random.integers(3))
        self.blocked = (self.lane + int(self.np_random.integers(1, 3))) % 3
        camera = np.zeros((17, self.width, 3), np.uint8)
        camera[:, 7 * self.lane : 7 * self.lane + 7, 1] = 255
        motion = self.np_random.normal(50.0, 9.0, (2, 3)).astype(np.float32)
        if self.nan and self.time == 1:
            motion[1, 2] = np.nan
        mask = (np.arange(3) != self.blocked).astype(np.int8)
        observation = {"camera": camera, "state": (motion, self.time), "action_mask": mask}
        return observation, {"to_play": self.time % 2} if self.two_players else {}


class StateEncoder(nn.Linear):
    def forward(self, parts):
        return super().forward(
            parts["state.0"].flatten(1) / 50 + parts["camera"].mean((1, 2, 3))[:, None]
        )


class ByName(EncoderNetwork):
    def __init__(self, spec, **options):
        assert spec.part_shapes == {"camera": (3, 17, 21), "state.0": (2, 3), "state.1": (5,)}
        super().__init__(spec, encoder=StateEncoder(6, 4), num_features=4, **options)


def build(*settings):
    return Builder.of(complete(compose([*LOCAL, *settings])))


def weights(run):
    return open_checkpoint(run.folder).tensors("acting")


def test_parts_keep_shape_dtype_and_values_through_stacking_and_replay():
    builder = build("env.num_stacked_frames=2", "env.normalize_observations=false")
    selfplay, replay = builder.selfplay(), builder.replay()
    for _ in range(4):
        for segment in selfplay.play(0):
            replay.add(segment)
    observation = torch.tensor(replay.sample(32).observation)
    parts = builder.network_spec.unpack(observation)
    assert {name: (part.dtype, part.shape[1:]) for name, part in parts.items()} == {
        "camera": (torch.uint8, (6, 17, 21)),
        "state.0": (torch.float32, (4, 3)),
        "state.1": (torch.uint8, (10,)),
    }
    assert (parts["camera"].sum((2, 3)) == torch.tensor([0, 17 * 7 * 255, 0] * 2)).all()
    assert ((parts["state.0"] - 50).abs() < 45).all()
    older, newer = parts["state.1"].view(-1, 2, 5).argmax(2).T
    assert torch.equal(older, (newer - 1).clamp(min=0)) and newer.max() == 3
    assert builder.network_spec.unpack(observation[:1], torch.float32)["camera"].max() == 1.0
    with pytest.raises(ValueError, match="unpack them before converting"):
        builder.network_spec.unpack(observation.float())
    values = torch.cat([part.reshape(32, 2, -1).float() for part in parts.values()], 2)
    torch.testing.assert_close(builder.network_spec.unpack(values), parts, rtol=0, atol=0)


def test_default_network_convolves_the_image_and_passes_the_checks():
    builder = build("env.kwargs.two_players=true", "env.num_players=2")
    assert builder.network_spec.part_shapes["to_play"] == (1,)
    network = builder.network()
    assert any(isinstance(module, nn.Conv2d) for module in network.modules())
    assert muzero.check_network(network) == []
    assert check_env(builder.config.env, num_steps=10) == []
    with closing(make_stage(builder.config.env, builder.spec)) as stage:
        assert stage.reset(0).picture.shape == (17, 21, 3)


def test_vector_parts_have_names_and_keep_the_plain_mlp():
    builder = build("env.kwargs.camera=false")
    assert type(builder.network()) is MLPNetwork
    assert builder.network_spec.part_shapes == {"state.0": (2, 3), "state.1": (5,)}


@pytest.mark.medium
def test_run_resumes_exactly_exports_and_chooses(tmp_path):
    settings = (*LOCAL, "env.num_stacked_frames=2", "reanalyze.fresh_fraction=0.5")
    whole = muzero.train(*settings, f"run_dir={tmp_path / 'whole'}")
    half = muzero.train(*settings, "learner.num_steps=2", f"run_dir={tmp_path / 'half'}")
    resumed = muzero.train(f"resume={half.folder}", "learner.num_steps=4")
    torch.testing.assert_close(weights(resumed), weights(whole), atol=0, rtol=0)

    type_command("muzero-export", f"run={whole.folder}", "to=agent", folder=tmp_path)
    original, exported = whole.agent(), muzero.load_agent(tmp_path / "agent")
    observation, info = exported.make_env().reset(seed=1)
    choice = exported.choose(observation, info)
    assert choice.value == original.choose(observation, info).value
    assert sorted(choice.policy) == np.flatnonzero(observation["action_mask"]).tolist()
    value = exported.judge([[observation, observation]])[1][0]  # in training units
    assert value * exported.translator.unit == pytest.approx(choice.value)


def test_custom_encoder_receives_parts_by_name(tmp_path):
    run = muzero.train(*LOCAL, f"run_dir={tmp_path / 'run'}", network=ByName)
    assert weights(run)["encoder.weight"].shape == (4, 6)


def test_run_saved_without_the_setting_stays_flattened(tmp_path):
    run = muzero.train(*LOCAL, "env.structured_observations=false", f"run_dir={tmp_path / 'run'}")
    path = run.folder / "config.yaml"
    lines = path.read_text().splitlines(keepends=True)
    newer = (" structured_observations:", " previous_action:", " info_keys:", " memory:")
    path.write_text("".join(line for line in lines if not any(name in line for name in newer)))
    resumed = muzero.train(f"resume={run.folder}", "learner.num_steps=6")
    assert make_spec(load_config(run.folder).env).frame_shape == (17 * 21 * 3 + 11,)
    agent = resumed.agent()
    assert agent.choose(*agent.make_env().reset()).action in range(3)


def test_normalization_affects_only_float_parts():
    builder = build("env.normalize_observations=true")
    with closing(make_env(builder.config.env, 16)) as env:
        parts = builder.spec.layout.unpack(env.reset(0).frame)
    assert abs(parts["state.0"].mean()) < 0.5 < parts["state.0"].std() < 1.5
    assert parts["camera"].max() == 255


def test_changed_part_and_nan_are_named():
    config = build().config.env
    with pytest.raises(ValueError, match=r"observation\['camera'\] had the shape \[17, 21, 3\]"):
        make_spec(replace(config, kwargs={"width": 22}))
    with closing(make_env(replace(config, kwargs={"nan": True}), 1)) as env:
        legal = env.reset(0).legal
        with pytest.raises(ValueError, match=r"\['state'\]\[0\]\[1, 2\] is NaN at step 1"):
            env.step(legal.argmax(1))


@pytest.mark.parametrize(
    ("setting", "advice"),
    [("network=resnet", "set network=mlp"), ("env.stochastic=true", "observations=false")],
)
def test_unsupported_network_is_explained(setting, advice):
    with pytest.raises(ValueError, match=advice):
        build(setting).network()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::ResourceWarning")  # from Ray's files and processes
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize(
    "setting",
    [
        "runtime.overlap=true",
        "env.vectorization=async",
        pytest.param("runtime=ray", marks=pytest.mark.ray),
    ],
)
def test_parts_and_memory_cross_processes(tmp_path, setting):
    memory = ("network.memory=gru", "env.num_stacked_frames=2")
    more = ("reanalyze.fresh_fraction=0.5", "evaluation.games=2", f"run_dir={tmp_path}/run")
    run = muzero.train(*SETTINGS, *memory, *more, setting)
    assert np.nanmax(run.metrics["learner_step"]) >= 4


@pytest.mark.slow
def test_agent_learns_from_the_image(tmp_path):
    settings = ("learner.num_steps=200", "learner.batch_size=32", "targets.discount=0.1")
    run = muzero.train(
        *LOCAL,
        *settings,
        "evaluation.interval=200",
        "evaluation.games=20",
        f"run_dir={tmp_path}/run",
    )
    assert run.metrics.measured("evaluation/score_mean")[1][-1] > 3.6  # random play scores 2
