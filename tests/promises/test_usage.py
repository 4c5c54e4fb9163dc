"""Programs from the manual of each release train, load, act and export, in each kind of task."""

import json

import numpy as np
import pytest

import muzero
from muzero.layouts.sprites.tracker import SpriteTracker
from tests.train.layouts import LAYOUTS

onnxruntime = pytest.importorskip("onnxruntime")
pytestmark = pytest.mark.medium

SHORT = "debug=smoke learner.num_steps=4 evaluation.games=0 logger.progress=none"
# Every release took one observation per position for these commands.
PLAIN = {
    **{name: LAYOUTS[name] for name in ("board", "counts", "grid", "table")},
    "latent": "experiment=tictactoe",
    "vector": "env=gym env.id=CartPole-v1",
    "continuous": "env=gym env.id=Pendulum-v1",
}
# 3e454a0 took single observations of these, and 45730a28 stacks.
WITH_PASSES = {
    "go": "env=open_spiel env.game='go(board_size=5)'",
    "own": "env=gym env.id=claims env.factory=tests.train.test_passes:Claims env.num_players=2",
}


def train(task, folder):
    """Returns the agent without a search, and the directory of its ONNX models."""
    run = muzero.train(*f"{task} {SHORT}".split(), f"run_dir={folder}/run")
    run.export(folder / "onnx", format="onnx")
    overrides = ["search.revisit_cost=0", "search.bfloat16=false"]  # as the export computes
    agent = muzero.load_agent(run.folder, num_simulations=0, overrides=overrides)
    return agent, folder / "onnx"


def infer(model, output, **arrays):
    session = onnxruntime.InferenceSession(model)
    inputs = {each.name: np.array([arrays[each.name]]) for each in session.get_inputs()}
    return session.run([output], inputs)[0][0]


def mask_of(info):
    return np.asarray(info["action_mask"], bool) if "action_mask" in info else None


@pytest.mark.parametrize("kind", PLAIN)
def test_agent_and_export_take_the_observations_of_the_environment(kind, tmp_path):
    agent, models = train(PLAIN[kind], tmp_path)
    observation, info = agent.make_env().reset(seed=1)
    mask = mask_of(info)
    choice = agent.choose(observation, info)
    (action,) = agent.act([observation], None if mask is None else [mask], to_play=[0])
    np.testing.assert_allclose(action, choice.action, atol=1e-5)

    inputs = {"observation": observation, "action_mask": mask}
    if isinstance(observation, dict):
        inputs |= {f"observation.{name}": part for name, part in observation.items()}
    value = infer(models / "policy.onnx", "expected_return", **inputs)
    assert value == pytest.approx(choice.value, rel=0.01, abs=1e-5)


@pytest.mark.parametrize("kind", WITH_PASSES)
def test_games_with_passes_take_single_and_stacked_observations(kind, tmp_path):
    agent, models = train(WITH_PASSES[kind], tmp_path)
    env = agent.make_env()
    first = env.reset(seed=1)[0].copy()
    second, *_, info = env.step(1)
    mask = mask_of(info)
    join = np.concatenate if kind == "go" else np.stack

    def values(frames, to_play):
        given = join(frames) if isinstance(frames, list) else frames
        (value,) = agent.judge(given[None], mask[None], to_play=[to_play])[1]
        inputs = {"observation": frames, "action_mask": mask, "to_play": to_play}
        return value, infer(models / "policy.onnx", "expected_return", **inputs)

    count = agent.env_config.num_stacked_frames
    assert values(second, 1) == values([second] * count, [1] * count)
    history = values([first] * (count - 1) + [second], [0] * (count - 1) + [1])
    assert all(np.not_equal(values(second, 1), history))
    if kind == "go":
        latents = [
            infer(models / "initial_inference.onnx", "latent", observation=each.astype(np.float32))
            for each in (second, join([second, second]))
        ]
        np.testing.assert_array_equal(*latents)


@pytest.mark.atari
def test_atari_agent_plays_in_the_environments_of_both_releases(tmp_path, caplog):
    agent, models = train("env=atari env.game=pong", tmp_path)
    assert "env.sprites=false" in caplog.text  # the export's input differs from that of 3e454a0
    screens, info = agent.make_env().reset(seed=1)
    tracker = SpriteTracker.from_export(json.loads((models / "agent.json").read_text()))
    value = infer(models / "policy.onnx", "expected_return", observation=tracker.see(screens, None))
    assert value == pytest.approx(agent.choose(screens, info).value, rel=0.01, abs=1e-5)

    env = muzero.make_env("atari", "env.game=pong", "env.screen_size=64")
    frame, info = env.reset(seed=1)
    agent.reset()
    for _ in range(30):
        frame, *_, info = env.step(agent.choose(frame, info).action)
    assert info["screen"].shape == (210, 160, 3)
    assert len(np.unique(info["screen"].reshape(-1, 3), axis=0)) <= 5  # so it was not resized
    with pytest.raises(ValueError, match=r"env\.sprites=false"):
        agent.act(np.concatenate([frame, frame])[None], episodes=[0])


@pytest.mark.atari
def test_atari_without_sprites_exports_a_model_of_frames(tmp_path):
    agent, models = train("env=atari env.game=pong env.sprites=false", tmp_path)
    frame, info = agent.make_env().reset(seed=1)
    value = infer(models / "policy.onnx", "expected_return", observation=[frame, frame])
    assert value == pytest.approx(agent.choose(frame, info).value, rel=0.01, abs=1e-5)


def test_card_game_exports_the_probabilities_of_its_agent(tmp_path):
    run = muzero.train(
        "env=open_spiel", "env.game=kuhn_poker", *SHORT.split(), f"run_dir={tmp_path}/run"
    )
    run.export(tmp_path / "onnx", format="onnx")
    agent = muzero.load_agent(run.folder)
    observation, info = agent.make_env().reset(seed=1)
    inputs = {"observation": observation, "action_mask": mask_of(info)}
    found = infer(tmp_path / "onnx" / "policy.onnx", "probabilities", **inputs)
    assert found == pytest.approx(list(agent.choose(observation, info).policy.values()), abs=1e-5)
