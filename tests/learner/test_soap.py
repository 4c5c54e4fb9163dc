"""SOAP preconditions small matrices, and is AdamW for all other parameters."""

from copy import deepcopy

import torch
from torch import nn

from muzero.config.learner import LearnerConfig
from muzero.learner.optimizer import make_optimizer, optimizer_tensors, restore_optimizer
from muzero.learner.soap import MAX_SIDE
from tests.learner.small import assert_equal


def optimizer_of(layer, name="soap"):
    config = LearnerConfig(optimizer=name, learning_rate=0.02, weight_decay=1e-3)
    return make_optimizer(layer, config, ())


def fit(layer, optimizer, steps):
    """Regresses on strongly correlated inputs, and returns the last loss."""
    for step in steps:
        x = torch.randn(64, layer.in_features, generator=torch.Generator().manual_seed(step))
        x = 0.03 * x + x[:, :1]
        loss = (layer(x) - (x[:, 1:3] - x[:, 3:5])).square().mean()
        for group in optimizer.param_groups:
            group["lr"] = 0.02 * (1 - step / 1000)
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    return loss.item()


def twins(num_inputs):
    torch.manual_seed(0)
    layer = nn.Linear(num_inputs, 2)
    return layer, deepcopy(layer)


def test_correlated_inputs_are_learned_faster_than_with_adam():
    ours, adam = twins(16)
    losses = [
        fit(x, optimizer_of(x, name), range(1000)) for x, name in ((ours, "soap"), (adam, "adamw"))
    ]
    assert losses[0] < losses[1] / 5


def test_large_matrices_and_biases_follow_adamw():
    ours, adam = twins(MAX_SIDE + 1)
    groups = [{"params": [adam.weight], "weight_decay": 1e-3}, {"params": [adam.bias]}]
    fit(ours, optimizer_of(ours), range(12))
    fit(adam, torch.optim.AdamW(groups, 0.02, (0.9, 0.99), weight_decay=0.0, fused=True), range(12))
    assert_equal(ours.state_dict(), adam.state_dict())


def test_restored_bases_continue_bit_for_bit():
    whole, resumed = twins(16)
    first, second = optimizer_of(whole), optimizer_of(resumed)
    fit(whole, first, range(30))
    resumed.load_state_dict(whole.state_dict())
    restore_optimizer(second, resumed, optimizer_tensors(first, whole))
    fit(whole, first, range(30, 60))
    fit(resumed, second, range(30, 60))
    assert_equal(whole.state_dict(), resumed.state_dict())


def test_zero_gradients_only_decay_the_weights():
    layer, before = twins(16)
    optimizer = optimizer_of(layer)
    for _ in range(12):
        layer.weight.grad = torch.zeros_like(layer.weight)
        optimizer.step()
    torch.testing.assert_close(layer.weight, before.weight * (1 - 0.02 * 1e-3) ** 12)
