"""Kernels serve only the built-in network types, and can be turned off."""

from typing import Any

import numpy as np
import pytest
import torch

from mcts.base import Selection
from muzero.config.compose import compose
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.inference.evaluators import ModuleEvaluator
from muzero.inference.local import LocalModel
from muzero.network import MuZeroNetwork, NetworkSpec
from muzero.network.step_norm import shared_statistics
from muzero.runtime.assembly.components import Builder
from tests.network.small import moved, observations, trained

SPEC = NetworkSpec(observation_shape=(2, 3, 3), num_actions=4, return_bounds=(-1.0, 1.0))
MLP = MLPConfig(latent_size=8, hidden_sizes=[8], norm="batch")
RESNET = ResNetConfig(num_channels=4, num_blocks=1, head_channels=2, head_hidden_size=4)
STOCHASTIC = MLPConfig(latent_size=8, hidden_sizes=[8], transition="codes", num_chance_codes=2)


def with_negated_policy(network: MuZeroNetwork) -> MuZeroNetwork:
    """Turns a network into an instance of a subclass that overrides `predict`."""

    class Negated(type(network)):
        def predict(self, latent: torch.Tensor) -> tuple[torch.Tensor, torch.Tensor]:
            policy, value = super().predict(latent)
            return -policy, value

    network.__class__ = Negated
    return network


@pytest.mark.parametrize("config", [MLP, RESNET, STOCHASTIC], ids=["mlp", "resnet", "stochastic"])
def test_search_runs_the_methods_of_a_subclass(config: Any) -> None:
    network = with_negated_policy(moved(config, SPEC).eval())
    observation = observations(SPEC, 3)
    model = LocalModel(network, batch_size=3, num_nodes=2, discount=1.0)
    with torch.no_grad():
        root = network.initial_inference(torch.from_numpy(observation))
    np.testing.assert_allclose(model.roots(observation).prior_logits, root.policy_logits, atol=1e-4)
    if config is STOCHASTIC:
        return
    rows = np.arange(3, dtype=np.int32)
    child = model.recurrent(Selection(rows, rows * 0, rows, rows * 0 + 1))
    with torch.no_grad():
        expected = network.recurrent_inference(root.latent, torch.arange(3))
    np.testing.assert_allclose(child.prior_logits, expected.policy_logits, atol=1e-4)


def test_unroll_runs_the_methods_of_a_subclass() -> None:
    network = trained(MLP, SPEC).train()
    inputs = torch.from_numpy(observations(SPEC, 4)), torch.zeros(2, 4, dtype=torch.int64)
    with shared_statistics(network, 4):
        before = network.unroll(*inputs).policy_logits
    with shared_statistics(network, 4):
        after = with_negated_policy(network).unroll(*inputs).policy_logits
    torch.testing.assert_close(after, -before, atol=1e-4, rtol=1e-4)


def test_torch_search_backend_uses_modules() -> None:
    builder = Builder.of(compose(["experiment=tictactoe", "search.backend=torch"]))
    assert type(builder.network_model(2, 2).evaluator) is ModuleEvaluator


def test_unknown_search_backend_is_rejected() -> None:
    with pytest.raises(ValueError, match="auto or torch"):
        LocalModel(trained(MLP, SPEC), batch_size=1, num_nodes=1, discount=1.0, backend="numba")


@pytest.mark.parametrize("config", [MLP, RESNET, STOCHASTIC], ids=["mlp", "resnet", "stochastic"])
def test_search_runs_a_layer_that_was_replaced_by_hand(config: Any) -> None:
    class Doubled(torch.nn.Linear):
        def forward(self, x: torch.Tensor) -> torch.Tensor:
            return 2.0 * super().forward(x)

    network, observation = moved(config, SPEC).eval(), observations(SPEC, 3)
    for name, layer in network.named_modules():
        if type(layer) is torch.nn.Linear and name.endswith("output"):
            layer.__class__ = Doubled
    assert any(type(layer) is Doubled for layer in network.modules())
    root = LocalModel(network, batch_size=3, num_nodes=2, discount=0.9).roots(observation)
    with torch.no_grad():
        expected = network.initial_inference(torch.from_numpy(observation)).policy_logits
    np.testing.assert_allclose(root.prior_logits, expected, rtol=1e-4, atol=1e-5)
