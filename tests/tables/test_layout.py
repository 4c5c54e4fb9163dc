"""The layout that a new run derives, and the network that reads it."""

import numpy as np
import pytest
import torch

from muzero.config.algorithms import algorithm_of
from muzero.envs.registry import make_env
from muzero.network.transition import Outcome
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import complete
from tests.tables.tasks import PICK, TOUR
from tests.train.commands import adapted


def builder(*command):
    return Builder.of(complete(adapted(*command, "replay.min_size=64")))


@pytest.mark.parametrize(
    ("form", "counts"),
    [
        ("box", (2, 0, 0)),
        ("transposed", (2, 0, 0)),
        ("global", (2, 2, 0)),
        ("columns", (2, 0, 0)),
        ("matrix", (1, 0, 1)),
    ],
)
def test_each_form_of_observation_is_read_as_a_table(form, counts):
    made = builder(*PICK, f"env.kwargs.form={form}")
    table, network, env = made.spec.state_layout, made.network(), make_env(made.config.env, 1)
    assert (table.num_columns, table.num_features, table.num_matrices) == counts
    assert made.config.targets.discount == 1.0
    env.reset(0)
    frame = env.step(np.array([3])).frame
    state = network.to_state(torch.tensor(frame))
    np.testing.assert_allclose(state, table.states(frame, made.spec.layout), atol=1e-6)
    rows = state[0, : 5 * table.num_columns].view(5, -1)
    taken = rows[:, table.is_flag[: table.num_columns]].flatten()
    np.testing.assert_allclose(taken, [0, 0, 0, 1, 0], atol=1e-6)
    edge = network.expand(network.represent(torch.tensor(frame)), torch.tensor([0]))
    np.testing.assert_allclose(edge.latent[:, : table.size].detach(), state, atol=1e-6)


@pytest.mark.parametrize("row_major", [True, False])
def test_options_and_actions_without_a_row_are_found(row_major):
    kwargs = "env.kwargs.options=2", "env.kwargs.others=1", f"env.kwargs.row_major={row_major}"
    rows, options = builder(*PICK, *kwargs).spec.state_layout.actions
    own = np.divmod(np.arange(10), 2) if row_major else np.divmod(np.arange(10), 5)[::-1]
    assert (rows.tolist(), options.tolist()) == ([5, *own[0]], [2, *own[1]])


def test_an_environment_can_declare_a_layout_that_random_play_does_not_show():
    hidden = *PICK, "env.kwargs.form=hidden"
    assert algorithm_of(adapted(*hidden)).name == "action_values"
    assert builder(*hidden, "env.kwargs.declared={num_rows:5}").spec.state_layout.num_rows == 5
    with pytest.raises(ValueError, match="no table with"):
        adapted(*hidden, "env.kwargs.declared={num_rows:4}")
    with pytest.raises(ValueError, match=r"any of num_rows \(int\)"):
        adapted(*hidden, "env.kwargs.declared={rows:5}")


def test_rows_share_their_weights_but_know_their_position():
    made = builder(*TOUR)
    network, order = made.network(), torch.randperm(12)
    for parameter in network.parameters():
        parameter.data += 0.1 * torch.randn_like(parameter)
    frame = torch.tensor(make_env(made.config.env, 1).reset(0).frame)

    def difference():
        first, second = (network.read(network.to_state(x)) for x in (frame, frame[:, :, order]))
        return (first.policy[:, order] - second.policy).abs().max()

    assert difference() > 1e-3
    network.prediction.encoder.position.weight.data.zero_()
    assert difference() < 1e-4


@pytest.mark.medium
def test_the_transition_learns_flags_numbers_and_rewards():
    made = builder(
        "env=gym", "env.id=muzero.envs.problems:muzero/Knapsack-v0", "env.kwargs.num_items=8"
    )
    network, env = made.network(), make_env(made.config.env, 64)
    state = network.to_state(torch.tensor(env.reset(0).frame))
    action = torch.arange(64) % 8
    step = env.step(action.numpy())
    real = Outcome(
        network.to_state(torch.tensor(step.frame)), torch.tensor(step.reward), action >= 0
    )
    real = real._replace(continues=real.continues.float())
    transition = network.transition
    optimizer = torch.optim.Adam(transition.parameters(), 1e-2)
    for number in range(200):
        optimizer.param_groups[0]["lr"] = 1e-2 * (1 - number / 200)
        optimizer.zero_grad()
        sum(transition.losses(transition(state, None, action), real).values()).mean().backward()
        optimizer.step()
    outcome = transition.outcome(transition(state, None, action))
    torch.testing.assert_close(outcome.state, real.state, rtol=0, atol=0.1)
    torch.testing.assert_close(outcome.reward, real.reward, rtol=0, atol=0.02)
    assert torch.equal(*(x.view(64, 8, 4)[..., :2] for x in (outcome.state, state)))
