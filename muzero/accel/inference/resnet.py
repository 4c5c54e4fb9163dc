"""Compiled CPU evaluator for residual networks, with one kernel call per step.

Channels-last images go through all layers in small chunks that stay in the CPU cache. BatchNorm is
folded into the convolutions, and the policy and value heads are computed together.
"""

import math
from collections.abc import Mapping

import torch
from torch import Tensor, nn

from muzero.accel.inference.panels import BFLOAT16_BITS, FLOAT32
from muzero.accel.inference.resnet_layers import ResNetLayers
from muzero.accel.interface import Answer, Rows, RowsOfActions, read_answer
from muzero.network.folding import copy_weights, fold_state, folded, unfolded
from muzero.network.resnet import MAX_TABLE_SIZE, ResNetNetwork


def is_fusable(network: ResNetNetwork) -> bool:
    """Return whether a network has no GroupNorm, and actions that fit in a table."""
    return (
        not isinstance(network.dynamics_input.norm, nn.GroupNorm)
        and network.spec.num_actions * math.prod(network.latent_shape) <= MAX_TABLE_SIZE
    )


class FusedResNet:
    """Compiled evaluator for a `ResNetNetwork`.

    A sample's outputs are bit-identical whatever else is in the batch, except at the roots of a
    network that downsamples images, whose representation runs in PyTorch. With bfloat16, the
    multiplications and the stored latents use bfloat16, while sums and outputs stay in float32.

    Args:
        batch_size: Maximum batch size.
        bfloat16: Whether to use bfloat16, which requires AVX512_BF16.
        num_threads: Number of threads that split each batch.
    """

    num_spare_rows = 0

    def __init__(
        self,
        network: ResNetNetwork,
        *,
        batch_size: int,
        bfloat16: bool,
        num_threads: int = 1,
    ) -> None:
        channels, height, width = network.latent_shape
        self.memory_shape: tuple[int, ...] = (height, width, channels)
        self.memory_dtype = torch.bfloat16 if bfloat16 else torch.float32
        self._unfolded = unfolded(network)
        self._layers = ResNetLayers(network, BFLOAT16_BITS if bfloat16 else FLOAT32, batch_size)
        self._root, self._step = self._layers.calls(network, num_threads)
        self.network = folded(self._unfolded)
        self._layers.write(self.network)
        if not self._layers.reads_planes:
            self.network.to(  # type: ignore[call-overload]
                dtype=self.memory_dtype, memory_format=torch.channels_last
            )

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Loads the state dict of a training network."""
        network = fold_state(self._unfolded, state)
        self._layers.write(network)
        copy_weights(self.network, network)

    @torch.inference_mode()
    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Run representation and prediction, and store the latents if `rows` is given."""
        if self._layers.reads_planes:
            inputs = self._unfolded.scaled(observation, torch.float32).contiguous()
        else:
            inputs = self.network.represent(observation).permute(0, 2, 3, 1).contiguous()
            if rows is not None:
                slab.index_copy_(0, rows.on_device()[1], inputs)
                rows = None
        answer = self._root.from_inputs(inputs, slab, rows)
        return read_answer(answer, self.network.spec.actions)

    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Run dynamics and prediction from `rows.source` to `rows.target`."""
        if not isinstance(rows, RowsOfActions):
            return self._step.from_latents(slab, rows)
        with torch.inference_mode():
            self._layers.write_choices(self.network.added_by(rows.numbers))
            answer = self._step.from_latents(slab, rows)
            return read_answer(answer, self.network.spec.actions)
