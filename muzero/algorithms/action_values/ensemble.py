"""An ensemble of MLPs that are evaluated together.

Shapes: `B` batch size, `E` ensemble size.
"""

from collections.abc import Sequence
from itertools import pairwise

import torch
from torch import Tensor, nn
from torch.nn import functional as F


class EnsembleMLP(nn.Module):
    """`E` independently initialized MLPs, with LayerNorm and ReLU after each hidden layer.

    LayerNorm bounds the features, and thereby the values that a critic extrapolates. It has no
    affine parameters, since the next layer can learn the same scale.

    Args:
        sizes: Numbers of inputs, of the units of each hidden layer, and of outputs.
    """

    def __init__(self, count: int, sizes: Sequence[int]) -> None:
        super().__init__()
        for index, (inputs, outputs) in enumerate(pairwise(sizes)):
            for name, rows in (("weight", inputs), ("bias", 1)):
                initial = (2.0 * torch.rand(count, rows, outputs) - 1.0) / inputs**0.5
                self.register_parameter(f"{name}_{index}", nn.Parameter(initial))

    def layers(self) -> list[Tensor]:
        """Returns the weight `[E, inputs, outputs]` and bias `[E, 1, outputs]` of each layer."""
        return list(self._parameters.values())  # type: ignore[arg-type]

    def forward(self, x: Tensor, *, frozen: bool = False) -> Tensor:
        """Maps `[B, inputs]` to `[E, B, outputs]`. If `frozen`, only `x` gets a gradient."""
        layers = [each.detach() for each in self.layers()] if frozen else self.layers()
        x = x.expand(layers[0].shape[0], -1, -1)
        for weight, bias in zip(layers[:-2:2], layers[1:-2:2], strict=True):
            x = F.layer_norm(torch.baddbmm(bias, x, weight), bias.shape[2:]).relu_()
        return torch.baddbmm(layers[-1], x, layers[-2])

    def zero_output(self) -> None:
        """Makes all outputs 0."""
        for parameter in self.layers()[-2:]:
            nn.init.zeros_(parameter)
