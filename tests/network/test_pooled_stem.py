"""The pooled grid encoder."""

import numpy as np
import pytest
import torch

from muzero.config.networks import MLPConfig
from muzero.inference.local import LocalModel
from muzero.network import NetworkSpec, make_network
from muzero.network.encoders.pooled_stem import EgocentricView, PooledStem

GRID = NetworkSpec(observation_shape=(2, 5, 7), num_actions=3, return_bounds=(-1.0, 1.0))


def test_a_channel_can_detect_an_object_anywhere_and_report_its_column():
    stem = PooledStem(1, 2, (5, 7))
    with torch.no_grad():
        stem.conv.weight.zero_()
        stem.conv.bias.zero_()
        stem.conv.weight[:, 0, 1, 1] = 10.0
        stem.conv.weight[1, 2, 1, 1] = 3.0
    grids = torch.eye(35).view(35, 1, 5, 7)
    detected, located = stem(grids).flatten(1).unbind(1)
    assert detected.tolist() == [10.0] * 35
    assert located.tolist() == pytest.approx([7.0 + cell % 7 for cell in range(35)])


def test_search_computes_what_the_network_does_after_a_weight_update():
    config = MLPConfig(num_channels=8, encoder="grid", norm="batch")
    model = LocalModel(make_network(config, GRID, 0), batch_size=4, num_nodes=1, discount=0.9)
    network = make_network(config, GRID, 1).eval()
    torch.nn.init.normal_(network.prediction_output.weight)
    observation = np.random.default_rng(0).integers(2, size=(4, 2, 5, 7), dtype=np.uint8)
    model.load(network.state_dict(), 1)
    expected = network.initial_inference(torch.tensor(observation)).policy_logits.detach()
    np.testing.assert_allclose(model.roots(observation).prior_logits, expected, atol=1e-4)


def test_pooling_without_channels_gets_the_default():
    assert make_network(MLPConfig(encoder="grid"), GRID, 0).stem.num_outputs == 32


def test_egocentric_view_is_the_window_around_each_unique_object():
    rng, radius = np.random.default_rng(0), 2
    grid = (rng.random((40, 5, 7, 3)) < [0.03, 0.03, 0.3]).astype(np.float32)
    padded = np.pad(grid, ((0, 0), (radius, radius), (radius, radius), (0, 0)))
    windows = np.zeros((40, 3, 5, 5, 3), np.float32)
    for sample, plane in np.argwhere(grid.sum((1, 2)) == 1):
        ((y, x),) = np.argwhere(grid[sample, :, :, plane])
        windows[sample, plane] = padded[sample, y : y + 5, x : x + 5]
    assert 10 < windows.any((2, 3, 4)).sum() < 70
    view = EgocentricView(3, 4, (5, 7), radius)
    expected = view.linear(torch.tensor(windows).flatten(1))
    torch.testing.assert_close(view(torch.tensor(grid)), expected)
