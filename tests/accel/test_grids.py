"""The kernels of a grid's network against its PyTorch modules."""

from contextlib import nullcontext
from dataclasses import astuple

import numpy as np
import pytest
import torch

from mcts.base import Selection
from muzero.accel.grids import tower
from muzero.accel.training.apply import TrainingKernels
from muzero.inference import LocalModel
from muzero.layouts.grid.layout import Grid
from muzero.layouts.grid.network import GridNetwork
from muzero.network import NetworkSpec, Support

BATCH = 5
CASES = {
    "default widths": (7, 7, 3, 0, False, 16),
    "rows of two tiles, features": (2, 13, 2, 3, False, 5),
    "actions on cells, three blocks": (3, 4, 1, 2, True, 24),
}


def make(height, width, num_planes, num_features, on_cells, num_channels, seed=0, num_layers=3):
    """Returns a network without zero layers, and observations with one empty plane."""
    torch.manual_seed(seed)
    num_cells = height * width
    size, num_actions = num_cells * num_planes + num_features, num_cells if on_cells else 3
    grid = Grid(
        height=height,
        width=width,
        num_planes=num_planes,
        entries=np.arange(size),
        intervals=np.float32([[0.5] * size, [np.inf] * size]),
        cells=np.arange(num_cells) if on_cells else np.full(3, num_cells),
        options=np.zeros(num_cells, int) if on_cells else np.arange(3),
    )
    network = GridNetwork(
        NetworkSpec(observation_shape=(size,), num_actions=num_actions, state_layout=grid),
        reward_support=Support(1.0, 3),
        num_channels=num_channels,
        num_layers=num_layers,
        hidden_size=8,
    )
    for parameter in network.parameters():
        parameter.data += 0.02 * torch.randn_like(parameter)
    network.transition.cell_output.bias.data.fill_(-2.0)
    network.evidence.fill_(0.7)
    observation = (torch.rand(BATCH, size) < 0.3).float()
    observation[0, : num_cells * num_planes : num_planes] = 0.0
    return network, observation, torch.randint(num_actions, (BATCH,))


@pytest.fixture
def calls(monkeypatch):
    made, forward = [], tower.forward
    monkeypatch.setattr(tower, "forward", lambda *arguments: made.append(forward(*arguments)))
    return made


@pytest.mark.parametrize("case", CASES)
def test_outputs_and_gradients_equal_those_of_autograd(case, calls):
    network, state, action = make(*CASES[case])

    def results(context):
        with context:
            outputs = [*network.read(state), *network.transition(state, None, action)[1:]]
        generator = torch.Generator().manual_seed(0)
        loss = sum((each * torch.randn(each.shape, generator=generator)).sum() for each in outputs)
        return outputs, torch.autograd.grad(loss, list(network.parameters()))

    plain, fused = results(nullcontext()), results(TrainingKernels(network).applied())
    assert len(calls) == 2
    torch.testing.assert_close(fused, plain, rtol=1e-3, atol=1e-4)


@pytest.mark.parametrize("case", CASES)
def test_searches_get_the_same_edges_after_loading_weights(case, calls):
    network, observation, action = make(*CASES[case])
    rows, results = np.arange(BATCH, dtype=np.int32), []
    for backend in ("torch", "auto"):
        assert not calls
        other = make(*CASES[case], seed=1)[0]
        model = LocalModel(other, batch_size=BATCH, num_nodes=2, discount=0.9, backend=backend)
        calls.clear()  # those of the verification
        model.load(network.state_dict(), 1)
        root = model.roots(observation.numpy())
        edge = model.recurrent(Selection(rows, 0 * rows, action.int().numpy(), 0 * rows + 1))
        results.append([astuple(root), astuple(edge), model.read_nodes(rows, 0 * rows + 1)])
    assert len(calls) == 3
    torch.testing.assert_close(*results, rtol=1e-4, atol=1e-5)


def test_a_tower_without_residual_layers_can_be_searched():
    network, observation, _ = make(*CASES["default widths"], num_layers=0)
    model = LocalModel(network, batch_size=BATCH, num_nodes=1, discount=0.9)
    expected = network.read(observation).value[:, 0].detach()
    np.testing.assert_allclose(model.roots(observation.numpy()).value, expected, atol=1e-5)


def test_a_tower_with_a_hook_is_called():
    (network, state, _), seen = make(*CASES["default widths"]), []
    network.prediction.tower.layers[1].register_forward_hook(lambda *_: seen.append(1))
    with TrainingKernels(network).applied():
        network.read(state)
    assert seen == [1]
