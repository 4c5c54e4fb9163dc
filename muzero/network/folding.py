"""Inference copies of a network, with BatchNorm folded into the preceding layers."""

from collections.abc import Mapping
from copy import copy, deepcopy

import torch
from torch import Tensor, nn

from muzero.network.base import MuZeroNetwork


def unfolded[Network: MuZeroNetwork](network: Network) -> Network:
    """Returns a frozen CPU copy that still loads training state dicts."""
    return deepcopy(network).eval().requires_grad_(False).to("cpu")


def folded[Network: MuZeroNetwork](network: Network) -> Network:
    """Returns a copy for searches, after `prepare_inference`."""
    clone = deepcopy(network)
    clone.prepare_inference()
    return clone


def load_folded(network: MuZeroNetwork, source: MuZeroNetwork, state: Mapping[str, Tensor]) -> None:
    """Loads a training state dict, in place, into `network`, which is `folded(source)`."""
    copy_weights(network, fold_state(source, state))


@torch.no_grad()
def fold_state[Network: MuZeroNetwork](source: Network, state: Mapping[str, Tensor]) -> Network:
    """Returns a folded network with the weights of `state`, valid until the next call.

    The result shares its tensors with `source`, which serves as scratch space: folding may
    overwrite them, and each call loads them again. A deep copy would cost several times as much.
    """
    source.load_state_dict(state)
    view = _copy_modules(source)
    view.prepare_inference()
    return view


@torch.no_grad()
def copy_weights(network: MuZeroNetwork, source: MuZeroNetwork) -> None:
    """Copies the parameters and buffers of `source` into `network`, in place."""
    for old, new in zip(_tensors(network), _tensors(source), strict=True):
        old.copy_(new)


def _copy_modules[Module: nn.Module](module: Module) -> Module:
    """Copies a tree of modules without copying its tensors."""
    clone = copy(module)
    vars(clone).update(
        _parameters=dict(module._parameters),
        _buffers=dict(module._buffers),
        _modules={
            name: None if child is None else _copy_modules(child)
            for name, child in module._modules.items()
        },
    )
    return clone


def _tensors(network: MuZeroNetwork) -> list[Tensor]:
    """Returns all parameters and buffers, including non-persistent ones."""
    return [*network.parameters(), *network.buffers()]
