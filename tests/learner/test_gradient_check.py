"""Every parameter that the loss should train gets a gradient, or the first step fails."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from muzero.config.compose import compose
from muzero.config.learner import LearnerConfig
from muzero.envs.states import AFTERSTATE
from muzero.learner import Learner
from muzero.network import EncoderNetwork, Support, make_network
from muzero.runtime.assembly.components import Builder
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


AFTERSTATES = {
    "frames": ["experiment=2048", "network.transition_size=8"],
    "rules": ["experiment=2048_rules"],
}


@pytest.mark.parametrize(("family", "layer"), [("frames", "chance_event"), ("rules", "")])
def test_training_on_afterstates_is_checked(make_batch, family, layer):
    """A search with the rules leaves only the dynamics untrained."""
    builder = Builder.of(compose([*AFTERSTATES[family], "network.hidden_sizes=[8]"]))
    batch = make_batch(builder.network_spec, num_steps=1, with_next_observation=True)
    info = np.zeros((8, 1), [(AFTERSTATE, np.float32, batch.observation.shape[1:])])
    batch = replace(batch, info=info, info_mask=np.ones((8, 1), np.float32))
    assert not builder.learner().step(batch).skipped
    learner = builder.learner()
    if layer:
        cut = learner.network.get_submodule(layer)
        cut.register_forward_hook(lambda _, __, output: output.detach())
    else:  # as a fault in the fused kernels or in autocast would, this affects only training
        network, represent = learner.network, learner.network.represent
        network.represent = lambda x: represent(x).detach() if network.training else represent(x)
    with pytest.raises(ValueError, match=f"no gradient to {layer or 'representation'}"):
        learner.step(batch)
