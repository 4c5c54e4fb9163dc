"""The value prefix, compared with an explicit LSTM loop: sums, resets and search rewards."""

import pytest
import torch
from torch import Tensor
from torch.nn import functional as F

from mcts.base import Selection
from muzero.config.learner import LearnerConfig
from muzero.config.networks import ResNetConfig
from muzero.inference.local import LocalModel
from muzero.learner import Learner
from muzero.network import NetworkSpec, make_network
from muzero.network.layers import scale_latent
from muzero.network.value_prefix import ValuePrefixResNet
from tests.learner.conftest import random_batch
from tests.network.small import trained

SPEC = NetworkSpec(observation_shape=(2, 6, 5), num_actions=3)
INTERVAL, UNITS = 3, 7


def config(**settings) -> ResNetConfig:
    defaults = {
        "num_channels": 4,
        "num_blocks": 1,
        "head_channels": 2,
        "head_hidden_size": 6,
        "value_support_max": 8.0,
        "reward_support_max": 8.0,
        "value_prefix_size": UNITS,
        "value_prefix_steps": INTERVAL,
    }
    return ResNetConfig(**{**defaults, **settings})


def network_of(**settings) -> ValuePrefixResNet:
    network = trained(config(**settings), SPEC, by=0.1)
    assert isinstance(network, ValuePrefixResNet)
    return network


def naive_sums(network: ValuePrefixResNet, observation: Tensor, actions: Tensor) -> list[Tensor]:
    """Returns the logits of the reward sums along `actions` `[K, B]`, computed step by step."""
    image = scale_latent(network.representation(observation))
    head, logits = network.reward_head, []
    short = long = torch.zeros(len(observation), UNITS)
    for depth, action in enumerate(actions):
        if depth % INTERVAL == 0:
            short = long = torch.zeros(len(observation), UNITS)
        x = network.transition(image, action)
        read = F.relu(head.conv(x)).flatten(1)
        gates = F.linear(read, head.lstm.weight_ih, head.lstm.bias_ih)
        gates = gates + F.linear(short, head.lstm.weight_hh, head.lstm.bias_hh)
        enter, forget, new, leave = gates.chunk(4, 1)
        long = forget.sigmoid() * long + enter.sigmoid() * new.tanh()
        short = leave.sigmoid() * long.tanh()
        logits.append(head.output(F.relu(head.hidden(F.relu(head.norm(short))))))
        image = scale_latent(x)
    return logits


def game(batch_size: int = 5, length: int = 8) -> tuple[Tensor, Tensor]:
    generator = torch.Generator().manual_seed(4)
    observation = torch.randn(batch_size, *SPEC.observation_shape, generator=generator)
    return observation, torch.randint(0, 3, (length, batch_size), generator=generator)


@pytest.mark.parametrize("norm", ["batch", "group", "none"])
def test_unrolled_sums_match_explicit_lstm(norm: str) -> None:
    network, (observation, actions) = network_of(norm=norm), game()
    with torch.no_grad():
        unrolled = network.unroll(observation, actions)
        expected = torch.stack(naive_sums(network, observation, actions))
    torch.testing.assert_close(unrolled.reward_logits, expected, rtol=1e-4, atol=1e-5)
    assert expected.std() > 1e-2


@pytest.mark.parametrize(("bfloat16", "tolerance"), [(False, 1e-4), (True, 0.05)])
def test_a_search_gets_single_rewards(bfloat16: bool, tolerance: float) -> None:
    """Each reward is a difference of sums, or the sum after a reset. Siblings are independent."""
    network, (observation, actions) = network_of(), game()
    with torch.no_grad():
        sums = [network.reward_support.decode(x) for x in naive_sums(network, observation, actions)]
    model = LocalModel(network, batch_size=5, num_nodes=17, discount=1.0, bfloat16=bfloat16)
    model.roots(observation.numpy())
    rows = torch.arange(5).numpy()
    for depth, action in enumerate(actions.numpy()):
        parent = rows * 0 + 2 * depth
        sibling = Selection(rows, parent, (action + 1) % 3, parent + 1)
        other = model.recurrent(sibling).reward.copy()
        reward = model.recurrent(Selection(rows, parent, action, parent + 2)).reward
        expected = sums[depth] - (sums[depth - 1] if depth % INTERVAL else 0.0)
        torch.testing.assert_close(torch.tensor(reward), expected, rtol=0, atol=tolerance)
        assert abs(other - reward).max() > 1e-4


def test_targets_are_sums_that_restart_at_resets() -> None:
    reward = torch.tensor([[1.0, 0.0], [2.0, 0.0], [0.0, -1.0], [4.0, 0.0], [0.5, 3.0]])
    expected = [[1.0, 0.0], [3.0, 0.0], [3.0, -1.0], [4.0, 0.0], [4.5, 3.0]]
    assert network_of().reward_targets(reward).tolist() == expected


def test_the_towers_get_half_of_the_gradient_and_the_lstm_all_of_it() -> None:
    network, (observation, _) = network_of(), game()
    latent = network.represent(observation).detach().requires_grad_()
    network.halved(latent).sum().backward()
    assert latent.grad is not None
    assert (latent.grad[:, :4] == 0.5).all() and (latent.grad[:, 4:] == 1.0).all()


@pytest.mark.slow
def test_single_rewards_are_learned_from_sums() -> None:
    """After overfitting one batch, a search gets that batch's rewards, also across a reset."""
    settings = LearnerConfig(
        num_steps=200,
        num_unroll_steps=5,
        learning_rate=5e-3,
        weight_decay=0.0,
        consistency_loss_weight=0.1,
        value_loss_weight=0.0,
        policy_loss_weight=0.0,
    )
    wide = {"num_channels": 8, "value_prefix_size": 24, "head_hidden_size": 32}
    # BatchNorm statistics of eight samples would differ from those used in a search.
    norms = {"norm": "group", "projection_size": 8, "projection_norm": "batch"}
    network = make_network(config(**wide, **norms), SPEC, 0)
    batch = random_batch(SPEC, 8, 5, with_next_observation=True)
    batch.reward_mask[:] = 1.0
    learner = Learner(network, settings)
    for _ in range(200):
        learner.step(batch)
    model = LocalModel(learner.network, batch_size=8, num_nodes=6, discount=1.0)
    model.roots(batch.observation)
    rows = torch.arange(8).numpy()
    for k in range(5):
        answer = model.recurrent(
            Selection(rows, rows * 0 + k, batch.action[:, k], rows * 0 + k + 1)
        )
        assert abs(answer.reward - batch.reward[:, k]).mean() < 0.1


@pytest.mark.parametrize(
    ("settings", "spec", "message"),
    [
        ({}, {"num_players": 2}, "rewards of one player"),
        ({"transition": "codes"}, {}, "set network.transition=latent, or .*prefix_size=0"),
        ({"value_prefix_steps": 0}, {}, "at least 1"),
    ],
)
def test_unsupported_combinations_are_rejected(settings: dict, spec: dict, message: str) -> None:
    shape = {"observation_shape": (2, 6, 5), "num_actions": 3}
    with pytest.raises(ValueError, match=message):
        make_network(config(**settings), NetworkSpec(**shape, **spec), 0)
