"""An encoder of pixels that computes the parts without parameters in one kernel.

Shapes as in `glimpse_stem.py`.
"""

from weakref import WeakKeyDictionary

import numpy as np
import torch
from torch import Tensor, nn

from muzero.accel.standard_layers import is_unmodified
from muzero.accel.training.fusing import fuses_serially, padded
from muzero.accel.training.glimpse_kernels import Filter, Filters, look
from muzero.accel.training.vectors import PANEL
from muzero.network.encoders.glimpse_stem import (
    BACKGROUND_STRIDE,
    NUM_CELLS,
    Foreground,
    Glimpses,
    GlimpseStem,
)
from muzero.network.encoders.observation import ObservationEncoder

_filters: WeakKeyDictionary[Glimpses, Filters] = WeakKeyDictionary()


def has_plain_glimpses(encoder: ObservationEncoder) -> bool:
    """Returns whether the layers that the kernel replaces are the built-in ones, without hooks."""
    stem = encoder.layers
    if type(stem) is not GlimpseStem:
        return False
    layers: list[nn.Module] = [stem, stem.foreground, stem.glimpses]
    is_builtin = (type(stem.foreground), type(stem.glimpses)) == (Foreground, Glimpses)
    return is_builtin and all(map(is_unmodified, layers))


class KernelGlimpseEncoder(ObservationEncoder):
    """`ObservationEncoder` with a `GlimpseStem`. It calls PyTorch unless the images are bytes."""

    layers: GlimpseStem

    def forward(self, observation: Tensor) -> Tensor:
        """Maps observations `[B, P, H, W]` to features `[B, num_features]`."""
        if observation.dtype != torch.uint8 or not fuses_serially(self.like):
            return super().forward(observation)
        stem, unit = self.layers, self.spec.observation_scale
        if stem.foreground.training:
            stem.foreground.update(observation[::BACKGROUND_STRIDE] * unit)
        scale, offset = stem.foreground.affine()
        (size, planes, height, width), glimpses = observation.shape, stem.glimpses
        foreground = torch.empty(size, height, width, planes)
        centers = torch.empty(size, glimpses.count, 2, dtype=torch.int64)
        crops = torch.empty(size, glimpses.count, planes, NUM_CELLS, NUM_CELLS)
        scratch = torch.zeros(planes + 3, max(height, NUM_CELLS), max(width, NUM_CELLS))
        look(
            observation.contiguous().numpy(),
            unit * float(scale),
            offset[0].contiguous().numpy(),
            glimpses.num_frames,
            _filters_of(glimpses),
            *(each.numpy() for each in (padded(scratch, PANEL), foreground, centers, crops)),
        )
        features = glimpses.features(crops.flatten(0, 1), *centers.unbind(2))
        return stem.join(foreground.permute(0, 3, 1, 2), features)


def _filters_of(glimpses: Glimpses) -> Filters:
    if glimpses not in _filters:
        rows, columns = glimpses.rows, glimpses.columns
        _filters[glimpses] = Filters(
            _filter(rows.blur, rows.blur),
            _filter(padded(columns.blur.T, PANEL), columns.blur),
            _filter(rows.cells, rows.cells.sum(1)),
            _filter(padded(columns.cells.mT, PANEL), columns.cells.sum(1)),
        )
    return _filters[glimpses]


def _filter(weights: Tensor, coverage: Tensor) -> Filter:
    """Takes the total weight `[centers, pixels]` that each center gives each pixel."""
    is_covered = (coverage > 0.0).numpy()
    spans = is_covered.argmax(1), is_covered.shape[1] - is_covered[:, ::-1].argmax(1)
    return Filter(weights.contiguous().numpy(), np.stack(spans, 1))
