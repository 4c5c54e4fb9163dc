"""The averaged weights get BatchNorm statistics that match them."""

import copy
import dataclasses

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig
from muzero.learner import Learner
from muzero.network import NetworkSpec, make_network
from tests.learner.conftest import random_batch

SPEC = NetworkSpec(observation_shape=(200,), num_actions=3)


@pytest.mark.medium
def test_acting_weights_predict_the_same_values_as_training():
    """With positive inputs and a high learning rate, each step moves a mean by over one std."""
    network = make_network(
        MLPConfig(
            norm="batch", value_support_max=2.0, value_support_size=21, support_transform=False
        ),
        SPEC,
        seed=0,
    )
    config = LearnerConfig(
        learning_rate=5e-3,
        schedule="constant",
        average_decay=0.9,
        num_unroll_steps=1,
        weight_decay=0.0,
    )
    learner = Learner(network, config)
    rng = np.random.default_rng(0)

    def batch():
        made = random_batch(SPEC, 128, 1, seed=int(rng.integers(1 << 30)))
        observation = 3.0 + rng.random((128, 200)).astype(np.float32)
        value = np.sign(observation[:, :1] - 3.5).repeat(2, axis=1)
        return dataclasses.replace(
            made, observation=observation, value=value, value_mask=np.ones_like(value)
        )

    for _ in range(150):
        learner.step(batch())
    acting = copy.deepcopy(network).eval()
    acting.load_state_dict(learner.acting_weights())
    seen = batch()
    with torch.no_grad():
        logits = acting.initial_inference(torch.from_numpy(seen.observation)).value_logits
    error = acting.value_support.decode(logits).numpy() - seen.value[:, 0]
    assert np.mean(error**2) < 0.5 * np.var(seen.value[:, 0])
