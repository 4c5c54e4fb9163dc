"""Auxiliary losses are weighted, trained, logged and saved like the built-in terms."""

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.learner import AuxiliaryLoss, Learner
from muzero.learner.device.asynchronous import can_capture
from muzero.learner.losses.ownership import OwnershipLoss
from muzero.network import make_network
from tests.learner.small import FLAT, MLP


class Offset(AuxiliaryLoss):
    """Squared distance between one parameter and each value target."""

    def __init__(self, first_step=0):
        super().__init__(weight=3.0)
        self.offset, self.first_step = torch.nn.Parameter(torch.zeros(())), first_step

    def forward(self, network, unrolled, inputs):
        steps = slice(self.first_step, None)
        return (inputs.value[steps] - self.offset).square(), inputs.value_mask[steps] > 0


def learner_with(**losses):
    network = make_network(MLP, FLAT, 0)
    network.auxiliary_losses.update(losses)
    return Learner(network, LearnerConfig(num_unroll_steps=3))


@pytest.mark.parametrize("first_step", [0, 1])
def test_loss_is_weighted_logged_trained_and_saved(make_batch, first_step):
    batch, learner = make_batch(FLAT), learner_with(offset=Offset(first_step))
    metrics, plain = learner.step(batch).metrics, learner_with().step(batch).metrics
    mask = batch.value_mask[:, first_step:]
    errors = batch.value[:, first_step:] ** 2 * mask
    per_sample = errors @ np.array([1, 1 / 3, 1 / 3, 1 / 3])[first_step:]
    added = 3.0 * np.mean(batch.weight * per_sample)
    assert metrics["loss"] - plain["loss"] == pytest.approx(added, abs=1e-5)
    assert metrics["offset_loss"] == pytest.approx(errors.sum() / mask.sum(), abs=1e-5)
    restored = learner_with(offset=Offset())
    restored.restore(*learner.state())
    trained = learner.network.auxiliary_losses["offset"].offset
    assert restored.network.auxiliary_losses["offset"].offset == trained != 0.0


def test_loss_reaches_the_dynamics_through_the_latents(make_batch):
    class Size(AuxiliaryLoss):
        def forward(self, network, unrolled, inputs):
            return unrolled.latents[1:].square().sum(-1), inputs.observation_mask

    gradients, _ = learner_with(size=Size()).gradients(make_batch(FLAT))
    plain, _ = learner_with().gradients(make_batch(FLAT))
    name = "dynamics.layers.0.weight"
    assert gradients[name].any() and not plain[name].any()  # the heads start at zero


def test_mistakes_are_explained(make_batch):
    with pytest.raises(ValueError, match=r"both must be \[4, 8\]"):
        learner_with(offset=Offset(first_step=3)).step(make_batch(FLAT))
    with pytest.raises(ValueError, match="name of a built-in loss"):
        learner_with(value=Offset())
    with pytest.raises(ValueError, match="AuxiliaryLoss"):
        learner_with(other=torch.nn.Identity())
    needy = Offset()
    needy.needs_next_observation = True
    with pytest.raises(ValueError, match="next_observations=true"):
        learner_with(offset=needy)


def test_only_a_custom_loss_prevents_the_cuda_graph():
    network = make_network(MLP, FLAT, 0)
    config = LearnerConfig(cuda_graph=None)
    network.auxiliary_losses["ownership"] = OwnershipLoss((4, 3, 3), (3, 3), weight=1.0)
    assert can_capture(network, config, reads_batches=False)
    network.auxiliary_losses["offset"] = Offset()
    assert not can_capture(network, config, reads_batches=False)
