"""Subclasses of the modules of a grid's network that compute the same functions with kernels.

Each calls its plain class for inputs that the kernels do not support. Planes must be binary.

Shapes: `B` batch size, `H, W` grid size, `P` planes, `C` channels, `D = K LANES` padded channels.
"""

from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.accel.grids import cells as cell_kernels
from muzero.accel.grids import tower
from muzero.accel.training.fusing import empty, fuses_serially, padded
from muzero.accel.training.kernels import Array
from muzero.accel.training.vectors import LANES, PANEL
from muzero.layouts.grid.layers import GridTower
from muzero.layouts.grid.network import NEIGHBORS, GridPrediction
from muzero.layouts.grid.transition import GridTransition


def _array(x: Tensor) -> Array:
    return x.contiguous().numpy(force=True)


def _whole_blocks(cells: Tensor) -> Tensor:
    """Like `padded`, but without a copy if `cells` are a slice of a kernel's padded output."""
    shape = *cells.shape[:3], -(-cells.shape[3] // LANES) * LANES
    if cells.storage_offset() == 0 and cells.stride()[2:] == (shape[3], 1):
        return cells.as_strided(shape, cells.stride())
    return padded(cells)


def _maps(planes: Tensor, depth: int, *counts: int) -> Tensor:
    return planes.new_empty(*counts, depth // LANES, *(n + 2 for n in planes.shape[1:3]), LANES)


class _Tower(torch.autograd.Function):
    @staticmethod
    def forward(
        ctx: Any, planes: Tensor, bias: Tensor, num_channels: int, keeps: bool, *weights: Tensor
    ) -> Tensor:
        packed, depth = tower.Weights(*map(_array, weights)), bias.shape[3]
        maps = _maps(planes, depth, len(planes) if keeps else 1, len(packed.kernels) + 1)
        out, bits = planes.new_empty(*planes.shape[:3], depth), _array(planes)
        tower.forward(bits, _array(bias), packed, num_channels, maps.numpy(), out.numpy())
        ctx.save_for_backward(*weights)
        ctx.saved = bits, maps, num_channels, bias.shape
        return out

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor | None, ...]:
        (bits, maps, num_channels, bias_shape), kernels = ctx.saved, ctx.saved_tensors[2]
        transposed = kernels.unflatten(2, (-1, LANES)).flip(4, 5).permute(0, 2, 1, 6, 4, 5, 3)
        to_weights = [each.new_zeros(each.shape) for each in ctx.saved_tensors]
        to_cells = gradient.clone(memory_format=torch.contiguous_format)
        tower.backward(
            bits,
            _array(transposed.flatten(2, 3)),
            num_channels,
            maps.numpy(),
            to_cells.numpy(),
            tower.Weights(*map(_array, to_weights)),
            _maps(gradient, gradient.shape[3], 2).zero_().numpy(),
        )
        to_bias = to_cells.sum_to_size(bias_shape) if ctx.needs_input_grad[1] else None
        return None, to_bias, None, None, *to_weights


class KernelGridTower(GridTower):
    """`GridTower` with a sparse first layer, and all layers in one call."""

    packed: list[Tensor] | None = None
    """The result of `pack`. Whoever sets it must do so again after the weights change."""

    def pack(self) -> list[Tensor]:
        """Returns the parameters as `tower.Weights`; none if there is no layer for the kernels."""
        if not self.layers:
            return []
        kernels = torch.stack([layer.get_parameter("weight") for layer in self.layers])
        missing = -kernels.shape[1] % LANES
        kernels = F.pad(kernels, (0, 0, 0, 0, 0, missing, 0, missing)).unflatten(1, (-1, LANES))
        weights = (
            self.stem.weight.permute(1, 2, 3, 0),
            self.position(self.coordinates) + self.stem.bias,
            kernels.permute(0, 1, 3, 4, 5, 2),
            torch.stack([layer.get_parameter("bias") for layer in self.layers]),
        )
        return [padded(each).contiguous() for each in weights]

    def forward(self, planes: Tensor, features: Tensor, bias: Tensor | None = None) -> Tensor:
        """Returns `[B, H, W, C]`."""
        if not (fuses_serially(planes) and self.layers):
            return super().forward(planes, features, bias)
        width = self.stem.out_channels
        bias = planes.new_zeros(1, 1, 1, width) if bias is None else bias
        if self.features is not None:
            bias = bias + self.features(features)[:, None, None]
        weights, keeps = self.packed or self.pack(), torch.is_grad_enabled()
        cells: Tensor = _Tower.apply(planes, padded(bias), width, keeps, *weights)
        return cells if cells.shape[3] == width else cells[..., :width]


class _Pool(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, cells: Tensor, planes: Tensor) -> Tensor:
        out = cells.new_zeros(len(cells), 2 + len(NEIGHBORS) * planes.shape[3], cells.shape[3])
        ctx.saved = inputs = _array(cells), _array(planes)
        cell_kernels.pool(*inputs, NEIGHBORS, out.numpy())
        ctx.save_for_backward(out)
        return out

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor, None]:
        (cells, planes), (pooled,) = ctx.saved, ctx.saved_tensors
        out = gradient.new_empty(cells.shape)
        outputs = _array(pooled), _array(gradient)
        cell_kernels.pool_backward(cells, planes, NEIGHBORS, *outputs, out.numpy())
        return out, None


class KernelGridPrediction(GridPrediction):
    """`GridPrediction` that visits only the cells next to objects."""

    def pool(self, cells: Tensor, planes: Tensor) -> Tensor:
        """Returns `[B, 2 + 5 P, C]`."""
        if not fuses_serially(cells):
            return super().pool(cells, planes)
        pooled: Tensor = _Pool.apply(padded(cells), planes)
        return pooled[..., : cells.shape[3]]


class KernelGridTransition(GridTransition):
    """`GridTransition` with compiled sampling, and compiled heads once they are `packed`."""

    packed: list[Tensor] | None = None
    """As for `KernelGridTower`. These kernels compute no gradients."""

    def pack(self) -> list[Tensor]:
        """Returns the parameters as `cells.Heads`."""
        weights = (
            *(self.local.weight.T, self.broadcast.weight.T, self.broadcast.bias[None]),
            *(self.cell_output.weight.T, self.cell_output.bias[None], self.compare.weight.T),
        )
        return [padded(each, PANEL).contiguous() for each in weights]

    def read_cells(self, cells: Tensor, planes: Tensor) -> tuple[Tensor, Tensor]:
        """Returns `[B, C]` and `[B, H, W, P]`."""
        if not (self.packed and fuses_serially(cells)):
            return super().read_cells(cells, planes)
        heads, width = cell_kernels.Heads(*map(_array, self.packed)), cells.shape[3]
        cells, bits = _whole_blocks(cells).flatten(1, 2), _array(planes.flatten(1, 2))
        whole, flips = cells.new_empty(len(cells), cells.shape[2]), cells.new_empty(bits.shape)
        scratch = empty(3, cells.shape[1], max(each.shape[1] for each in heads))
        cell_kernels.read_cells(_array(cells), bits, heads, scratch, whole.numpy(), flips.numpy())
        return whole[:, :width], flips.view(planes.shape)

    def summarize(self, planes: Tensor, expected: Tensor) -> Tensor:
        """Returns `[B, C]`."""
        if not (self.packed and fuses_serially(planes)):
            return super().summarize(planes, expected)
        weight, bias = _array(self.packed[-1]), self.compare.bias
        before, after = (_array(each.flatten(1, 2)) for each in (planes, expected))
        out, scratch = (
            planes.new_empty(len(planes), weight.shape[1]),
            empty(before.shape[1], weight.shape[1]),
        )
        cell_kernels.summarize(before, after, weight, scratch, out.numpy())
        return out[:, : len(bias)] + bias

    def sample(self, expected: Tensor, offset: Tensor) -> Tensor:
        """Returns bits `[B, N, P]`."""
        if not fuses_serially(expected):
            return super().sample(expected, offset)
        out = expected.new_empty(expected.shape)
        cell_kernels.sample(_array(expected), _array(offset), out.numpy())
        return out


GRID_SUBSTITUTES: dict[type[nn.Module], type[nn.Module]] = {
    GridTower: KernelGridTower,
    GridPrediction: KernelGridPrediction,
    GridTransition: KernelGridTransition,
}
