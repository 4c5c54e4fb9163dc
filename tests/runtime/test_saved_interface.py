"""An exported agent plays as it was trained after its environment's spaces have been edited."""

import shutil

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

import muzero
from muzero.cli.export import ExportArguments, export
from muzero.config.downloaded import MARKER, is_downloaded
from muzero.config.store import load_config

SMOKE = ("debug=smoke", "runtime.overlap=false", "logger.progress=none", "logger.tensorboard=false")


class Tank(gymnasium.Env):
    top, order = 100, 1
    action_space = spaces.MultiDiscrete([3, 4])

    def __init__(self, length):
        parts = [("level", spaces.Box(0, self.top, (1,))), ("flow", spaces.Box(-np.inf, np.inf))]
        self.observation_space, self.length = spaces.Dict(parts[:: self.order]), length

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.count = 0
        return self._reading(), {}

    def step(self, action):
        self.count += 1
        return self._reading(), 1.0, self.count == self.length, False, {}

    def _reading(self):
        level, flow = self.np_random.uniform([0, 900], [100, 1_000]).astype(np.float32)
        return {"level": np.array([level]), "flow": np.array([flow])}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Holds a `run` and the `agent` that was exported from it."""
    gymnasium.register("Tank-v0", Tank)
    folder = tmp_path_factory.mktemp("tank")
    env = ("env=gym", "env.id=Tank-v0", "env.kwargs.length=6", "env.action_repeat=3")
    settings = ("env.normalize_observations=true", "evaluation.games=0", "learner.num_steps=4")
    muzero.train(*env, *settings, *SMOKE, f"run_dir={folder / 'run'}")
    export(ExportArguments(run=str(folder / "run"), to=str(folder / "agent")), [])
    yield folder
    del gymnasium.registry["Tank-v0"]


@pytest.fixture
def edit(monkeypatch):
    return lambda: [monkeypatch.setattr(Tank, *change) for change in (("top", 250), ("order", -1))]


def first_choice(run):
    agent = muzero.load_agent(run, num_simulations=0)
    choice = agent.choose(*agent.make_env().reset(seed=0))
    return choice.value, choice.policy


def test_exported_agent_is_unaffected_by_new_bounds_and_key_order(folder, edit, caplog):
    before = first_choice(folder / "run")
    assert "has changed" not in caplog.text
    edit()
    assert first_choice(folder / "agent") == before
    assert caplog.text.count("had the bounds 0 to 100 and now has 0 to 250") == 1


def test_resumed_run_keeps_its_description_and_its_episodes(folder, edit, caplog):
    before = load_config(folder / "run").env.interface
    edit()
    muzero.train(f"resume={folder / 'run'}", "learner.num_steps=4")
    assert load_config(folder / "run").env.interface == before
    assert "has changed" in caplog.text and "begins new episodes" not in caplog.text


def test_make_env_has_the_arguments_and_action_repeat_of_the_run(folder):
    env = muzero.load_agent(folder / "agent").make_env()
    env.reset(seed=0)
    assert [env.step([0, 0])[1:3] for _ in range(2)] == [(3.0, False), (3.0, True)]


def test_act_takes_flat_masks_and_rejects_nan(folder):
    agent = muzero.load_agent(folder / "agent", num_simulations=0)
    observation, _ = agent.make_env().reset(seed=0)
    assert agent.act([observation], [[0, 1, 0, 0, 0, 1, 0]]).tolist() == [[1, 2]]
    with pytest.raises(ValueError, match=r"observation\['flow'\]\[0\] is NaN"):
        agent.choose(observation | {"flow": np.float32([np.nan])})


def test_downloaded_agent_keeps_its_description_and_its_restrictions(folder, tmp_path):
    downloaded = shutil.copytree(folder / "agent", tmp_path / "downloaded")
    (downloaded / MARKER).touch()
    export(ExportArguments(run=str(downloaded), to=str(tmp_path / "copy")), [])
    assert is_downloaded(tmp_path / "copy")
    assert first_choice(tmp_path / "copy") == first_choice(folder / "agent")
