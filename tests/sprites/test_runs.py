"""Runs on sprites: the budget, resuming, agents that take screens, and what a viewer sees."""

import base64
import io
import json
from contextlib import closing
from itertools import count

import numpy as np
import pytest
import torch

import muzero
from muzero.config.store import load_config
from muzero.envs.gym.batched import episode_seed
from muzero.envs.registry import make_env, make_spec
from muzero.layouts.sprites.drawing import AVATAR, MOVING, PATH
from muzero.layouts.sprites.tracker import SpriteTracker
from muzero.play.analyst import Analyst
from muzero.play.episode import Episode
from muzero.runtime.assembly.components import Builder
from tests.grids.test_runs import weights
from tests.play.games import TwoCheckpoints
from tests.promises.archives import unpack
from tests.sprites.games import TASK, Rain
from tests.typed import type_command

pytestmark = pytest.mark.medium
SMALL = (*TASK, "debug=smoke", "learner.num_steps=8", "replay.samples_per_insert=1")


@pytest.fixture(scope="module", params=[0, 3], ids=["motion", "latent"])
def latent_steps(request):
    return request.param


@pytest.fixture(scope="module")
def run(latent_steps, tmp_path_factory):
    folder = tmp_path_factory.mktemp("rain") / "run"
    return muzero.train(*SMALL, f"network.latent_steps={latent_steps}", f"run_dir={folder}")


def test_a_resumed_run_equals_an_uninterrupted_one(run, latent_steps, tmp_path):
    class Stop(muzero.Callback):
        def on_log(self, step, metrics):
            return False

    settings = f"network.latent_steps={latent_steps}", f"run_dir={tmp_path / 'run'}"
    stopped = muzero.train(*SMALL, *settings, callbacks=[Stop()])
    assert stopped.metrics["learner_step"][-1] < 8
    resumed = muzero.train(f"resume={stopped.folder}")
    torch.testing.assert_close(weights(resumed), weights(run), rtol=0, atol=0)
    assert np.nanmax(run.metrics["reanalyze/refreshed_returns"]) > 0


def test_a_warm_start_keeps_the_weights_and_the_avatar(run, latent_steps, tmp_path):
    settings = "learner.learning_rate=1e-9", "env.kwargs.look=no_avatar", "evaluation.games=0"
    warm = muzero.train(*SMALL, *settings, f"init_from={run.folder}", f"run_dir={tmp_path / 'run'}")
    name = "representation.first.weight" if latent_steps else "prediction.encoder.first.weight"
    torch.testing.assert_close(weights(warm)[f"network/{name}"], weights(run)[f"average/{name}"])
    assert make_spec(load_config(warm.folder).env).state_layout.avatar_colour == 0x00C800


def test_a_warm_start_keeps_the_patches_of_a_stored_run(tmp_path):
    source = muzero.Run(unpack("format_1_b1b35624.tar.xz", tmp_path) / "sprite_patches")
    task = "env=gym", f"env.id={load_config(source.folder).env.id}", "debug=smoke"
    settings = "learner.num_steps=2", "evaluation.games=0", f"run_dir={tmp_path / 'warm'}"
    warm = muzero.train(*task, *settings, f"init_from={source.folder}")
    assert len(weights(warm)["network/representation.view.patch.weight"]) == 4


def test_the_probe_counts_against_the_budget(tmp_path, monkeypatch):
    steps, step = [], Rain.step
    monkeypatch.setattr(Rain, "step", lambda env, action: steps.append(1) or step(env, action))
    settings = "replay.max_env_steps=3000", "replay.samples_per_insert=0.2", "evaluation.games=0"
    run = muzero.train(*TASK, *settings, f"run_dir={tmp_path / 'run'}")
    assert load_config(run.folder).env.sprites
    assert run.metrics["env_steps"][-1] + 200 < len(steps) and 2_950 < len(steps) <= 3_000


def test_a_budget_that_the_probe_leaves_too_little_of_is_rejected(tmp_path):
    settings = "selfplay.num_games=8", "replay.max_env_steps=1400", "replay.min_size=1000"
    with pytest.raises(ValueError, match="set it to at least 1512"):
        muzero.train(*TASK, *settings, "env.sprites=true", f"run_dir={tmp_path / 'run'}")


def test_solve_finds_the_catch(run):
    agent = run.agent(overrides=["env.max_episode_steps=18"])
    assert muzero.solve(agent, seconds=20_000, clock=count().__next__).score == 1.0


def test_the_evaluation_command_plays_whole_episodes(run, tmp_path):
    printed = type_command("muzero-evaluate", f"run={run.folder}", "games=2", folder=tmp_path)
    assert 0.0 <= printed.result["mean"] <= 5.0


def test_the_model_is_diagnosed(run, tmp_path):
    type_command("muzero-inspect", f"run={run.folder}", "show=model", "games=2", folder=tmp_path)
    assert any(run.folder.rglob("diagnosis.json"))


def test_an_agent_computes_the_frames_of_training_from_screens(run):
    single, batched = run.agent(num_simulations=0), run.agent(num_simulations=0)
    seen = []
    single.check_observation = batched.check_observation = seen.append
    env = single.make_env()
    with closing(make_env(single.env_config, 1)) as training:
        for seed in range(2):
            single.reset()
            image, step = env.reset(seed=episode_seed(seed, 0, 0))[0], training.reset(seed)
            for _ in range(6):
                action = single.choose(image).action
                assert batched.act([image], episodes=[seed]) == [action]
                np.testing.assert_array_equal(seen[-2:], [step.frame] * 2)
                image, step = env.step(action)[0], training.step(np.array([action + 1]))
    with pytest.raises(ValueError, match="name the episodes"):
        batched.act([image])


def test_the_report_and_the_play_page_draw_boxes_and_paths(run, latent_steps):
    open_image = pytest.importorskip("PIL.Image").open
    builder = Builder.of(load_config(run.folder))
    analyst = Analyst(builder, TwoCheckpoints(builder))
    with closing(Episode(analyst, step=0, num_simulations=2)) as episode:
        episode.advance(episode.version)
        view = episode.view()
    strip = json.loads((run.folder / "evaluation" / "episode.json").read_text())
    for url in (view["picture"], strip["positions"][3]["picture"]):
        image = open_image(io.BytesIO(base64.b64decode(url.partition(",")[2]))).convert("RGB")
        colours = {colour for _, colour in image.getcolors()}
        assert {AVATAR, MOVING} <= colours
        assert (PATH in colours) == (latent_steps == 0)  # a latent state has no positions


@pytest.mark.slow
def test_an_export_says_how_to_compute_its_inputs(run, tmp_path):
    runtime = pytest.importorskip("onnxruntime")
    folder = run.export(tmp_path / "onnx", format="onnx").folder
    tracker = SpriteTracker.from_export(json.loads((folder / "agent.json").read_text()))
    session = runtime.InferenceSession(folder / "policy.onnx")
    agent = run.agent(num_simulations=0)
    env = agent.make_env()
    image, previous = env.reset(seed=0)[0], None
    for _ in range(8):
        inputs = {"observation": tracker.see(image[None], previous)[None]}
        (action,), (value,) = session.run(["action", "expected_return"], inputs)
        choice = agent.choose(image)
        assert (action, value) == (choice.action, pytest.approx(choice.value, abs=1e-5))
        image, previous = env.step(action)[0], action + 1


@pytest.mark.slow
@pytest.mark.parametrize("runtime", ["local", pytest.param("ray", marks=pytest.mark.ray)])
def test_an_untuned_run_catches_most_drops(runtime, latent_steps, tmp_path):
    """Random play catches about one of the five."""
    settings = "replay.max_env_steps=8000", "replay.samples_per_insert=2", f"runtime={runtime}"
    model = f"network.latent_steps={latent_steps}"
    run = muzero.train(*TASK, *settings, model, f"run_dir={tmp_path / 'run'}")
    assert run.metrics["evaluation/score_mean"][-1] >= 4.0
