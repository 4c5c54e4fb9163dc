"""Annealed importance weights, compared with the paper's w = (1 / (N P))^beta / max w."""

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig
from muzero.config.replay import ReplayConfig
from muzero.learner import Learner
from muzero.learner.importance import ImportanceSchedule
from muzero.network import NetworkSpec, make_network
from muzero.replay.priorities import EPSILON, Priorities

SPEC = NetworkSpec(observation_shape=(4,), num_actions=3)


def test_weights_match_the_paper_at_every_stage() -> None:
    errors = np.array([0.1, 2.0, 0.5, 4.0, 1.0])
    priorities = Priorities(ReplayConfig(prioritized=True, importance_exponent=0.4), 5)
    priorities.set(np.arange(5), errors)
    slot = np.array([3, 0, 0, 2])
    schedule = ImportanceSchedule(0.4, 1.0)
    given = torch.from_numpy(priorities.importance_weights(slot))
    probability = (errors + EPSILON) / (errors + EPSILON).sum()
    for step, beta in ((0, 0.4), (50, 0.7), (100, 1.0), (130, 1.0)):
        exponent = schedule.exponent(step, 100)
        assert exponent == pytest.approx(beta)
        expected = (1.0 / (5 * probability[slot])) ** beta
        weight = schedule.reweigh(given, exponent)
        np.testing.assert_allclose(weight, expected / expected.max(), rtol=1e-5)


def test_learner_anneals_by_its_step_count(make_batch) -> None:
    """A step's loss equals that of a batch whose weights already have the current exponent."""
    config = LearnerConfig(num_steps=4, learning_rate=1e-3, num_unroll_steps=3)
    network = MLPConfig(latent_size=8, hidden_sizes=[16])
    annealed, plain = (
        Learner(make_network(network, SPEC, 0), config, metrics_interval=1, importance=importance)
        for importance in (ImportanceSchedule(0.5, 1.0), None)
    )
    batch = make_batch(SPEC)
    for step in range(4):
        beta = 0.5 + 0.125 * step
        by_hand = type(batch)(
            **{name: getattr(batch, name) for name in batch.__slots__}
            | {"weight": batch.weight ** np.float32(beta / 0.5)}
        )
        report = annealed.step(batch)
        assert report.metrics["importance_exponent"] == pytest.approx(beta)
        assert report.metrics["loss"] == pytest.approx(
            plain.step(by_hand).metrics["loss"], rel=1e-5
        )


def test_initial_exponent_of_zero_is_rejected() -> None:
    with pytest.raises(ValueError, match="raise it above 0"):
        ImportanceSchedule(0.0, 1.0)
