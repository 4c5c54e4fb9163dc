import subprocess
import sys

import pytest
import torch

from muzero.learner.eager import eager

SCRIPT = """
import sys, torch
from muzero.learner.eager import eager
weight = torch.ones(2, requires_grad=True)
optimizer = eager(torch.optim.AdamW)([weight], fused=True)
weight.sum().backward()
optimizer.step()
optimizer.zero_grad()
optimizer.load_state_dict(optimizer.state_dict())
sys.exit("torch._dynamo" in sys.modules)
"""


@pytest.mark.parametrize("kind", [torch.optim.SGD, torch.optim.Adam, torch.optim.AdamW])
def test_updates_equal_those_of_pytorch(kind):
    weights = []
    for made in (kind, eager(kind)):
        weight = torch.arange(3.0).requires_grad_()
        optimizer = made([weight], lr=0.1, weight_decay=0.1, fused=True)
        for _ in range(3):
            optimizer.zero_grad()
            weight.square().sum().backward()
            optimizer.step()
        weights.append(weight.tolist())
    assert weights[0] == weights[1] != [0.0, 1.0, 2.0]


@pytest.mark.slow
def test_compiler_is_not_imported():
    subprocess.run([sys.executable, "-c", SCRIPT], check=True)
