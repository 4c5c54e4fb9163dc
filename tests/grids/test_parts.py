"""The transition's sampling, Muon, imagined episodes and the cost of revisits."""

import numpy as np
import pytest
import torch

from mcts import Search, SearchSettings
from muzero.config.learner import LearnerConfig
from muzero.config.replay import ReanalyzeConfig
from muzero.evaluation import Agent
from muzero.evaluation.imagined_line import draw_line
from muzero.inference import LocalModel
from muzero.layouts.grid.layout import ERROR_COLOR, Grid
from muzero.layouts.grid.network import GridNetwork
from muzero.layouts.grid.transition import Flips
from muzero.learner.muon import orthogonalize
from muzero.learner.optimizer import make_optimizer
from muzero.network import NetworkSpec, Support
from muzero.replay.imagined import ImaginedPool, imagined_dtype
from reanalyze.imagine import Imagination
from reanalyze.leases import Roots

LENGTH, DISCOUNT = 6, 0.9
LAMBDA = 0.7
GRID = Grid(
    height=1,
    width=LENGTH,
    num_planes=1,
    entries=np.arange(LENGTH),
    intervals=np.float32([[0.5] * LENGTH, [np.inf] * LENGTH]),
    cells=np.full(2, LENGTH),
    options=np.arange(2),
)
FRAMES = np.eye(LENGTH, dtype=np.float32)[:, None, None]


def make_network():
    spec = NetworkSpec(observation_shape=(1, 1, LENGTH), num_actions=2, state_layout=GRID)
    support = Support(1.0, 3, transform=False)
    return GridNetwork(spec, reward_support=support, num_channels=4, num_layers=1, hidden_size=8)


def corridor(state, player, action):
    """The true rules: action 0 stays, action 1 moves right, and the last cell earns 1 and ends."""
    following = torch.where(action[:, None] == 1, state.roll(1, 1), state)
    flips, wins = 60.0 * (state - following).abs() - 30.0, 60.0 * following[:, -1] - 30.0
    reward = torch.stack([torch.full_like(wins, -90.0), -wins, wins], 1)
    return Flips(state, flips, reward, -wins)


def exact_model(batch_size, *, trust=1.0, value=0.0, prefers_staying=0.0):
    network = make_network()
    network.transition.forward = corridor
    network.evidence.fill_(trust)
    network.prediction.value_output.bias.data.fill_(value / network.unit)
    network.prediction.option_output.bias.data[0] = prefers_staying
    return LocalModel(network, batch_size=batch_size, num_nodes=3, discount=DISCOUNT)


SETTINGS = SearchSettings(kind="gumbel", num_simulations=2, max_depth=1, value_scale=0.5)


def imagine(model, cells, horizon):
    search = Search(SETTINGS, batch_size=model.batch_size, num_actions=2)
    config = ReanalyzeConfig(horizon=horizon, prior_weight=0.5, imagined_lambda=LAMBDA)
    imagination = Imagination(model, search, config)
    found = imagination.play(Roots(FRAMES[cells], np.ones((len(cells), 2), np.bool_)))
    return found.reshape(horizon, -1)


def test_sampling_adds_exactly_one_object_at_a_uniform_place():
    count = 6_000
    flips = torch.full((count, LENGTH), 1.0 / LENGTH).logit()
    zeros = torch.zeros(count, LENGTH)
    prediction = Flips(zeros, flips, zeros[:, :3], zeros[:, 0])
    chance = torch.rand(count, generator=torch.Generator().manual_seed(0))
    states = make_network().transition.outcome(prediction, chance).state
    assert (states.sum(1) == 1).all()
    np.testing.assert_allclose(states.mean(0), 1.0 / LENGTH, atol=0.035)


def test_imagined_episodes_carry_a_reward_back_to_their_start():
    first, second = imagine(exact_model(64), [LENGTH - 3] * 128, horizon=2)
    moved = second["state"][:, LENGTH - 2]
    assert moved.any()
    np.testing.assert_allclose(second["value"][moved], 1.0, atol=1e-4)
    np.testing.assert_allclose(first["value"][moved], LAMBDA * DISCOUNT, atol=1e-4)
    np.testing.assert_allclose(first["policy"][moved, 1], 1.0, atol=1e-4)
    np.testing.assert_allclose(first["value"][~moved], 0.0, atol=1e-4)


def test_without_trust_only_stored_positions_are_searched():
    cells = [0, 1, 2, 3, 4, 0]
    found = imagine(exact_model(2, trust=0.0, value=0.25), cells, horizon=3).ravel()
    assert found["state"].argmax(1).tolist() == cells
    np.testing.assert_allclose(found["value"], 0.25, atol=1e-5)  # the model's reward is unused


@pytest.mark.parametrize(("cost", "action"), [(0.0, 0), (0.1, 1)])
def test_the_revisit_cost_ends_a_loop(cost, action):
    model = exact_model(1, value=1.0, prefers_staying=30.0)
    settings = SearchSettings(
        kind="gumbel", num_simulations=2, max_depth=1, normalization="none", value_scale=2.0
    )
    agent = Agent(model, settings, num_actions=2, batch_size=1, revisit_cost=cost)
    played = [agent.act(FRAMES[:1], episodes=["a"])[0] for _ in range(4)]
    assert (played[0], played[-1]) == (0, action)
    assert agent.act(FRAMES[:1], episodes=["b"])[0] == 0
    agent.reset()
    assert agent.act(FRAMES[:1], episodes=["a"])[0] == 0


@pytest.mark.parametrize(
    ("value", "idle_reward", "leaves"),
    [(10.0, None, True), (10.0, 0.0, False), (1.5, 0.0, True), (1.5, 0.15, False)],
)
def test_automatic_cost_gives_up_at_most_half_of_the_value_above_idling(value, idle_reward, leaves):
    """Moving on ends the episode with a reward of 1."""
    model = exact_model(1, value=value)
    agent = Agent(
        model, SETTINGS, num_actions=2, batch_size=1, revisit_cost=0.1, idle_reward=idle_reward
    )
    assert any(agent.act(FRAMES[-2:-1], episodes=["a"])[0] for _ in range(64)) == leaves


def test_the_picture_marks_only_cells_that_the_model_got_wrong():
    def num_marked(frames):
        return (draw_line(exact_model(1), frames, [1, 1]) == ERROR_COLOR).all(2).sum()

    assert num_marked(list(FRAMES[:3])) == 0 < num_marked(list(FRAMES[[0, 1, 3]]))


def test_a_new_unit_changes_no_prediction():
    network = make_network()
    for parameter in network.parameters():
        parameter.data.normal_()
    before = network.represent(torch.tensor(FRAMES))
    network.set_unit(torch.tensor(3.0))
    torch.testing.assert_close(network.represent(torch.tensor(FRAMES)), before)


@pytest.mark.parametrize("count", [5, 80, 203])
def test_the_pool_keeps_the_newest_positions_across_a_resume(count):
    dtype = imagined_dtype(GRID, 2)
    records = np.zeros(count + 7, dtype)
    records["value"] = np.arange(len(records))
    pool, resumed = ImaginedPool(dtype, 1, 1), ImaginedPool(dtype, 1, 1)
    pool.add(records[:count])
    resumed.restore(*pool.state())
    samples = []
    for each in (pool, resumed):
        each.add(records[count:])
        samples.append(each.sample(2_000, np.random.default_rng(0))["value"])
    np.testing.assert_array_equal(*samples)
    np.testing.assert_array_equal(np.unique(samples[0]), records["value"][-80:])


@pytest.mark.parametrize("shape", [(6, 20), (20, 6)])
def test_orthogonalization_keeps_the_singular_vectors(shape):
    matrix = torch.randn(shape, generator=torch.Generator().manual_seed(0))
    left, _, right = torch.linalg.svd(matrix, full_matrices=False)
    core = left.T @ orthogonalize(matrix[None])[0] @ right.T
    torch.testing.assert_close(core, core.diag().diag(), atol=1e-4, rtol=0)
    assert core.diag().min() > 0.65 and core.diag().max() < 1.25


@pytest.mark.parametrize("shape", [(16, 16), (16, 24), (32, 288), (600, 32)])
@pytest.mark.parametrize("smallest", [1.0, 1e-3, 1e-12])
def test_orthogonalization_applies_its_polynomial_to_each_singular_value(shape, smallest):
    matrix = torch.randn(shape, generator=torch.Generator().manual_seed(0)).double()
    left, _, right = torch.linalg.svd(matrix, full_matrices=False)
    values = torch.tensor(np.geomspace(1.0, smallest, min(shape)))
    found = orthogonalize((left * values @ right).float()[None])[0]

    values /= values.norm()
    for _ in range(4):
        values = 3.4445 * values - 4.775 * values**3 + 2.0315 * values**5
    assert torch.linalg.matrix_norm(found - left * values @ right, 2) < 2e-3


def test_muon_skips_a_step_without_a_trace():
    def train(gradients):
        torch.manual_seed(0)
        layer = torch.nn.Linear(3, 2)
        optimizer = make_optimizer(layer, LearnerConfig(optimizer="muon"), ())
        for gradient in gradients:
            for parameter in layer.parameters():
                parameter.grad = gradient * parameter.detach().cos()
            vars(optimizer)["found_inf"] = torch.tensor(float(np.isnan(gradient)))
            optimizer.step()
        return layer.state_dict()

    torch.testing.assert_close(train([1.0, np.nan, -2.0]), train([1.0, -2.0]))
    assert not torch.equal(train([1.0])["weight"], train([])["weight"])
