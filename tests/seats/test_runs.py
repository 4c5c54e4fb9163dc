"""Runs of games with seats: their settings, resuming, agents, exports and learning."""

import numpy as np
import pyspiel
import pytest
import torch

import muzero
from muzero.config.store import load_config
from muzero.deploy.export import export_agent
from muzero.metrics import read_rows
from muzero.runtime.players import open_checkpoint
from tests.metric_docs import undocumented
from tests.seats.games import KUHN, QUIET, Leavers, smoke


def evaluated(folder, name):
    rows = read_rows(folder / "metrics.jsonl")
    return [row[f"evaluation/{name}"] for row in rows if f"evaluation/{name}" in row]


def dealt(*history):
    state = pyspiel.load_game("kuhn_poker").new_initial_state()
    for action in history:
        state.apply_action(action)
    return state


def test_the_game_selects_seats_and_the_report_plots_exploitability(kuhn):
    assert load_config(kuhn).env.seats
    assert len(evaluated(kuhn, "exploitability")) == 2
    assert undocumented({name for row in read_rows(kuhn / "metrics.jsonl") for name in row}) == []
    page = (kuhn / "report.html").read_text()
    assert "Exploitability" in page
    assert "Mean return by opponent" in page


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("search.dynamics=rules", "true state"),
        ("evaluation.opponents=[rollout:10]", "would cheat"),
        ("evaluation.opponents=[perfect]", "would cheat"),
        ("reanalyze=on", "without a search"),
        ("network=resnet", "only network=mlp"),
        ("env.seats=false", "needs algorithm=seats"),
    ],
)
def test_settings_that_cannot_work_are_rejected(tmp_path, setting, message):
    with pytest.raises(ValueError, match=message):
        smoke(tmp_path / "run", *KUHN, setting)


def test_a_warm_start_begins_with_the_sources_weights(kuhn, tmp_path):
    short = ("learner.num_steps=1", "learner.learning_rate=1e-9", "evaluation.games=0")
    folder = smoke(tmp_path / "run", *KUHN, f"init_from={kuhn}", "seed=5", *short).folder
    source, started = (open_checkpoint(each).tensors("acting") for each in (kuhn, folder))
    assert source["policy.weight"].any()
    torch.testing.assert_close(started["policy.weight"], source["policy.weight"])


def test_make_env_chooses_seats():
    _, info = muzero.make_env("open_spiel", "env.game=leduc_poker").reset(seed=0)
    assert info["action_mask"].tolist() == [0, 1, 1]


class StopAt(muzero.Callback):
    def on_log(self, step, metrics):
        return step < 10


@pytest.mark.parametrize(
    "settings",
    [
        ("env=open_spiel", "env.game=leduc_poker"),
        pytest.param((*KUHN, "runtime.overlap=true"), marks=pytest.mark.slow),
        pytest.param(("env=gym", "env.id=tests.seats.games:Leavers"), marks=pytest.mark.slow),
    ],
)
def test_resume_is_exact(tmp_path, settings):
    settings = (*settings, "evaluation.games=0")
    whole = smoke(tmp_path / "whole", *settings).folder
    parts = smoke(tmp_path / "parts", *settings, callbacks=[StopAt()]).folder
    assert open_checkpoint(parts).step < 20
    muzero.train(f"resume={parts}")
    expected, actual = (open_checkpoint(folder).tensors("learner") for folder in (whole, parts))
    assert any("magnet" in name for name in expected)
    torch.testing.assert_close(actual, expected, rtol=0, atol=0)


@pytest.mark.slow
@pytest.mark.ray
def test_ray_trains_and_resumes(tmp_path):
    settings = ("debug=smoke", "runtime=ray", "runtime.num_workers=1", "logger.progress=none")
    folder = muzero.train(*KUHN, *settings, f"run_dir={tmp_path / 'run'}").folder
    muzero.train(f"resume={folder}", "learner.num_steps=30")
    assert open_checkpoint(folder).step == 30
    assert evaluated(folder, "exploitability")


def test_an_exported_agent_samples_its_policy(kuhn, tmp_path):
    agent = muzero.load_agent(export_agent(kuhn, tmp_path / "agent").folder)
    policy = agent.choose(dealt(0, 1)).policy
    assert policy == agent.choose(dealt(0, 2)).policy
    agent.reseed(1)
    actions = agent.act([dealt(0, 1)] * 1000)
    assert actions.mean() == pytest.approx(policy[1], abs=0.05)
    agent.reseed(1)
    np.testing.assert_array_equal(agent.act([dealt(0, 2)] * 1000), actions)
    env = agent.make_env()
    (observation, info), is_over = env.reset(seed=0), False
    while not is_over:
        observation, _, is_over, _, info = env.step(agent.choose(observation, info).action)
    assert sorted(info["rewards"]) in ([-1, 1], [-2, 2])
    with pytest.raises(ValueError, match="without a search"):
        muzero.load_agent(kuhn, num_simulations=8)


@pytest.mark.slow
def test_onnx_returns_the_agents_distribution(kuhn, tmp_path):
    runtime = pytest.importorskip("onnxruntime")
    folder = export_agent(kuhn, tmp_path / "onnx", format="onnx").folder
    state = dealt(2, 0, 1)
    frame = np.array([[*state.information_state_tensor(), 0, 1]], np.float32)
    inputs = {"observation": frame, "action_mask": np.ones((1, 2), bool)}
    policy, _ = runtime.InferenceSession(folder / "policy.onnx").run(None, inputs)
    expected = muzero.load_agent(kuhn).choose(state).policy
    assert policy[0].tolist() == pytest.approx([expected[0], expected[1]], abs=1e-5)


@pytest.mark.slow
def test_pettingzoo_agents_learn_to_name_their_cards(tmp_path):
    settings = ("learner.num_steps=400", "targets.discount=0.5", f"run_dir={tmp_path / 'run'}")
    run = muzero.train(*QUIET, *settings, env=Leavers)
    # Perfect play has the returns 3, 11 and 63, and random play 1.5, 10.5 and 61.
    assert evaluated(run.folder, "self/mean_return")[-1] > 76 / 3
    assert evaluated(run.folder, "random_only/mean_return")[-1] == pytest.approx(73 / 3, abs=0.2)
    policy = muzero.load_agent(run.folder).choose(2, {"agent": "c"}).policy
    assert max(policy, key=policy.get) == 7


@pytest.mark.slow
def test_kuhn_poker_approaches_its_equilibrium(tmp_path):
    run = muzero.train(*KUHN, *QUIET, "learner.num_steps=1000", f"run_dir={tmp_path / 'run'}")
    # Uniform play has 0.458, and no deterministic policy is below 1/6.
    assert evaluated(run.folder, "exploitability")[-1] < 0.04


@pytest.mark.slow
def test_nearly_all_openspiel_games_pass_a_smoke_run(tmp_path):
    """Every other game must be rejected with a reason, instead of failing in another way."""
    games = [each for each in pyspiel.registered_games() if each.default_loadable]
    names = sorted(each.short_name for each in games if not each.short_name.startswith("python_"))
    short = ("learner.num_steps=2", "replay.min_size=16", "replay.capacity=256")
    short += ("env.max_episode_steps=40", "selfplay.segment_length=8", "targets.td_steps=4")
    rejected = {}
    for name in names:
        try:
            smoke(tmp_path / name, "env=open_spiel", f"env.game='{name}'", *short)
        except ValueError as error:
            rejected[name] = str(error)
    print(f"{len(names) - len(rejected)} of {len(names)} games pass; rejected: {rejected}")
    assert {name: text for name, text in rejected.items() if "cannot be learned" not in text} == {}
    assert len(names) - len(rejected) >= 95
