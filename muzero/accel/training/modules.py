"""Subclasses of the built-in modules that compute the same functions with the fused kernels.

They add no state. `TrainingKernels` substitutes them for the plain classes during a learner step.
Each falls back to PyTorch for inputs that its kernel does not support.

Shapes: `B` batch size, `C` channels, `H, W` image size.
"""

from torch import Tensor, nn
from torch.nn import functional as F

from muzero.accel.training.convolution import convolve
from muzero.accel.training.fusing import fuses_layer
from muzero.accel.training.norm import FusedNorm
from muzero.accel.training.scaling import FusedScaling
from muzero.network.layers import ConvNorm, LatentScaling
from muzero.network.mlp import Trunk
from muzero.network.step_norm import StepNorm1d, StepNorm2d, norm_relu
from muzero.network.towers import Head


def fused_norm_relu(norm: nn.Module, x: Tensor, skip: Tensor | None = None) -> Tensor:
    """Compute `norm_relu` in one pass, if `norm` shares its statistics across the unroll."""
    is_shared = isinstance(norm, StepNorm1d | StepNorm2d) and norm.training and norm.num_counted
    if not (is_shared and fuses_layer(x)):
        return norm_relu(norm, x, skip)
    assert isinstance(norm, StepNorm1d | StepNorm2d)
    known = norm.shared or (None, None)
    y, *computed = FusedNorm.apply(
        x, skip, norm.weight, norm.bias, norm.eps, norm.num_counted, *known
    )
    if computed:
        norm.share(x[: norm.num_counted], *computed)
    return y


class KernelScaling(LatentScaling):
    """`LatentScaling` with one pass forward and one backward."""

    def forward(self, latent: Tensor) -> Tensor:
        """Scale each latent state of a batch to [0, 1]."""
        return FusedScaling.apply(latent) if fuses_layer(latent) else super().forward(latent)


class KernelConvNorm(ConvNorm):
    """`ConvNorm` with Toom-Cook convolution and fused BatchNorm, addition and ReLU."""

    def activated(self, x: Tensor, skip: Tensor | None = None) -> Tensor:
        """Compute `relu(self(x) + skip)`."""
        return fused_norm_relu(self.norm, convolve(self.conv, x), skip)


class KernelHead(Head):
    """`Head` that flattens channels-last features without copying them."""

    def forward(self, x: Tensor) -> Tensor:
        """Map `[B, C, H, W]` to `[B, num_outputs]`."""
        x, weight = self.conv.activated(x), self.hidden.weight
        if fuses_layer(x):  # reordering the weights is cheaper than reordering the batch
            x, weight = x.movedim(1, -1), weight.unflatten(1, x.shape[1:]).movedim(1, -1)
        return self.output(F.linear(x.flatten(1), weight.flatten(1), self.hidden.bias).relu_())


class KernelTrunk(Trunk):
    """`Trunk` with fused BatchNorm and ReLU."""

    def activate(self, norm: nn.Module, x: Tensor) -> Tensor:
        """Compute `relu(norm(x))`."""
        return fused_norm_relu(norm, x)
