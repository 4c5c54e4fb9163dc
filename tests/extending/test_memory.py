"""The memory encoders, and the previous action as a part of the observation."""

from contextlib import closing

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces

import muzero
from muzero.config.compose import compose
from muzero.envs.gym.batched import episode_seed
from muzero.envs.registry import make_env
from muzero.envs.stacking import FrameStack
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import complete
from tests.extending.networks import IN_PROCESS

SETTINGS = (
    "env=gym",
    "env.id=Recall",
    f"env.factory={__name__}:Recall",
    *IN_PROCESS,
    "env.stochastic=false",
    "env.action_repeat=1",
    "env.num_stacked_frames=4",
)


class Recall(gymnasium.Env):
    """Shows a cue, then three blank frames. The last action earns 1 if it repeats the cue."""

    observation_space = spaces.Discrete(3)

    def __init__(self, continuous=False):
        self.action_space = spaces.Box(2, 4, (2,)) if continuous else spaces.Discrete(2, start=1)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.cue, self.time = int(self.np_random.integers(1, 3)), 0
        return self.cue, {}

    def step(self, action):
        self.time += 1
        return 0, float(self.time == 4 and np.all(action == self.cue)), self.time == 4, False, {}


def build(*settings):
    return Builder.of(complete(compose([*SETTINGS, *settings])))


def test_memory_adds_the_previous_action_by_default():
    assert build().spec.frame_shape == (3,)
    shapes = build("network.memory=gru").network_spec.part_shapes
    assert shapes == {"observation": (12,), "previous_action": (8,)}


def test_frames_hold_the_previous_action_and_restore_it():
    with closing(make_env(build("env.previous_action=true").config.env, 2)) as env:
        assert not env.reset(0).frame[:, 3:].any()
        frame = env.step(np.array([1, 0])).frame
        assert frame.tolist() == [[1, 0, 0, 0, 1], [1, 0, 0, 1, 0]]
        np.testing.assert_array_equal(env.restore(env.state()).frame, frame)
        for _ in range(3):
            step = env.step(np.array([1, 0]))
        assert step.terminated.all() and not step.frame[:, 3:].any()
    config = build("env.previous_action=true", "env.kwargs.continuous=true").config.env
    with closing(make_env(config, 1)) as env:
        env.reset(0)
        assert env.step(np.array([[-1, 1]], np.float32)).frame[0, 3:].tolist() == [2, 4]


@pytest.mark.parametrize("memory", ["gru", "attention"])
@pytest.mark.parametrize("actions", [True, False])
def test_encoder_reads_every_frame_in_order(memory, actions):
    network = build(f"network.memory={memory}", f"env.previous_action={actions}").network()
    assert muzero.check_network(network) == []
    frames = torch.rand(2, 4, 5 if actions else 3, generator=torch.Generator().manual_seed(0))
    features = network.features(frames.requires_grad_().flatten(1))
    features[0].square().sum().backward()
    assert frames.grad[0].all() and not frames.grad[1].any()
    assert not torch.allclose(network.features(frames[:, [1, 0, 2, 3]].flatten(1)), features)


def test_choose_sees_what_training_saw(tmp_path, monkeypatch):
    settings = ("network.memory=gru", "env.previous_action=true", f"run_dir={tmp_path}/run")
    agent, seen = muzero.train(*SETTINGS, "algorithm=latent", *settings).agent(), []
    roots = agent.model.roots
    monkeypatch.setattr(agent.model, "roots", lambda x: seen.append(x) or roots(x))
    single = agent.make_env()
    with closing(make_env(agent.env_config, 1)) as env:
        stack = FrameStack(env.spec, 1)
        for overrides in (False, True):
            agent.reset()
            stack.reset_rows(np.ones(1, np.bool_), env.reset(0).frame)
            observation, played = single.reset(seed=episode_seed(0, 0, 0))[0], None
            for _ in range(4):
                action = agent.choose(observation, previous_action=played).action
                np.testing.assert_array_equal(seen[-1], stack.observation)
                if overrides:
                    played = action = 3 - action
                observation = single.step(action)[0]
                stack.push(env.step(np.array([action - 1])).frame)
    with pytest.raises(ValueError, match="not in Discrete"):
        agent.choose(0, previous_action=0)
    with pytest.raises(ValueError, match=r"play each episode with agent\.choose"):
        agent.act([[1, 0, 0, 0]])


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("env.num_stacked_frames=1", "set env.num_stacked_frames"),
        ("env.stochastic=true", "transition=codes, .* network.memory"),
        ("network.latent_size=30", "multiple of 4"),
    ],
)
def test_unsupported_setting_is_explained(setting, message):
    with pytest.raises(ValueError, match=message):
        build("network.memory=attention", setting).network()


@pytest.mark.slow
@pytest.mark.parametrize("memory", ["gru", "attention", "none"])
def test_only_an_agent_with_memory_recalls_the_cue(tmp_path, memory):
    run = muzero.train(
        *SETTINGS,
        f"network.memory={memory}",
        f"env.num_stacked_frames={1 if memory == 'none' else 4}",
        "learner.num_steps=200",
        "learner.batch_size=32",
        "learner.num_unroll_steps=1",
        "selfplay.num_games=16",
        "runtime.checkpoint_interval=200",
        "evaluation.interval=200",
        "evaluation.games=100",
        f"run_dir={tmp_path}/run",
    )
    score = run.metrics.measured("evaluation/score_mean")[1][-1]
    assert score < 0.7 if memory == "none" else score > 0.95


@pytest.mark.slow
def test_action_values_with_memory_recall_the_cue(tmp_path):
    short = ("learner.num_steps=300", "learner.batch_size=32", "evaluation.games=100")
    run = muzero.train(*SETTINGS, "network.memory=attention", *short, f"run_dir={tmp_path}/run")
    assert "learner/model_trust" in run.metrics
    assert run.metrics.measured("evaluation/score_mean")[1][-1] > 0.95
