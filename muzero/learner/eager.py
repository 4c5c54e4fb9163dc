"""Optimizers that do not import PyTorch's compiler, which takes as long as PyTorch itself."""

import inspect
from collections.abc import Callable
from functools import cache
from typing import Any

import torch

_GUARDED = ("add_param_group", "zero_grad", "state_dict", "load_state_dict")


@cache
def eager(kind: Any) -> Callable[..., torch.optim.Optimizer]:
    """Returns a subclass of `kind` for use outside of `torch.compile`, without `differentiable`.

    PyTorch wraps an optimizer's methods to hide them from the compiler, and the wrappers import it.
    """
    methods = {name: inspect.unwrap(getattr(kind, name)) for name in _GUARDED}
    methods["step"] = torch.no_grad()(inspect.unwrap(kind.step))
    return type(kind.__name__, (kind,), methods)
