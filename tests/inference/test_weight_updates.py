"""Loading weights into a search's model."""

import numpy as np
import pytest
import torch

from mcts import Selection
from muzero.inference.local import LocalModel
from muzero.network import folding, make_network
from tests.learner.small import CASES


def outputs(model, observation):
    root = model.roots(observation)
    step = model.recurrent(Selection(*np.int32([[0, 1], [0, 0], [1, 2], [1, 1]])))
    return np.concatenate([root.prior_logits.ravel(), step.prior_logits.ravel(), step.value])


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_repeated_loads_need_no_deep_copy_and_leave_no_trace(config, spec, monkeypatch):
    network = make_network(type(config)(norm="batch"), spec, 0)
    options = {"batch_size": 2, "num_nodes": 2, "discount": 0.9}
    model = LocalModel(network, **options)
    generator = torch.Generator().manual_seed(0)
    for tensor in network.state_dict().values():
        if tensor.is_floating_point():
            tensor += 0.1 * torch.rand(tensor.shape, generator=generator)
    observation = np.random.default_rng(0).random((2, *spec.observation_shape), np.float32)
    expected = outputs(LocalModel(network, **options), observation)
    monkeypatch.delattr(folding, "deepcopy")
    for version in (1, 2):
        model.load(network.state_dict(), version)
        np.testing.assert_array_equal(outputs(model, observation), expected)
