"""Resuming after the environment, its randomness or the settings have changed."""

import random
import shutil

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

import muzero
from muzero.cli.evaluate.command import EvaluateArguments, evaluate
from muzero.cli.play import PlayArguments, play
from muzero.config.store import history, load_config
from muzero.runtime.players import open_checkpoint

SMOKE = (
    "env=gym",
    "env.id=Changing-v0",
    "debug=smoke",
    "runtime.overlap=false",
    "learner.num_steps=12",
    "logger.progress=none",
    "logger.tensorboard=false",
    "evaluation.games=0",
)


class Changing(gymnasium.Env):
    """Observes unseeded noise. Its ends are seeded, so every run leaves unfinished episodes."""

    size = 3

    def __init__(self):
        self.observation_space = spaces.Box(0, 1, (self.size,), np.float32)
        self.action_space = spaces.Discrete(2)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        return self.observation_space.sample() * 0, {}

    def step(self, action):
        over = self.np_random.random() < 0.1
        return np.full(self.size, random.random(), np.float32), 1.0, over, False, {}


if "Changing-v0" not in gymnasium.registry:
    gymnasium.register("Changing-v0", Changing, max_episode_steps=30)


@pytest.fixture(scope="module")
def trained(tmp_path_factory):
    return muzero.train(*SMOKE, f"run_dir={tmp_path_factory.mktemp('changed') / 'run'}").folder


@pytest.fixture
def run(trained, tmp_path):
    """The directory of a run that was stopped at learner step 12."""
    return shutil.copytree(trained, tmp_path / "run")


def test_unseeded_randomness_only_discards_unfinished_episodes(run, caplog):
    assert open_checkpoint(run).arrays("selfplay")["moves"].any()
    before = open_checkpoint(run).arrays("replay")["generation"]
    muzero.train(f"resume={run}", "learner.num_steps=60")
    assert "self-play begins new episodes" in caplog.text
    now = open_checkpoint(run)
    assert now.step == 60
    after = now.arrays("replay")["generation"]
    assert len(after) > len(before) and (after[: len(before)] == before).all()


def test_changed_number_of_games_starts_new_episodes(run, caplog):
    muzero.train(f"resume={run}", "learner.num_steps=20", "selfplay.num_games=7")
    assert "4 games were saved, and 7 are played now" in caplog.text
    assert len(open_checkpoint(run).arrays("selfplay")["moves"]) == 7


@pytest.mark.parametrize(
    "use",
    [
        lambda run: muzero.train(f"resume={run}", "learner.num_steps=20"),
        lambda run: muzero.load_agent(run),
        lambda run: evaluate(EvaluateArguments(run=str(run), games=2), []),
        lambda run: play(PlayArguments(run=str(run)), []),
    ],
    ids=["resume", "load_agent", "evaluate", "play"],
)
def test_changed_environment_is_reported_with_both_shapes(run, monkeypatch, use):
    monkeypatch.setattr(Changing, "size", 5)
    with pytest.raises(ValueError, match="the environment has changed") as caught:
        use(run)
    message = str(caught.value)
    assert "observations of the shape [5] and 2 actions" in message
    assert "observations of the shape [3] and 2 actions" in message


def test_changed_settings_persist(run):
    """They apply to the next `resume=`, are in the checkpoint, and `muzero-inspect` lists them."""
    muzero.train(f"resume={run}", "learner.num_steps=16", "learner.batch_size=8")
    config = load_config(run)
    assert (config.learner.num_steps, config.learner.batch_size) == (16, 8)
    assert open_checkpoint(run).json("config")["learner"]["batch_size"] == 8
    muzero.train(f"resume={run}", "learner.num_steps=18")
    first, *changes = history(run)
    assert first.startswith("muzero-train env=gym env.id=Changing-v0")
    assert changes == [
        "from learner step 12: learner.num_steps: 12 -> 16, learner.batch_size: 16 -> 8",
        "from learner step 16: learner.num_steps: 16 -> 18",
    ]
