"""Runs of `algorithm=muzero` on grids: every form of observation, resuming, and saved agents."""

import json
import re
from contextlib import closing

import gymnasium
import numpy as np
import pytest
import torch

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.config.store import load_config
from muzero.play.analyst import Analyst, RunCheckpoints
from muzero.play.episode import Episode
from muzero.runtime.assembly.components import Builder
from tests.grids.games import FORMS, TASK

pytestmark = pytest.mark.medium

SMALL = (*TASK, "debug=smoke", "learner.num_steps=8", "runtime.checkpoint_interval=4")


def weights(run):
    manager = CheckpointManager(run.folder / "checkpoints", owner=False)
    return manager.load(manager.steps()[-1]).tensors("learner")


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return muzero.train(*SMALL, f"run_dir={tmp_path_factory.mktemp('grid') / 'run'}")


@pytest.mark.parametrize("form", FORMS)
def test_each_form_of_observation_is_read_as_a_grid(form, tmp_path):
    settings = f"env.kwargs.form={form}", "learner.num_steps=2", "evaluation.games=0"
    run = muzero.train(*SMALL, *settings, f"run_dir={tmp_path / 'run'}")
    agent, grid = run.agent(), Builder.of(load_config(run.folder)).spec.state_layout
    assert (grid.height, grid.width, grid.num_features) == (4, 4, form == "parts")
    observation, info = agent.make_env().reset(seed=0)
    assert info["action_mask"][agent.choose(observation, info).action]
    assert agent.model.read_nodes(np.zeros(1, int), np.zeros(1, int))[0, : grid.size].sum() == 2


@pytest.mark.parametrize(
    ("dynamics", "form", "min_trust"),
    [("learned", "planes", 0), ("rules", "planes", 0), ("learned", "image", "null")],
)
def test_a_resumed_run_equals_an_uninterrupted_one(dynamics, form, min_trust, tmp_path):
    class Stop(muzero.Callback):
        def on_log(self, step, metrics):
            return False

    command = *SMALL, f"search.dynamics={dynamics}", "replay.samples_per_insert=1"
    command += f"env.kwargs.form={form}", f"reanalyze.min_trust={min_trust}"
    run = muzero.train(*command, f"run_dir={tmp_path / 'whole'}")
    stopped = muzero.train(*command, f"run_dir={tmp_path / 'run'}", callbacks=[Stop()])
    assert stopped.metrics["learner_step"][-1] < 8
    searched = stopped.metrics["reanalyze/positions"][-1]
    resumed = muzero.train(f"resume={stopped.folder}")
    assert resumed.metrics["reanalyze/positions"][-1] > searched > 0
    torch.testing.assert_close(weights(resumed), weights(run), rtol=0, atol=0)


@pytest.mark.parametrize(
    ("algorithm", "num_simulations"), [("action_values", 0), ("action_values", 4), ("muzero", 0)]
)
def test_an_untrained_agent_leaves_a_loop(algorithm, num_simulations, tmp_path):
    settings = f"algorithm={algorithm}", "learner.num_steps=1", "evaluation.games=0"
    run = muzero.train(*SMALL, *settings, f"run_dir={tmp_path / 'run'}")
    agent, env = run.agent(num_simulations=num_simulations), gymnasium.make("GridWalk-v0")
    observation, info = env.reset(seed=0)
    first = agent.choose(observation, info).action
    assert {agent.choose(observation, info).action for _ in range(32)} - {first}
    assert {agent.act([observation], info["action_mask"][None])[0] for _ in range(32)} == {first}
    agent.reset()
    assert agent.choose(observation, info).action == first


@pytest.mark.parametrize("task", [(), ("env.id=tests.tables.tasks:Pick-v0",)])
def test_bfloat16_keeps_the_states_in_float32(task, tmp_path):
    settings = "learner.bfloat16=true", "search.bfloat16=true", "reanalyze.min_trust=null"
    run = muzero.train(
        *SMALL, *task, *settings, "evaluation.games=0", f"run_dir={tmp_path / 'run'}"
    )
    assert run.metrics["learner/skipped_steps"][-1] == 0
    assert run.agent().model.slab.dtype == torch.float32


def test_the_report_shows_imagined_states(run):
    strip = json.loads((run.folder / "evaluation" / "episode.json").read_text())
    assert strip["positions"][0]["imagined"].startswith("data:image/png")


def test_the_play_page_shows_imagined_states(run):
    builder = Builder.of(load_config(run.folder))
    episode = Episode(
        Analyst(builder, RunCheckpoints(run.folder)), step=8, num_simulations=8, seed=1
    )
    with closing(episode):
        assert episode.view()["imagined"] is None
        episode.advance(episode.version)
        assert not episode.scene.is_over
        assert episode.view()["imagined"].startswith("data:image/png")


@pytest.mark.parametrize(("algorithm", "form"), [("muzero", "image"), ("action_values", "planes")])
def test_an_agent_that_avoids_loops_is_exported(algorithm, form, tmp_path):
    pytest.importorskip("onnxruntime")
    settings = f"algorithm={algorithm}", f"env.kwargs.form={form}", "search.revisit_cost=0.1"
    short = "learner.num_steps=1", "evaluation.games=0"
    run = muzero.train(*SMALL, *settings, *short, f"run_dir={tmp_path / 'run'}")
    assert (run.export(tmp_path / "onnx", format="onnx").folder / "policy.onnx").is_file()


def test_a_warm_start_keeps_the_grid_and_the_weights(run, tmp_path):
    settings = "learner.num_steps=1", "learner.learning_rate=1e-9", "evaluation.games=0"
    warm = muzero.train(*SMALL, *settings, f"init_from={run.folder}", f"run_dir={tmp_path / 'run'}")
    name = "prediction.tower.stem.weight"
    torch.testing.assert_close(weights(warm)[f"network/{name}"], weights(run)[f"average/{name}"])


@pytest.mark.parametrize(
    "settings",
    [
        ("search.dynamics=rules", "env.stochastic=true"),
        ("search.num_sampled_actions=2", "selfplay.reuse_subtree=true"),
        ("algorithm=latent", "reanalyze=on", "reanalyze.positions=imagined"),
    ],
)
def test_unsupported_settings_are_rejected_with_advice_that_works(settings, tmp_path):
    command = *SMALL, "learner.num_steps=1", "evaluation.games=0", f"run_dir={tmp_path / 'run'}"
    with pytest.raises(ValueError, match="grid") as error:
        muzero.train(*command, *settings)
    advice = re.findall(r"(\w+\.\w+) is .*set it to (\w+)", str(error.value))
    muzero.train(*command, *settings, *map("=".join, advice))


def test_a_task_without_a_grid_is_rejected(tmp_path):
    with pytest.raises(ValueError, match=r"no grid.*algorithm=action_values"):
        muzero.train("env=gym", "env.id=CartPole-v1", "algorithm=muzero", f"run_dir={tmp_path}/run")


@pytest.mark.slow
def test_it_learns_the_rules_and_the_shortest_paths(tmp_path):
    settings = "replay.max_env_steps=2500", "evaluation.games=0", f"run_dir={tmp_path / 'run'}"
    run = muzero.train(*TASK, *settings)
    assert run.metrics["learner/model_trust"][-1] > 0.9
    agent, env, num_optimal = run.agent(), gymnasium.make("GridWalk-v0"), 0
    for seed in range(40):
        (observation, info), is_over = env.reset(seed=seed), False
        agent.reset()
        distance = np.abs(np.subtract(env.unwrapped.player, env.unwrapped.goal)).sum()
        while not is_over:
            observation, _, *ends, info = env.step(agent.choose(observation, info).action)
            is_over = any(ends)
        num_optimal += env.unwrapped.clock == distance
    assert num_optimal >= 38
