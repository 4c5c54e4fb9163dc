"""`learner.backend=torch` trains without the fused kernels."""

import pytest
import torch

from tests.learner.small import CASES, learner_of


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_torch_backend_gives_the_same_gradients_without_kernels(
    make_batch, monkeypatch, config, spec
):
    used, apply = [], vars(torch.autograd.Function)["apply"]

    def recording(function, *arguments):
        used.append(function.__name__)
        return apply.__get__(None, function)(*arguments)

    monkeypatch.setattr(torch.autograd.Function, "apply", classmethod(recording))
    plain, _ = learner_of(config, spec, backend="torch").gradients(make_batch(spec))
    assert set(used) <= {"_Moments"}  # written in PyTorch
    fused, _ = learner_of(config, spec).gradients(make_batch(spec))
    assert "FusedCrossEntropy" in used and {"FusedScaling", "FusedNorm"} & set(used)
    torch.testing.assert_close(plain, fused, atol=1e-5, rtol=1e-4)
