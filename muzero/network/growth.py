"""Maps the weights of a network to a wider or deeper one that computes the same function.

This is Net2Net (Chen et al., 2016). Each new unit copies an old one, whose outgoing weights are
divided among its copies. Copies keep the range and the statistics of a layer, which units with
fresh weights would change, and normalization would pass that change on to the old units. The
division is random, so the copies get different gradients and soon differ.

Copies are adjacent and evenly spread, which keeps attention heads, groups and concatenations in
place. So most modules need no code. There are two exceptions:

- A layer whose axis consists of parts that grow differently says so with `declare_units`.
- A module that a deeper network adds, or adds layers to, has a method `start_as_identity`.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import torch
from torch import Tensor, nn


class GrowthError(ValueError):
    """A network cannot compute the function of the one that it was to continue."""


class Units(NamedTuple):
    """Consecutive units along an axis of a layer."""

    number: int
    size: int = 1
    """Entries of each unit, such as the squares of a flattened channel."""
    is_summed: bool = False
    """Whether a dot product sums over these outputs, as it does over all inputs."""
    gain: float = 1.0
    """A factor that the module applies to these outputs, if it depends on their number."""


def declare_units[Layer: nn.Module](
    layer: Layer, *, inputs: Sequence[int | Units] = (), outputs: Sequence[int | Units] = ()
) -> Layer:
    """Records the parts that a layer's inputs or outputs consist of, and returns the layer.

    Example:
        >>> declare_units(nn.Linear(width + num_actions, 64), inputs=[width, num_actions])
    """
    vars(layer)["declared_units"] = {"inputs": inputs, "outputs": outputs}
    return layer


def copied_units(num_old: int, num_new: int) -> Tensor:
    """Returns the index of the old unit that each new one copies."""
    return torch.arange(num_new) * num_old // num_new


class _Axis(NamedTuple):
    """Describes each entry along an axis of a grown tensor."""

    source: Tensor
    """The index of the old entry that it copies."""
    group: Tensor
    """Entries with the same number divide their old weight among them."""
    gain: Tensor


class Growth:
    """The linear map from the tensors of one network to those of a larger one.

    It does not check the function that results; `runtime/growth.py` does.

    Args:
        new: An untrained network, whose weights the added blocks start with. It is changed.

    Raises:
        GrowthError: A tensor of `old` is missing or smaller in `new`.
    """

    @torch.no_grad()
    def __init__(self, old: nn.Module, new: nn.Module, seed: int) -> None:
        for module in new.modules():
            if start := getattr(module, "start_as_identity", None):
                start()
        self._initial = {name: x.clone() for name, x in new.state_dict().items()}

        generator = torch.Generator().manual_seed(seed)
        self._axes: dict[str, list[_Axis]] = {}
        self._factors: dict[str, Tensor] = {}
        for name, tensor in old.state_dict().items():
            if name not in self._initial:
                raise GrowthError(f"the new network has no {name}")
            if tensor.shape != self._initial[name].shape:
                self._axes[name] = _map_axes(name, _units(old, name), _units(new, name))
                self._factors[name] = _draw_factors(self._axes[name], generator)

    def weights(self, state: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """Converts a state dict of the old network to one of the new network, on the CPU.

        All calls divide the weights alike, so a moving average remains the average of its weights.
        """
        grown = {name: x.clone() for name, x in self._initial.items()}
        for name, tensor in state.items():
            copies = self.copies(name, tensor)
            grown[name].copy_(copies * self._factors[name] if name in self._factors else copies)
        return grown

    def copies(self, name: str, tensor: Tensor) -> Tensor:
        """Gives each weight of the parameter `name` the entry of `tensor` that its source has."""
        tensor = tensor.cpu()
        for dim, axis in enumerate(self._axes.get(name, ())):
            tensor = tensor.index_select(dim, axis.source)
        return tensor


def _units(network: nn.Module, name: str) -> list[list[Units]]:
    """Returns the parts of each axis of a tensor."""
    owner, _, leaf = name.rpartition(".")
    layer = network.get_submodule(owner)
    declared = getattr(layer, "declared_units", {})
    roles = ("rows", "outputs") if isinstance(layer, nn.Embedding) else ("outputs", "inputs")

    axes = []
    for dim, length in enumerate(getattr(layer, leaf).shape):
        role = roles[dim] if dim < len(roles) else "kernel"
        parts = [x if isinstance(x, Units) else Units(x) for x in declared.get(role) or [length]]
        if sum(part.number * part.size for part in parts) != length:
            raise GrowthError(f"the declared {role} of {owner} do not add up to {length}")
        axes.append([x._replace(is_summed=True) if role == "inputs" else x for x in parts])
    return axes


def _map_axes(name: str, old: list[list[Units]], new: list[list[Units]]) -> list[_Axis]:
    if list(map(len, old)) != list(map(len, new)):
        raise GrowthError(f"{name} has another structure in the new network")
    return [_map_axis(name, *parts) for parts in zip(old, new, strict=True)]


def _map_axis(name: str, old: list[Units], new: list[Units]) -> _Axis:
    parts = []
    old_start = new_start = 0
    for before, after in zip(old, new, strict=True):
        if after.number < before.number or after.size != before.size:
            raise GrowthError(f"{name} is smaller in the new network, or reads another shape")
        unit = copied_units(before.number, after.number)
        source = (unit[:, None] * after.size + torch.arange(after.size)).flatten()
        group = source if after.is_summed else torch.arange(len(source))
        gain = torch.full(source.shape, before.gain / after.gain)
        parts.append((old_start + source, new_start + group, gain))
        old_start += before.number * before.size
        new_start += len(source)
    return _Axis(*map(torch.cat, zip(*parts, strict=True)))


def _draw_factors(axes: list[_Axis], generator: torch.Generator) -> Tensor:
    """Returns the gains times random fractions, which add up to 1 in each group of copies."""
    shape = [len(axis.source) for axis in axes]
    draws = torch.empty(shape, dtype=torch.float64).exponential_(generator=generator)
    totals = draws
    for dim, axis in enumerate(axes):
        sums = torch.zeros_like(totals).index_add_(dim, axis.group, totals)
        totals = sums.index_select(dim, axis.group)

    factors = draws / totals
    for dim, axis in enumerate(axes):
        factors = (factors.movedim(dim, -1) * axis.gain).movedim(-1, dim)
    return factors
