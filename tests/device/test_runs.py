"""Smoke runs of each kind of recipe on a GPU."""

import importlib.util
import math
import runpy
from pathlib import Path

import pytest

import muzero

pytestmark = [pytest.mark.gpu, pytest.mark.slow]

SMOKE = "debug=smoke runtime.overlap=false evaluation.games=0 learner.num_steps=6"
ON_GPU = "search.device=learner"
ATARI = "network.num_channels=8 learner.batch_size=4 selfplay.segment_length=20"
needs_atari = pytest.mark.skipif(not importlib.util.find_spec("ale_py"), reason="needs ale_py")
CAPTURED = {
    "tictactoe": "experiment=tictactoe reanalyze=sampled",
    "cartpole": f"experiment=cartpole {ON_GPU} learner.bfloat16=true search.bfloat16=true",
    "connect_four": "experiment=connect_four_latent network.num_channels=8 network.num_blocks=1",
    "2048": f"experiment=2048 network=mlp_large learner.num_unroll_steps=2 {ON_GPU}",
    "frames": f"experiment=2048 {ON_GPU} learner.value_loss=squared_error",
    "pendulum": f"experiment=pendulum {ON_GPU} learner.action_gradient_weight=1",
    "memory": f"experiment=cartpole network.memory=attention {ON_GPU} "
    "env.num_stacked_frames=3 learner.cuda_graph=true",
    "action_values": f"env=gym env.id=CartPole-v1 {ON_GPU}",
    "actor_critic": f"env=gym env.id=Pendulum-v1 {ON_GPU}",
    "embedded": f"env=gym env.id=Taxi-v4 {ON_GPU}",
    "pooled_board": f"env=open_spiel env.game=go env.parameters.board_size=5 {ON_GPU}",
    "board": f"env=open_spiel env.game=tic_tac_toe {ON_GPU}",
    "move_head": f"env=open_spiel env.game=checkers {ON_GPU} learner.unroll_fraction=0.5",
    "last_move": f"env=open_spiel env.game=dots_and_boxes {ON_GPU}",
    "afterstates": f"env=open_spiel env.game=einstein_wurfelt_nicht {ON_GPU}",
    "counts": f"env=open_spiel env.game=nim {ON_GPU}",
    "grid": f"env=minatar algorithm=muzero {ON_GPU}",
    "tiles": f"env=gym env.id=tests.grids.games:GridWalk-v0 env.kwargs.form=image {ON_GPU}",
    "table": f"env=gym env.id=muzero.envs.problems:muzero/Tour-v0 algorithm=muzero {ON_GPU}",
    "atari": "env=atari env.game=qbert learner.batch_size=4 env.sprites=false",
    "sprites": f"env=gym env.id=tests.sprites.games:Drops-v0 {ON_GPU} network.latent_steps=0",
    "latent_sprites": f"env=gym env.id=tests.sprites.games:Drops-v0 {ON_GPU}",
    "seats": f"env=open_spiel env.game=kuhn_poker {ON_GPU}",
    "glimpse": f"env=atari env.game=pong network.encoder=glimpse algorithm=action_values {ATARI}",
    "pong": f"experiment=pong {ATARI} learner.frames_on_device=false",
    "atari_100k": f"experiment=atari_100k {ATARI} network.projection_size=16 "
    "network.value_prefix_size=8 learner.target_network_interval=2 env.screen_size=32",
}


class Losses(muzero.Callback):
    def __init__(self) -> None:
        self.logged = []

    def on_log(self, step, metrics) -> None:
        self.logged.append(metrics["learner/loss"])


def train(settings: str, run_dir: Path) -> None:
    losses = Losses()
    muzero.train(*SMOKE.split(), *settings.split(), f"run_dir={run_dir}", callbacks=[losses])
    assert losses.logged and all(map(math.isfinite, losses.logged))


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=[needs_atari] * (ATARI in x or "env=atari" in x))
        for name, x in CAPTURED.items()
    ],
)
def test_recipe_trains_with_a_captured_step(name, tmp_path):
    train(CAPTURED[name], tmp_path / "run")
    log = "".join(path.read_text() for path in (tmp_path / "run").glob("*.log"))
    assert "the learner step runs as a CUDA graph" in log
    assert "cannot be captured" not in log


@needs_atari
def test_curl_trains_without_a_graph(tmp_path):
    curl = "learner.max_shift=4 network.projection_size=16 learner.contrastive_loss_weight=1"
    train(f"experiment=pong {ATARI} {curl}", tmp_path / "run")
    log = "".join(path.read_text() for path in (tmp_path / "run").glob("*.log"))
    assert "the learner step runs without a CUDA graph" in log


def test_steps_that_differ_run_without_a_graph(tmp_path):
    train(f"{CAPTURED['action_values']} learner.imagination_interval=3", tmp_path / "run")
    log = "".join(path.read_text() for path in (tmp_path / "run").glob("*.log"))
    assert "without a CUDA graph: with learner.imagination_interval=3" in log


def test_a_run_resumes_on_the_gpu_and_on_the_cpu(tmp_path):
    run_dir = tmp_path / "run"
    train("experiment=cartpole learner.num_unroll_steps=1", run_dir)
    for num_steps, device in ((11, "auto"), (12, "cpu")):
        muzero.train(
            f"resume={run_dir}", f"learner.num_steps={num_steps}", f"runtime.device={device}"
        )
        assert any(run_dir.glob(f"checkpoints/step_*{num_steps}"))


def test_check_gpu_measures_a_run():
    script = runpy.run_path(str(Path(__file__).parents[2] / "scripts/check_gpu.py"))
    overrides = ["debug=smoke", "runtime.overlap=false", "learner.num_unroll_steps=1"]
    assert script["measure"]("tictactoe", 4, overrides)["ms_per_step"] > 0
