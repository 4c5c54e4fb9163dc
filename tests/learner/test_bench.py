"""The learner benchmark and its plain PyTorch baseline."""

import importlib.util
import json
import subprocess
import sys
from pathlib import Path

import pytest

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig, NetworkConfig, ResNetConfig
from muzero.learner import Learner
from muzero.network import NetworkSpec, make_network

SCRIPTS = Path(__file__).parents[2] / "scripts"


@pytest.mark.parametrize(
    "config",
    [
        MLPConfig(),
        MLPConfig(transition="codes", num_chance_codes=4),
        ResNetConfig(num_channels=4, num_blocks=1),
    ],
)
def test_baseline_matches_the_learner(config: NetworkConfig, make_batch):
    spec = importlib.util.spec_from_file_location(
        "rival_torch", SCRIPTS / "baselines/rival_torch.py"
    )
    rival = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(rival)
    settings = LearnerConfig(bfloat16=False, weight_decay=0.0, max_gradient_norm=0.5)
    network_spec = NetworkSpec(observation_shape=(2, 3, 3), num_actions=9, num_players=2)
    ours = Learner(make_network(config, network_spec, seed=0), settings)
    theirs = rival.PlainLearner(make_network(config, network_spec, seed=0), settings)
    for seed in range(3):
        batch = make_batch(network_spec, seed=seed, with_next_observation=True)
        assert theirs.step(batch) == pytest.approx(ours.step(batch).metrics["loss"], rel=1e-4)


@pytest.mark.slow
def test_benchmark_reports_speed_fraction_of_peak_and_ratio():
    options = ("--case", "tictactoe", "--against", "torch", "--seconds", "0.2", "--rounds", "1")
    done = subprocess.run(
        [sys.executable, str(SCRIPTS / "bench_learner.py"), *options, "learner.batch_size=64"],
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    figures = json.loads(done.stdout.splitlines()[-1])["tictactoe"]
    assert figures["batch_size"] == 64
    assert figures["steps_per_second"] > 0.0
    assert 0.0 < figures["share_of_peak"] < 1.0
    assert 0.0 < figures["outside_step"] < 1.0
    assert figures["memory_mb"] > 0.0
    assert figures["rivals"]["torch"]["ratio"] > 0.0
