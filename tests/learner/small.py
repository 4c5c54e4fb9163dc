"""Small networks and learners for tests."""

import torch

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.learner import Learner
from muzero.learner.context import Context
from muzero.learner.losses.registry import make_objective
from muzero.network import NetworkSpec, make_network

SUPPORTS = {
    "value_support_size": 9,
    "value_support_max": 2.0,
    "reward_support_size": 5,
    "reward_support_max": 2.0,
    "support_transform": False,
}
FLAT = NetworkSpec(observation_shape=(6,), num_actions=4, num_players=2, has_turn_head=True)
BOARD = NetworkSpec(observation_shape=(2, 3, 3), num_actions=9)
MLP = MLPConfig(latent_size=8, hidden_sizes=[12], projection_size=6, **SUPPORTS)
RESNET = ResNetConfig(
    num_channels=4,
    num_blocks=1,
    head_channels=2,
    head_hidden_size=5,
    projection_size=6,
    **SUPPORTS,
)
CASES = [(MLP, FLAT), (RESNET, BOARD)]


def learner_of(config=MLP, spec=FLAT, *, seed=0, uses_target_network=False, **settings) -> Learner:
    defaults = {"num_unroll_steps": 3, "batch_size": 8, "num_steps": 100, "learning_rate": 0.01}
    return Learner(
        make_network(config, spec, seed),
        LearnerConfig(**{**defaults, **settings}),
        uses_target_network=uses_target_network,
        metrics_interval=1,
    )


def loss_of(network, inputs, weights: dict[str, float], **settings):
    """Returns the loss of `inputs`, given the weights of the terms by name."""
    settings |= {f"{name}_loss_weight": weight for name, weight in weights.items()}
    return make_objective(Context(network, LearnerConfig(**settings))).loss(inputs)


def weights_of(learner: Learner) -> dict[str, torch.Tensor]:
    return {name: value.clone() for name, value in learner.network.state_dict().items()}


def assert_equal(a: dict[str, torch.Tensor], b: dict[str, torch.Tensor]) -> None:
    assert a.keys() == b.keys()
    for name in a:
        assert torch.equal(a[name], b[name]), name
