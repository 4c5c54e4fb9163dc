"""The learner on a GPU: `submit` against the reference `step`, fallbacks and budgets."""

import dataclasses

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.learner import AuxiliaryLoss, Learner, TrainingDiverged
from muzero.learner.importance import ImportanceSchedule
from muzero.network import NetworkSpec
from muzero.runtime.replicas.pipelined import Pipelined
from tests.device import simulated
from tests.device.gpu import GPU, IS_SIMULATED, needs_simulation
from tests.learner.conftest import random_batch
from tests.network.small import moved

pytestmark = pytest.mark.gpu

FLAT = NetworkSpec(observation_shape=(5,), num_actions=3)
IMAGE = NetworkSpec(observation_shape=(2, 8, 8), num_actions=3)
SUPPORTS = {"value_support_size": 5, "reward_support_size": 3}
MLP = {"latent_size": 8, "hidden_sizes": [8], **SUPPORTS}
RESNET = {"num_channels": 4, "num_blocks": 1, "head_channels": 2, "head_hidden_size": 4, **SUPPORTS}
PROJECTION = {"projection_size": 8, "projection_norm": "batch"}
# Real kernels sum in varying order, and convolutions use TF32.
CLOSE = {"rtol": 1e-4, "atol": 1e-5} if IS_SIMULATED else {"rtol": 1e-2, "atol": 1e-3}


def make_learner(network=None, device=GPU, **settings) -> Learner:
    config = LearnerConfig(**{"batch_size": 8, "num_steps": 20, "cuda_graph": None} | settings)
    return Learner(
        network or moved(MLPConfig(**MLP), FLAT),
        config,
        device,
        uses_target_network=True,
        metrics_interval=5,
        importance=ImportanceSchedule(0.4, 1.0),
    )


def batches(count, spec=FLAT, *, broken=(), with_bootstrap=False):
    for seed in range(count):
        batch = random_batch(
            spec, 8, 1, seed=seed, with_next_observation=True, with_bootstrap=with_bootstrap
        )
        if seed in broken:
            batch.observation[0] = np.nan
        yield batch


def assert_same_training(learner, reference, data) -> None:
    data = list(data)
    reports = [learner.submit(batch) for batch in data]
    for batch, report in zip(data, reports, strict=True):
        ours, expected = report(), reference.step(batch)
        assert ours.skipped == expected.skipped
        torch.testing.assert_close(ours.metrics, expected.metrics, equal_nan=True, **CLOSE)
        np.testing.assert_allclose(ours.priorities, expected.priorities, rtol=1e-2, atol=1e-3)
    (tensors, meta), (expected_tensors, expected_meta) = learner.state(), reference.state()
    assert meta == expected_meta
    torch.testing.assert_close(tensors, expected_tensors, **CLOSE)


@pytest.mark.parametrize(
    ("network", "spec", "settings"),
    [
        pytest.param(
            MLPConfig(**MLP, **PROJECTION, norm="batch"),
            FLAT,
            {"optimizer": "sgd", "consistency_loss_weight": 1.0},
            id="sgd",
        ),
        pytest.param(MLPConfig(**MLP), FLAT, {}, id="adam"),
        pytest.param(
            ResNetConfig(**RESNET, **PROJECTION, downsample=2, value_prefix_size=4),
            IMAGE,
            {
                "optimizer": "sgd",
                "consistency_loss_weight": 1.0,
                "max_shift": 2,
                "intensity_noise": 0.05,
            },
            id="efficientzero",
            marks=pytest.mark.slow,
        ),
        pytest.param(
            ResNetConfig(
                **RESNET, **PROJECTION, downsample=2, value_prefix_size=4, layers="efficientzero"
            ),
            IMAGE,
            {"optimizer": "sgd", "consistency_loss_weight": 1.0},
            id="statistics_per_step",
        ),
        pytest.param(
            MLPConfig(**MLP, transition="codes", num_chance_codes=3),
            dataclasses.replace(FLAT, chance_channels=(1, 3)),
            {"optimizer": "sgd"},
            id="chance",
            marks=pytest.mark.slow,
        ),
    ],
)
def test_captured_steps_match_the_reference(network, spec, settings, caplog):
    """Covers clipping, schedules, the average, a changing target network and skipped steps."""
    settings = settings | {
        "learning_rate": 0.02,
        "max_gradient_norm": 0.5,
        "average_decay": 0.9,
        "target_network_interval": 4,
    }
    learner = make_learner(moved(network, spec), **settings)
    # A real GPU rounds too differently from the CPU.
    device = "cpu" if IS_SIMULATED else GPU
    reference = make_learner(moved(network, spec), device, **settings, backend="torch")
    with caplog.at_level("INFO"):
        data = batches(7, spec, broken=(0, 4), with_bootstrap=True)
        assert_same_training(learner, reference, data)
    assert learner.num_steps_skipped == 2
    assert "the learner step runs as a CUDA graph" in caplog.text
    assert "the target network runs as a CUDA graph" in caplog.text


class WaitingLoss(AuxiliaryLoss):
    def forward(self, network, unrolled, inputs):
        return unrolled.value_logits.square().mean(-1) * inputs.weight[0].item(), inputs.value_mask


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        (True, "cannot be captured as a CUDA graph and runs eagerly: CUDA error"),
        pytest.param(None, "set learner.cuda_graph=true", marks=pytest.mark.slow),
    ],
)
def test_a_step_without_a_graph_logs_why_and_trains(setting, message, caplog):
    networks = [moved(MLPConfig(**MLP), FLAT) for _ in range(2)]
    for network in networks:
        network.auxiliary_losses["waiting"] = WaitingLoss()
    learner = make_learner(networks[0], cuda_graph=setting, optimizer="sgd")
    reference = make_learner(networks[1], "cpu", optimizer="sgd", backend="torch")
    with caplog.at_level("INFO"):
        assert_same_training(learner, reference, batches(5))
    assert caplog.text.count(message) == 1
    assert ("resume it with learner.cuda_graph=false" in caplog.text) == bool(setting)


@pytest.mark.slow
def test_restore_replaces_the_graph():
    learner, reference = make_learner(), make_learner()
    for batch in batches(5):
        learner.submit(batch)
    reference.step(next(batches(1)))
    learner.restore(*reference.state())
    assert_same_training(learner, reference, batches(5))


def test_results_arrive_one_step_late_and_the_last_at_once():
    pipeline = Pipelined(make_learner(num_steps=3))
    finished = [pipeline.learn(batch, origin=number) for number, batch in enumerate(batches(3))]
    assert [[done.origin for done in each] for each in finished] == [[], [0], [1, 2]]


def test_divergence_is_reported():
    learner = make_learner(max_nonfinite_steps=1)
    with pytest.raises(TrainingDiverged, match=r"(?s)learner step 1: .*observation from nan"):
        for batch in batches(2, broken=(0,)):
            learner.submit(batch)


@needs_simulation
def test_a_step_waits_once_and_launches_little():
    learner = make_learner()
    *first, last = batches(5, with_bootstrap=True)
    for batch in first:
        learner.submit(batch)
    simulated.counts.clear()
    learner.submit(last)
    counts = simulated.counts
    assert (counts["syncs"], counts["pageable_bytes"]) == (1, 0)
    assert counts["launches"] + counts["replays"] <= 25 < counts["graph_kernels"]
