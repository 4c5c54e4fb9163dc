"""A run detects hidden state, and its agent then sees its history wherever it is used."""

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

import muzero
from muzero.config.store import load_config
from tests.runtime.runs import SMOKE
from tests.train.test_units import resolved


def blind_pole():
    space = spaces.Box(-5, 5, (2,), np.float32)
    env = gymnasium.make("CartPole-v1").unwrapped
    return gymnasium.wrappers.TransformObservation(env, lambda seen: seen[::2], space)


class Delayed(gymnasium.Env):
    """Each action moves a point `delay` steps later."""

    observation_space, action_space = spaces.Box(-50, 50, (1,)), spaces.Discrete(3)

    def __init__(self, delay):
        self.delay = delay

    def reset(self, *, seed=None, options=None):
        self.x, self.queue = np.zeros(1, np.float32), [0] * self.delay
        return self.x, {}

    def step(self, action):
        self.queue.append(int(action) - 1)
        self.x = self.x + self.queue.pop(0)
        return self.x, 1.0, False, False, {}


class LateTorque(gymnasium.ActionWrapper):
    """Gravity moves this pendulum far more than its actions, which arrive two steps late."""

    def __init__(self):
        super().__init__(gymnasium.make("Pendulum-v1").unwrapped)
        self.queue = [np.zeros(1, np.float32)] * 2

    def action(self, action):
        self.queue.append(np.array(action))
        return self.queue.pop(0)


gymnasium.register("LateTorque-v0", lambda: LateTorque(), max_episode_steps=200)
gymnasium.register("NoVelocities-v0", blind_pole, max_episode_steps=500)
gymnasium.register("Delayed-v0", Delayed, max_episode_steps=50)
BLIND = f"env.id={__name__}:NoVelocities-v0"


@pytest.mark.medium
@pytest.mark.parametrize(
    ("settings", "frames", "sees_actions"),
    [
        (BLIND, 4, True),
        (f"{BLIND} replay.max_env_steps=3000", 4, True),
        ("env.id=Delayed-v0 env.kwargs.delay=2", 4, True),
        ("env.id=Delayed-v0 env.kwargs.delay=6", 8, True),
        ("env.id=Delayed-v0 env.kwargs.delay=0", 1, False),
        ("env.id=LateTorque-v0", 4, True),
        ("env.id=Pendulum-v1", 1, False),
        *((f"env.id={name}-v1", 1, False) for name in ("CartPole", "Acrobot", "FrozenLake")),
        ("env.id=Acrobot-v1 replay.max_env_steps=3000", 1, False),
        (f"{BLIND} env.num_stacked_frames=1", 1, False),
        (f"{BLIND} env.num_stacked_frames=2", 2, False),
        (f"{BLIND} env.previous_action=false", 1, False),
        (f"{BLIND} algorithm=latent", 1, False),
    ],
)
def test_history_is_added_only_for_hidden_state_and_only_if_unset(settings, frames, sees_actions):
    env = resolved(["env=gym", *settings.split()]).env
    assert (env.num_stacked_frames, env.previous_action) == (frames, sees_actions)


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("history") / "run"
    return muzero.train(*SMOKE, "env=gym", BLIND, "replay.min_size=100", f"run_dir={folder}")


@pytest.mark.medium
def test_batch_of_named_episodes_has_the_inputs_of_single_ones(run, monkeypatch):
    def inputs(agent):
        seen, decide = [], agent.actor.decide
        monkeypatch.setattr(
            agent.actor,
            "decide",
            lambda x, *more, **named: seen.append(x) or decide(x, *more, **named),
        )
        return seen

    single, batched = run.agent(num_simulations=0), run.agent(num_simulations=0)
    one, many = inputs(single), inputs(batched)
    observations = np.random.default_rng(0).normal(size=(6, 2, 2)).astype(np.float32)
    for first in (0, 3):
        single.reset(), batched.reset()
        for step, (own, other) in enumerate(observations[first : first + 3]):
            action = single.choose(own, {}).action
            assert batched.act([other, own], episodes=[step, "own"])[1] == action
    np.testing.assert_array_equal(np.concatenate(one), np.stack(many)[:, 1])


def test_batch_without_episodes_is_rejected(run):
    with pytest.raises(ValueError, match="name the episodes"):
        run.agent().act(np.zeros((3, 2), np.float32))


def test_history_is_logged_and_survives_export_and_warm_start(run, tmp_path):
    assert "omit part of the state" in (run.folder / "train.log").read_text()
    run.export(tmp_path / "agent")
    assert load_config(tmp_path / "agent").env.num_stacked_frames == 4
    env = resolved(["env=gym", BLIND, f"init_from={tmp_path / 'agent'}"]).env
    assert (env.num_stacked_frames, env.previous_action) == (4, True)


@pytest.mark.medium
def test_onnx_policy_takes_the_history_that_the_run_found(run):
    pytest.importorskip("onnxruntime")
    from tests.deploy.test_policy import check_policy

    folder = run.export(run.folder.parent / "onnx", format="onnx").folder
    files = {path.name: path.read_bytes() for path in folder.iterdir() if path.is_file()}
    check_policy(files, run.agent(num_simulations=0))


@pytest.mark.slow
def test_cartpole_without_velocities_is_learned(tmp_path):
    run = muzero.train("env=gym", BLIND, "learner.num_steps=8000", "seed=1", f"run_dir={tmp_path}")
    assert run.metrics["evaluation/score_mean"][-1] > 350
