"""PopArt (van Hasselt et al., 2016): changes the scale of values without changing any of them."""

from collections.abc import Sequence
from typing import NamedTuple

import torch
from torch import Tensor


class ValueOutputs(NamedTuple):
    """Views of the parameters of the last layers."""

    scaled: Sequence[Tensor]
    """The weights and biases of all outputs that are in units of value."""
    shifted: Sequence[Tensor] = ()
    """The biases of those that are values, as opposed to advantages."""

    @torch.no_grad()
    def rescale(self, factor: Tensor, offset: Tensor | float = 0.0) -> None:
        """Turns every value `v` into `factor * v + offset`."""
        for parameter in self.scaled:
            parameter.mul_(factor)
        for bias in self.shifted:
            bias.add_(offset)
