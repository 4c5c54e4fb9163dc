"""Runs on tables: resuming, other sizes, and solving an instance."""

import json
import random
from itertools import count, permutations, product

import gymnasium
import numpy as np
import pytest
import torch

import muzero
from muzero.config.store import load_config
from muzero.envs.gym.rules import StateInInfo
from muzero.envs.registry import make_rules
from muzero.runtime.assembly.components import Builder
from tests.grids.games import TASK as WALK
from tests.grids.test_runs import weights
from tests.tables.tasks import PICK, TOUR
from tests.typed import type_command

SMALL = ("debug=smoke", "learner.num_steps=8", "evaluation.games=0", "replay.samples_per_insert=1")


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return muzero.train(*TOUR, *SMALL, f"run_dir={tmp_path_factory.mktemp('tour') / 'run'}")


def tour_length(cities, order):
    return np.linalg.norm(np.diff(cities[[0, *order, 0]], axis=0), axis=1).sum()


@pytest.mark.medium
def test_a_resumed_run_equals_an_uninterrupted_one(run, tmp_path):
    class Stop(muzero.Callback):
        def on_log(self, step, metrics):
            return False

    stopped = muzero.train(*TOUR, *SMALL, f"run_dir={tmp_path / 'run'}", callbacks=[Stop()])
    assert stopped.metrics["learner_step"][-1] < 8
    resumed = muzero.train(f"resume={stopped.folder}")
    torch.testing.assert_close(weights(resumed), weights(run), rtol=0, atol=0)


@pytest.mark.medium
def test_other_sizes_are_evaluated_and_warm_started_but_not_resumed(run, tmp_path):
    larger = "env.kwargs.num_cities=15"
    printed = type_command(
        "muzero-evaluate", f"run={run.folder}", larger, "games=2", folder=tmp_path
    )
    assert printed.result["mean"] < 0
    assert len(run.agent(overrides=[larger]).make_env().reset()[0]) == 15
    settings = larger, "learner.learning_rate=1e-9", f"init_from={run.folder}"
    warm = muzero.train(*TOUR, *SMALL, *settings, f"run_dir={tmp_path / 'warm'}")
    name = "prediction.encoder.row.weight"
    torch.testing.assert_close(weights(warm)[f"network/{name}"], weights(run)[f"average/{name}"])
    tables = [Builder.of(load_config(each.folder)).spec.state_layout for each in (run, warm)]
    np.testing.assert_array_equal(tables[0].center, tables[1].center)
    with pytest.raises(ValueError, match="cannot change"):
        muzero.train(f"resume={run.folder}", larger)


@pytest.mark.medium
def test_a_number_means_the_same_when_its_bounds_grow_with_the_size(tmp_path):
    run, firsts = muzero.train(*PICK, *SMALL, f"run_dir={tmp_path / 'run'}"), []
    for size in (5, 9):
        agent = run.agent(overrides=[f"env.kwargs.size={size}"])
        frame = agent.translator.position(*agent.make_env().reset(seed=0)).observation
        firsts.append(agent.model.spec.state_layout.states(frame, None)[0, :10])
    np.testing.assert_allclose(*firsts, atol=1e-5)
    with pytest.raises(ValueError, match="more than the number of rows"):
        run.agent(overrides=["env.kwargs.size=9", "env.kwargs.form=transposed"])


@pytest.mark.slow
def test_an_export_for_another_size_acts_as_the_agent(run, tmp_path):
    runtime, larger = pytest.importorskip("onnxruntime"), ["env.kwargs.num_cities=15"]
    folder = run.export(tmp_path / "onnx", format="onnx", overrides=larger).folder
    agent = run.agent(num_simulations=0, overrides=larger)
    observation, info = agent.make_env().reset(seed=0)
    session = runtime.InferenceSession(folder / "policy.onnx")
    inputs = {"observation": observation[None], "action_mask": info["action_mask"][None]}
    assert session.run(["action"], inputs)[0][0] == agent.choose(observation, info).action


def test_solve_finds_and_proves_the_optimum_of_a_small_instance(run, tmp_path):
    cities = np.random.default_rng(0).random((6, 2))
    (tmp_path / "six.json").write_text(json.dumps({"cities": cities.tolist()}))
    arguments = f"run={run.folder}", "env.kwargs.num_cities=6", "options=six.json", "seconds=60"
    found = type_command("muzero-solve", *arguments, folder=tmp_path).result
    best = min(tour_length(cities, order) for order in permutations(range(1, 6)))
    assert found["is_optimal"] and found["terminated"]
    assert -found["score"] == pytest.approx(best)
    assert tour_length(cities, found["actions"]) == pytest.approx(best)


@pytest.mark.medium
def test_a_run_on_one_instance_keeps_its_best_episode(run, tmp_path):
    settings = "env.kwargs.fixed=true", "env.kwargs.size=8", f"run_dir={tmp_path / 'run'}"
    first = muzero.train(*PICK, *SMALL, *settings)
    agent, means = first.agent(), first.metrics.measured("selfplay/score")[1]
    known, env = agent.best_episode, agent.make_env()
    env.reset()
    assert sum(env.step(action)[1] for action in known.actions) == pytest.approx(known.score)
    assert known.score > means.max()
    found = muzero.solve(agent, seconds=1, clock=count(step=2).__next__)
    assert found.actions == known.actions
    resumed = muzero.train(f"resume={first.folder}", "learner.num_steps=9")
    assert resumed.agent().best_episode.score >= known.score
    assert run.agent().best_episode is None


def test_more_time_never_gives_a_lower_score(run):
    agent = run.agent()
    found = [muzero.solve(agent, seconds=n, clock=count().__next__) for n in (1, 60, 150, 400)]
    scores = [each.score for each in found]
    assert scores == sorted(scores) and scores[0] < scores[-1]
    assert not found[-1].is_optimal and sorted(found[0].actions) == list(range(1, 12))


def test_solve_takes_no_snapshots_for_the_info_of_an_agent_with_the_rules(run, monkeypatch):
    agent, calls = run.agent(), []
    env = StateInInfo(agent.make_env(), make_rules(agent.env_config))
    monkeypatch.setattr(StateInInfo, "_with_state", lambda _, info: calls.append(1) or info)
    found = muzero.solve(agent, env, seconds=150, clock=count().__next__)
    # Two resets, and the replayed steps except the last.
    assert len(calls) == 2 + len(found.actions) - 1 < found.num_steps


@pytest.mark.medium
def test_solve_finds_the_goal_of_a_grid_and_rejects_chance(tmp_path):
    agent = muzero.train(*WALK, *SMALL, f"run_dir={tmp_path / 'run'}").agent()
    found = muzero.solve(agent, seconds=60, seed=1)
    assert (found.score, found.terminated) == (1.0, True)
    noisy = gymnasium.wrappers.TransformReward(agent.make_env(), lambda x: x * random.random())
    with pytest.raises(ValueError, match="when it was replayed"):
        muzero.solve(agent, noisy, seconds=60, seed=1)
    with pytest.raises(ValueError, match="seconds=0"):
        muzero.solve(agent, seconds=0)


@pytest.mark.slow
def test_it_finds_shorter_tours_than_the_nearest_neighbour_rule(tmp_path):
    settings = "replay.max_env_steps=16000", "replay.samples_per_insert=2", "evaluation.games=0"
    agent = muzero.train(*TOUR, *settings, f"run_dir={tmp_path / 'run'}").agent()
    env, scores = agent.make_env(), []
    for seed in range(200):
        (observation, info), is_over = env.reset(seed=seed), False
        while not is_over:
            observation, reward, is_over, _, info = env.step(agent.choose(observation, info).action)
            scores.append(reward)
    assert sum(scores) / 200 > -3.3  # on these instances the rule has -3.49, and the optimum -3.13


@pytest.mark.slow
def test_it_learns_a_padded_table(tmp_path):
    task = "env=gym", "env.id=tests.tables.tasks:PaddedKnapsack-v0", "evaluation.games=0"
    run = muzero.train(*task, "learner.num_steps=600", f"run_dir={tmp_path / 'run'}")
    agent = run.agent(num_simulations=0)
    env, scores = agent.make_env(), np.zeros(2)
    for seed, follows_rule in product(range(200), (0, 1)):
        (observation, info), is_over = env.reset(seed=seed), False
        while not is_over:
            density = env.unwrapped.values / env.unwrapped.weights * info["action_mask"]
            action = density.argmax() if follows_rule else agent.choose(observation, info).action
            observation, reward, is_over, _, info = env.step(action)
            scores[follows_rule] += reward
    assert scores[0] > 0.99 * scores[1]
