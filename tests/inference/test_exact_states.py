"""States and rules do not depend on the precision, in any layout."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from mcts.base import Selection
from muzero.config.learner import LearnerConfig
from muzero.envs.registry import make_env
from muzero.inference import LocalModel
from muzero.learner import Learner
from muzero.network import make_network
from muzero.runtime.assembly.components import Builder
from tests.train.layouts import resolved

SIZE, DEPTH = 16, 3
ROWS = np.arange(SIZE, dtype=np.int32)


def network_and_frames(layout):
    config = resolved(layout)
    network = Builder.of(config).network()
    frame = make_env(config.env, SIZE).reset(0).frame
    return network, np.concatenate([frame] * network.spec.num_stacked_frames, 1)


def unrolled(network, observation, **options):
    """Returns the exact states along some actions, and the policies at their end."""
    generator = torch.Generator().manual_seed(0)
    model = LocalModel(network, batch_size=SIZE, num_nodes=DEPTH + 1, discount=1.0, **options)
    weights = network.state_dict()
    for name, parameter in network.named_parameters():
        weights[name] = parameter + 0.4 * torch.randn(parameter.shape, generator=generator)
    model.load(weights, 1)
    model.roots(observation)
    for depth in range(DEPTH):
        action = (ROWS + depth) % network.spec.num_actions
        output = model.recurrent(Selection(ROWS, ROWS * 0 + depth, action, ROWS * 0 + depth + 1))
    assert model.slab.dtype == torch.float32
    return network.unpack(model.slab).state, output.prior_logits


@pytest.mark.parametrize("backend", ["auto", "torch"])
@pytest.mark.parametrize(
    "layout", ["board", *(pytest.param(x, marks=pytest.mark.medium) for x in ("grid", "table"))]
)
def test_predicted_states_are_those_of_float32(layout, backend):
    network, observation = network_and_frames(layout)
    exact, _ = unrolled(network, observation, backend="torch")
    states, _ = unrolled(network, observation, backend=backend, bfloat16=True)
    assert not exact[0].equal(exact[DEPTH])
    assert states.equal(exact)


def board_with_numbers():
    config = resolved("board")
    spec = Builder.of(config).network().spec
    board = replace(spec.state_layout, is_binary=np.zeros_like(spec.state_layout.is_binary))
    return make_network(config.network, replace(spec, state_layout=board), 0)


@pytest.mark.parametrize("backend", ["auto", "torch"])
@pytest.mark.parametrize("layout", ["counts", "board"])
def test_large_numbers_are_searched_and_learned_in_float32(layout, backend):
    network, observation = network_and_frames(layout)
    if layout == "board":
        network = board_with_numbers()
    observation = observation.astype(np.float32)
    observation.reshape(SIZE, -1)[:, :4] = 500 + ROWS[:, None]
    exact = unrolled(network, observation, backend=backend)
    found = unrolled(network, observation, backend=backend, bfloat16=True)
    assert (found[0] == 501).any()
    for each, expected in zip(found, exact, strict=True):
        np.testing.assert_array_equal(each, expected)
    assert not Learner(network, LearnerConfig(bfloat16=True)).config.bfloat16
