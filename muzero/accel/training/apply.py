"""Applies the fused training kernels to a plain network, from outside."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager

from torch import nn

from muzero.accel.grids.modules import GRID_SUBSTITUTES
from muzero.accel.standard_layers import is_unmodified, replaced_layers
from muzero.accel.training.fusing import enable_kernels
from muzero.accel.training.glimpses import KernelGlimpseEncoder, has_plain_glimpses
from muzero.accel.training.modules import (
    KernelConvNorm,
    KernelHead,
    KernelScaling,
    KernelTrunk,
)
from muzero.layouts.grid.network import GridPrediction
from muzero.network.encoders.observation import ObservationEncoder
from muzero.network.layers import ConvNorm, LatentScaling
from muzero.network.mlp import Trunk
from muzero.network.row_actions import RowInput
from muzero.network.step_norm import StepNorm1d, StepNorm2d
from muzero.network.towers import Head

_SUBSTITUTES: dict[type[nn.Module], type[nn.Module]] = {
    LatentScaling: KernelScaling,
    ConvNorm: KernelConvNorm,
    Head: KernelHead,
    Trunk: KernelTrunk,
    ObservationEncoder: KernelGlimpseEncoder,
    **GRID_SUBSTITUTES,
}
_KNOWN_LAYERS = {
    *_SUBSTITUTES,
    *(nn.Conv2d, nn.Embedding, nn.GroupNorm, nn.Identity, nn.Linear, nn.ModuleList),
    *(RowInput, StepNorm1d, StepNorm2d),
}
"""Types of the layers whose parameters a kernel may read instead of calling the layer."""


class TrainingKernels:
    """The fused kernels for the modules of some networks, chosen once by exact type.

    A kernel reads the parameters of a module instead of calling it. A module therefore stays on
    PyTorch if it is a subclass, or if a layer inside it has been replaced or has hooks. Built-in
    layers inside a custom network do get their kernels. Their results are not checked here; the
    learner and the search do that before they use them.

    The networks are changed only within `applied`, so their copies, pickles and state dicts are
    those of plain networks.

    Args:
        kinds: Limits the kernels to these classes of modules.

    Example:
        >>> kernels = TrainingKernels(network)
        >>> with kernels.applied():
        ...     unrolled = network.unroll(observation, action)
    """

    def __init__(self, *networks: nn.Module, kinds: Collection[type] | None = None) -> None:
        self._modules = [
            (module, type(module), _SUBSTITUTES[type(module)])
            for network in networks
            for module in network.modules()
            if type(module) in _SUBSTITUTES
            and _can_substitute(module)
            and (kinds is None or type(module) in kinds)
        ]
        self.kinds = list(dict.fromkeys(plain for _, plain, _ in self._modules))
        """The classes of the modules that get a kernel."""

    @contextmanager
    def applied(self) -> Iterator[None]:
        """Use the kernels for the forward passes in this context, and for their backward passes."""
        # This bypasses nn.Module.__setattr__, which is much slower.
        for module, _, substitute in self._modules:
            object.__setattr__(module, "__class__", substitute)
        try:
            with enable_kernels():
                yield
        finally:
            for module, plain, _ in self._modules:
                object.__setattr__(module, "__class__", plain)


def _can_substitute(module: nn.Module) -> bool:
    if isinstance(module, ObservationEncoder):
        return has_plain_glimpses(module)
    # The kernel of a `GridPrediction` replaces no layer.
    return type(module) is GridPrediction or all(map(_is_standard, replaced_layers(module)))


def _is_standard(layer: nn.Module) -> bool:
    """Return whether calling `layer` computes what the kernels assume."""
    return type(layer) in _KNOWN_LAYERS and is_unmodified(layer)
