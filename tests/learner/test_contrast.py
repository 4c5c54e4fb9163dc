"""CURL's contrastive loss."""

import dataclasses
from copy import deepcopy

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig
from muzero.learner import Learner
from muzero.network import NetworkSpec, make_network
from tests.learner.conftest import random_batch

IMAGE = NetworkSpec(observation_shape=(2, 12, 12), observation_scale=1 / 255, num_actions=3)
SETTINGS = {
    "num_unroll_steps": 1,
    "learning_rate": 3e-3,
    "average_decay": 0.9,
    "max_shift": 2,
    "contrastive_loss_weight": 1.0,
}


def make_learner(projection_size: int = 16, **settings: float) -> Learner:
    config = MLPConfig(latent_size=32, norm="batch", projection_size=projection_size)
    network = make_network(config, IMAGE, 0)
    return Learner(network, LearnerConfig(**(SETTINGS | settings)), metrics_interval=1)


def batch_of_squares(seed: int):
    """Returns images with one bright square each, all at different positions."""
    rng = np.random.default_rng(seed)
    made = random_batch(IMAGE, 16, 1, seed=seed)
    images = np.zeros((16, 2, 12, 12), np.uint8)
    for image, place in zip(images, rng.permutation(16), strict=True):
        row, column = 3 * (place // 4), 3 * (place % 4)
        image[:, row : row + 3, column : column + 3] = 255
    return dataclasses.replace(made, observation=images)


@pytest.mark.medium
def test_training_matches_the_views_of_an_image() -> None:
    learner = make_learner()
    accuracy = [
        learner.step(batch_of_squares(step)).metrics["contrastive_accuracy"] for step in range(210)
    ]
    assert np.mean(accuracy[:5]) < 0.3
    assert np.mean(accuracy[-20:]) > 0.55


def test_loss_matches_infonce_without_duplicates_or_importance_weights() -> None:
    learner, without = (make_learner(contrastive_loss_weight=weight) for weight in (0.5, 0.0))
    slot = np.arange(16)
    slot[3] = 5
    weight = np.linspace(0.1, 1.0, 16, dtype=np.float32)
    batch = dataclasses.replace(batch_of_squares(0), slot=slot, weight=weight)
    inputs = learner.prepare(batch)
    with torch.no_grad():
        online, momentum = deepcopy(learner.network), deepcopy(learner.network).eval()
        augmented = learner._augment.apply(inputs, learner._augment.draw(inputs, 0))
        latent = online.represent(augmented.observation)
        query = online.project(latent, with_predictor=True)
        other = learner._augment.second_view(inputs.observation, 0)
        key = momentum.project(momentum.represent(other), with_predictor=False)
    losses = []
    for i in range(16):
        others = [j for j in range(16) if j == i or slot[j] != slot[i]]
        cosines = torch.cosine_similarity(query[i][None], key[others]) / 0.1
        losses.append(torch.logsumexp(cosines, 0) - cosines[others.index(i)])
    expected, metrics = torch.stack(losses).mean().item(), learner.step(batch).metrics
    assert metrics["contrastive_loss"] == pytest.approx(expected, abs=1e-4)
    added = metrics["loss"] - without.step(batch).metrics["loss"]
    assert added == pytest.approx(0.5 * expected, abs=1e-4)
    assert learner.acting_weights().keys() == without.acting_weights().keys()


@pytest.mark.parametrize(
    "missing", [{"average_decay": 0.0}, {"max_shift": 0}, {"projection_size": 0}]
)
def test_missing_prerequisite_is_rejected(missing: dict) -> None:
    with pytest.raises(
        ValueError, match=r"contrastive_loss_weight is 1: .* needs learner.max_shift"
    ):
        make_learner(**missing)
