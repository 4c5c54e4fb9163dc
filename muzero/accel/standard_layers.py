"""Detects layers that were replaced or hooked, for which no kernel is tried.

`verification.py` compares results, which would not show what a hook does on the side.
"""

from collections.abc import Collection, Iterator

from torch import nn

from muzero.network.base import BUILTIN_PACKAGES
from muzero.network.mlp import MLPFunctions

_CALLED_BY_MLP = ("stem", "simsiam", "auxiliary_losses")
"""Submodules of an MLP that no kernel replaces. They may be of any type."""
_TRAINING_ONLY = ("simsiam", "auxiliary_losses")
_OPEN_TO_USERS = ("", "encoder", *_CALLED_BY_MLP)
"""The network itself, and the submodules that may be a user's without disabling a kernel."""
_TORCH_LAYERS = {
    *(nn.AvgPool2d, nn.Conv2d, nn.Embedding, nn.GroupNorm, nn.Identity, nn.Linear),
    *(nn.ModuleList, nn.ReLU, nn.Sequential),
}
"""The PyTorch layers that the built-in networks consist of."""


def replaced_layers(module: nn.Module, kept: Collection[str] = ()) -> Iterator[nn.Module]:
    """Yield the layers that a kernel for `module` may compute without calling them.

    Args:
        kept: Further submodules that the kernel calls.
    """
    called = _CALLED_BY_MLP if isinstance(module, MLPFunctions) else _TRAINING_ONLY
    for name, child in module.named_children():
        if name not in called and name not in kept:
            yield from child.modules()


def _is_hooked(layer: nn.Module) -> bool:
    hooks = (
        layer._forward_hooks,
        layer._forward_pre_hooks,
        layer._backward_hooks,
        layer._backward_pre_hooks,
    )
    return any(hooks) or "forward" in vars(layer)


def edited_layer(network: nn.Module) -> str | None:
    """Return the name of a layer with a hook or a user's class, outside the parts meant for one."""
    for name, layer in network.named_modules():
        is_foreign = type(layer).__module__.partition(".")[0] not in ("muzero", "torch")
        if name.partition(".")[0] not in _OPEN_TO_USERS and (is_foreign or _is_hooked(layer)):
            return name
    return None


def is_unmodified(layer: nn.Module) -> bool:
    """Return whether `layer` has no hooks, and no options that the kernels ignore."""
    if _is_hooked(layer):
        return False
    if isinstance(layer, nn.Conv2d):
        return (layer.padding_mode, layer.dilation, layer.groups) == ("zeros", (1, 1), 1)
    return True


def has_builtin_layers(network: nn.Module, kept: Collection[str] = ()) -> bool:
    """Return whether compiled inference would compute what calling the network's layers does."""
    return all(
        (type(layer) in _TORCH_LAYERS or type(layer).__module__.startswith(BUILTIN_PACKAGES))
        and is_unmodified(layer)
        for layer in replaced_layers(network, kept)
    )
