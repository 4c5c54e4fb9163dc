"""The squared-error value loss."""

import pytest
import torch

from muzero.learner.losses.squared_error import squared_error, target_variance
from muzero.network.support import Support


@pytest.mark.parametrize("unit", [1.0, 100.0])
def test_loss_is_the_error_of_the_mean_relative_to_the_variance(unit):
    support = Support(2.0 * unit, 5, transform=False)
    logits = torch.tensor([[0.5, 0.0, 0.0, 0.0, 0.5], [0.0, 0.0, 0.0, 1.0, 0.0]] * 2).log()
    target, mask = unit * torch.tensor([1.0, -1.0, 9.0, 9.0]), torch.tensor([1.0, 1.0, 0.0, 0.0])
    variance = target_variance(target, mask, support)
    assert variance == pytest.approx(2.0 * unit**2)  # 1 of the targets, and 1 of an atom
    total, each = squared_error(logits, target, mask, support, variance=variance)
    assert each.tolist() == pytest.approx([0.5, 2.0, 2.0, 0.5])  # 9 is clamped to 2
    assert total == pytest.approx(2.5)


def test_untrained_head_gets_a_gradient_through_the_value_transform():
    support, logits = Support(6.0, 81), torch.zeros(1, 81, requires_grad=True)
    total, _ = squared_error(logits, torch.ones(1), torch.ones(1), support, variance=torch.ones(()))
    total.backward()
    assert support.decode(logits.detach() - logits.grad) > 0.0
