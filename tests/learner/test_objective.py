"""A family of models needs only an `Objective` and an entry in `OBJECTIVES`."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pytest
import torch
from torch import Tensor, nn

from muzero.config.compose import compose
from muzero.config.learner import LearnerConfig
from muzero.learner import Learner
from muzero.learner.context import NEXT_OBSERVATION, TARGET_NETWORK
from muzero.learner.losses.cross_entropy import Part, scaled_sum
from muzero.learner.losses.registry import OBJECTIVES, requirements
from muzero.learner.objective import Objective
from muzero.network import MuZeroNetwork
from muzero.runtime.assembly.components import Builder
from tests.learner.small import FLAT, assert_equal, weights_of


class QNetwork(MuZeroNetwork):
    """Has no supports and no policy, value or reward head."""

    step = predict = None

    def __init__(self):
        super().__init__()
        self.spec, self.latent_shape = FLAT, (4,)
        self.qvalues = nn.Linear(6, 4)
        self.register_buffer("reward_total", torch.zeros(()))

    def represent(self, observation):
        return self.qvalues(observation)


class Errors(NamedTuple):
    error: Tensor


class QLearning(Objective[Errors]):
    requires = frozenset({NEXT_OBSERVATION, TARGET_NETWORK})

    def weights(self):
        return {"qvalue": 2.0}

    def draw(self, inputs, rng):
        return super().draw(inputs, rng) | {"noise": torch.rand(len(inputs.weight), generator=rng)}

    def prepare(self, inputs):
        self.network.reward_total += inputs.reward.sum()
        following = self.context.target.represent(inputs.next_observation).amax(1)
        target = inputs.reward + self.context.discount * following + inputs.draws["noise"]
        return inputs._replace(value=target)

    def unroll(self, inputs):
        qvalue = self.network.represent(inputs.observation).gather(1, inputs.action.T).T
        return Errors(qvalue - inputs.value)

    def terms(self, unrolled, inputs, scale):
        return {"qvalue": Part(*scaled_sum(unrolled.error.square(), scale[:1]), inputs.reward_mask)}

    def priorities(self, loss, inputs):
        return loss.unrolled.error[0].abs()


@pytest.fixture
def make_learner(monkeypatch):
    monkeypatch.setitem(OBJECTIVES, (QNetwork, False), QLearning)
    config = LearnerConfig(num_unroll_steps=1, learning_rate=0.1)
    return lambda: Learner(QNetwork(), config, metrics_interval=1, discount=0.5)


def test_new_family_owns_its_targets_terms_and_priorities(make_batch, make_learner):
    learner, batch = make_learner(), make_batch(FLAT, num_steps=1, with_next_observation=True)
    first = weights_of(learner)
    learner.step(batch)

    def qvalues(weights, observation):
        return observation @ weights["qvalues.weight"].numpy().T + weights["qvalues.bias"].numpy()

    noise = torch.rand(8, generator=torch.Generator().manual_seed(1)).numpy()
    target = batch.reward[:, 0] + 0.5 * qvalues(first, batch.next_observation[:, 0]).max(1) + noise
    error = qvalues(weights_of(learner), batch.observation)[range(8), batch.action[:, 0]] - target
    report = learner.step(batch)
    np.testing.assert_allclose(report.priorities, abs(error), atol=1e-5)
    assert report.metrics["loss"] == pytest.approx(2 * np.mean(batch.weight * error**2), rel=1e-4)
    assert [name for name in report.metrics if "_loss" in name] == ["qvalue_loss"]


def test_new_family_resumes_and_skips_steps_with_its_statistics(make_batch, make_learner):
    whole, resumed = make_learner(), make_learner()
    batch = make_batch(FLAT, num_steps=1, with_next_observation=True)
    whole.step(batch)
    resumed.restore(*whole.state())
    for learner in (whole, resumed):
        learner.step(batch)
    assert resumed.step(replace(batch, observation=batch.observation * np.nan)).skipped
    assert_equal(weights_of(whole), weights_of(resumed))
    assert resumed.network.reward_total.item() == pytest.approx(2 * batch.reward.sum())


@pytest.mark.parametrize(
    ("settings", "needs_next"),
    [
        ("experiment=tictactoe", False),
        ("experiment=tictactoe learner.next_observations=true", True),
        ("experiment=tictactoe learner.latent_loss_weight=1", True),
        ("experiment=tictactoe network.transition=codes", True),
        ("experiment=tictactoe network=resnet_frames", True),
        ("experiment=2048", True),
        ("experiment=2048_rules", False),
    ],
)
def test_replay_provides_what_the_objective_requires(settings, needs_next):
    builder = Builder.of(compose([*settings.split(), "debug=smoke"]))
    requires = requirements(builder.network(), builder.config.learner)
    assert (NEXT_OBSERVATION in requires) == needs_next
    assert builder.replay()._maker._with_next_observation == needs_next
