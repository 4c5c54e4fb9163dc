"""Every parameter that the loss should train gets a gradient, or the first step fails."""

import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.learner import Learner
from muzero.network import EncoderNetwork, Support, make_network
from tests.learner.small import BOARD, CASES, FLAT, MLP, RESNET, learner_of


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_bfloat16_reaches_layers_that_first_run_without_gradients(make_batch, config, spec):
    """Fails up to torch 2.9 if autocast caches its weight casts."""
    learner = learner_of(config, spec, bfloat16=True, consistency_loss_weight=2.0)
    gradients, _ = learner.gradients(make_batch(spec, with_next_observation=True))
    assert gradients.keys() == dict(learner.network.named_parameters()).keys()


def test_first_step_fails_if_a_parameter_gets_no_gradient(make_batch):
    learner = learner_of(RESNET, BOARD, consistency_loss_weight=2.0)
    learner.network.simsiam.projection.register_forward_hook(lambda _, __, output: output.detach())
    with pytest.raises(ValueError, match=r"no gradient to simsiam\.projection\.0\.weight"):
        learner.step(make_batch(BOARD, with_next_observation=True))


def test_unused_parameter_of_a_custom_network_only_warns(make_batch, caplog):
    network = make_network(MLP, FLAT, 0)
    network.__class__ = type("Custom", (type(network),), {"__module__": "my_networks"})
    network.spare = torch.nn.Parameter(torch.zeros(1))
    report = Learner(network, LearnerConfig(num_unroll_steps=3)).step(make_batch(FLAT))
    assert not report.skipped
    assert "no gradient to spare," in caplog.text


def test_unused_parameter_of_a_custom_encoder_only_warns(make_batch, caplog):
    encoder, support = torch.nn.Linear(6, 5), Support(2.0, 9)
    encoder.spare = torch.nn.Parameter(torch.zeros(1))
    network = EncoderNetwork(
        FLAT, encoder=encoder, num_features=5, value_support=support, reward_support=support
    )
    assert not Learner(network, LearnerConfig(num_unroll_steps=3)).step(make_batch(FLAT)).skipped
    assert "no gradient to encoder.spare," in caplog.text
