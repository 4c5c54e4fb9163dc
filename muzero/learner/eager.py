"""Optimizers that do not import PyTorch's compiler, which takes as long as PyTorch itself."""

import inspect
from functools import cache
from typing import TypeVar, cast

import torch

_Optimizer = TypeVar("_Optimizer", bound=torch.optim.Optimizer)
_GUARDED = ("add_param_group", "zero_grad", "state_dict", "load_state_dict")


def eager(kind: type[_Optimizer]) -> type[_Optimizer]:
    """Returns a subclass of `kind` for use outside of `torch.compile`, without `differentiable`.

    PyTorch wraps an optimizer's methods to hide them from the compiler, and the wrappers import it.
    """
    return cast(type[_Optimizer], _unwrapped(kind))


@cache
def _unwrapped(kind: type[torch.optim.Optimizer]) -> type:
    methods = {name: inspect.unwrap(getattr(kind, name)) for name in _GUARDED}
    methods["step"] = torch.no_grad()(inspect.unwrap(kind.step))
    return type(kind.__name__, (kind,), methods)
