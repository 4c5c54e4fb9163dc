"""A run names each fallback, finds chance from any source, and withdraws refuted guesses."""

import random
from types import SimpleNamespace

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces

import muzero
from muzero.config.store import load_config
from muzero.envs import probe_progress
from muzero.envs.gym import players
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.command import Command
from muzero.train.summary import summary
from tests.grids.test_runs import weights
from tests.planning.maze import TASK
from tests.train.layouts import resolved
from tests.train.test_passes import CLAIMS, Claims
from tests.typed import without_timed_lines

SHARED = np.random.default_rng(0)


class Lamps(gymnasium.Env):
    """Each move lights a lamp of a random grid, so that no position repeats."""

    action_space = spaces.Discrete(4)

    def __init__(self, source=None, shape=(8, 8)):
        self.observation_space = spaces.Box(0, 1, tuple(shape), np.int64)
        self.source = source
        self.parts = [SimpleNamespace(dice={"own": random.Random(0)})]

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.lamps = 1 * (self.np_random.random(self.observation_space.shape) < 0.25)
        self.lamps.flat[:16] = 0
        self.parts[0].dice["own"].seed(seed)
        return self.lamps.copy(), {}

    def step(self, action):
        draw = {
            None: lambda: 0,
            "nested": lambda: self.parts[0].dice["own"].randrange(4),
            "module": lambda: 0 * SHARED.integers(4),
            "torch": lambda: 0 * int(torch.randint(4, ())),
            "system": lambda: random.SystemRandom().randrange(4),
        }[self.source]()
        dark = np.flatnonzero(self.lamps == 0)
        self.lamps.flat[dark[(action + draw) % 4]] = 1
        return self.lamps.copy(), 1.0, bool(self.lamps.flat[12]), False, {}


class Ring(gymnasium.Env):
    """A walk to the last cell, whose steps start to slip after the probe's episodes."""

    observation_space = spaces.Box(0, 1, (3, 3), np.int64)
    action_space = spaces.Discrete(2)
    slips = False

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.cell = 0
        return np.eye(9, dtype=int)[0].reshape(3, 3), {}

    def step(self, action):
        self.cell = min(self.cell + 1 + action + (self.slips and self.np_random.integers(2)), 8)
        has_won = bool(self.cell == 8)
        return np.eye(9, dtype=int)[self.cell].reshape(3, 3), float(has_won), has_won, False, {}


class Named(Claims):
    def __init__(self):
        super().__init__()
        self.board_space = self.observation_space
        self.observation_space = spaces.Dict(
            mix=spaces.Box(-1, 1, (2,)), bank=spaces.Box(0, 1, (1,))
        )

    def reset(self, *, seed=None, options=None):
        self.cells = np.zeros((2, *self.board_space.shape), np.float32)
        self.passes = self.player = 0
        return self.observe()

    def observe(self):
        board, info = super().observe()
        mix = np.sin(np.array([1.0, 2.0]) * (board.ravel() @ np.sqrt(np.arange(board.size) + 2)))
        return {"mix": np.float32(mix), "bank": np.float32([0.37 * self.passes % 1])}, info


LAMPS = f"env=gym env.id=lamps env.factory={__name__}:Lamps replay.min_size=100"
NAMED = f"env=gym env.id=named env.factory={__name__}:Named env.num_players=2"


def fallbacks(task, settings=""):
    builder = Builder.of(resolved(task, settings))
    return summary(builder, builder.network()).get("fallback", "")


@pytest.mark.parametrize(
    ("task", "settings", "cause", "remedy"),
    [
        (f"{LAMPS} env.kwargs.shape=[64]", "", "algorithm=muzero is not used", "reshape"),
        ("env=gym env.id=Pendulum-v1", "replay.min_size=64", "are continuous", "Discrete"),
        (NAMED, "network=mlp_wide", "network=mlp_wide", "remove that"),
        (TASK, "evaluation.num_simulations=8", "in evaluation", "graph_simulations=100000"),
        (TASK, "search.revisit_cost=0", "no graph search", "remove that setting"),
        ("env=open_spiel env.game=checkers", "", "no symmetries", "initial position"),
        (LAMPS, "network=mlp_wide", "network=mlp_wide", "remove that"),
    ],
)
@pytest.mark.medium
def test_the_summary_gives_each_fallback_a_cause_and_a_remedy(task, settings, cause, remedy):
    said = fallbacks(task, settings)
    assert cause in said and remedy in said


def test_the_log_names_the_algorithm_that_trains(caplog):
    caplog.set_level("INFO")
    resolved(f"{NAMED} network=mlp_wide")
    assert "Using algorithm=latent" in caplog.text and "Using algorithm=muzero" not in caplog.text


def test_rewards_without_loops_keep_the_graph_search():
    assert fallbacks(LAMPS) == ""
    assert resolved(LAMPS).evaluation.graph_simulations > 0


@pytest.mark.parametrize("source", ["nested", "module", "torch", "system"])
def test_chance_is_found_in_any_generator(source):
    assert "moves draw random numbers" in fallbacks(f"{LAMPS} env.kwargs.source={source}")


def test_a_game_is_probed_once_and_shows_its_progress(monkeypatch, capsys):
    moves = []
    step = Claims.step
    monkeypatch.setattr(Claims, "step", lambda *given: moves.append(1) or step(*given))
    monkeypatch.setattr(players, "_KNOWN", {})
    monkeypatch.setattr(probe_progress, "time", SimpleNamespace(monotonic=lambda: len(moves) / 50))
    resolved(f"{CLAIMS} env.kwargs.shape=[3,4]")
    assert len(moves) < 10_000
    shown = capsys.readouterr().err
    assert shown.count("random moves so far") >= len(moves) // 600
    assert without_timed_lines(f"{shown}an error\n") == "an error\n"


class Stop(muzero.Callback):
    def on_log(self, step, metrics):
        return False


def train_with_slips(monkeypatch, folder, *settings, **options):
    selfplay = Builder.selfplay

    def slipping(*arguments):
        Ring.slips = True
        return selfplay(*arguments)

    monkeypatch.setattr(Ring, "slips", False)
    monkeypatch.setattr(Builder, "selfplay", slipping)
    short = "debug=smoke", "learner.num_steps=10", "replay.samples_per_insert=1"
    # The smoke test's simulations would select the tree search.
    monkeypatch.setattr(Command, "changes", lambda *_: [])
    return muzero.train(*short, *settings, f"run_dir={folder}", env=Ring, **options)


@pytest.mark.medium
def test_chance_in_self_play_ends_the_plans_and_resumes_exactly(monkeypatch, tmp_path):
    whole = train_with_slips(monkeypatch, tmp_path / "whole")
    assert "evaluation.graph_simulations: 100000 -> 0" in (whole.folder / "config.yaml").read_text()
    stopped = train_with_slips(monkeypatch, tmp_path / "run", callbacks=[Stop()])
    resumed = muzero.train(f"resume={stopped.folder}")
    torch.testing.assert_close(weights(resumed), weights(whole), rtol=0, atol=0)
    assert (resumed.folder / "train.log").read_text().count("chance or hidden state that") == 1


@pytest.mark.medium
def test_an_explicit_graph_search_is_kept(monkeypatch, tmp_path):
    run = train_with_slips(monkeypatch, tmp_path / "run", "evaluation.graph_simulations=50")
    config = load_config(run.folder)
    assert (config.selfplay.graph_simulations, config.evaluation.graph_simulations) == (0, 50)


@pytest.mark.medium
def test_a_latent_model_without_chance_codes_searches_one_move(monkeypatch, tmp_path, caplog):
    run = train_with_slips(monkeypatch, tmp_path / "run", "algorithm=latent")
    assert "start again with env.stochastic=true" in caplog.text
    assert load_config(run.folder).search.max_depth == 1
