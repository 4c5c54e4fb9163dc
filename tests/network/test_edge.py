"""The edge that a network returns is what the search and the exported graph use."""

import numpy as np
import pytest
import torch

from mcts import Selection
from muzero.deploy.graphs import RecurrentInference
from muzero.inference import LocalModel
from muzero.network import MuZeroNetwork, NetworkSpec, Support


class Toy(MuZeroNetwork):
    """Action 1 keeps the turn, and the episode continues with probability 1/4."""

    def __init__(self, **spec):
        super().__init__()
        self.spec = NetworkSpec(observation_shape=(1,), num_actions=2, **spec)
        self.value_support = self.reward_support = Support(1.0, 3, transform=False)
        self.latent_shape = (1,)

    def represent(self, observation):
        return observation

    def step(self, latent, action):
        turn = 2.0 * action - 1.0 if self.spec.has_turn_head else None
        return latent + 1.0, torch.zeros(len(latent), 3), turn

    def edge(self, latent, reward_logits):
        return torch.full((len(latent),), 2.0), torch.full((len(latent),), 0.25)

    def predict(self, latent):
        return torch.zeros(len(latent), 2), torch.tensor([-99.0, 0.0, 0.0]).expand(len(latent), 3)


@pytest.mark.parametrize(
    ("spec", "discounts"),
    [
        ({}, [0.2, 0.2]),
        ({"num_players": 2}, [-0.2, -0.2]),
        ({"num_players": 2, "has_turn_head": True}, [-0.2, 0.2]),
    ],
)
def test_continuation_keeps_the_sign_of_the_discount(spec, discounts):
    network, latent, action = Toy(**spec), torch.zeros(2, 1), torch.arange(2)
    model = LocalModel(network, batch_size=2, num_nodes=2, discount=0.8)
    model.roots(latent.numpy())
    searched = model.recurrent(Selection(*np.array([[0, 1], [0, 0], [0, 1], [1, 1]], np.int32)))
    exported = RecurrentInference(network, 0.8)(latent, action)
    for found in (network.expand(latent, action, 0.8).discount, searched.discount, exported[2]):
        np.testing.assert_allclose(found, discounts, rtol=1e-6)
    qvalues = network.action_value(latent, action, 0.8)
    np.testing.assert_allclose(qvalues, 2.0 + 0.5 * np.array(discounts), rtol=1e-6)
