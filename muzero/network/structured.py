"""The spec of a network whose observations have named parts.

Shapes: `B` batch size, `S` stacked frames, `R` elements in one flat frame.
"""

from dataclasses import dataclass

import torch
from torch import Tensor

from muzero.envs.layout import FrameLayout
from muzero.network.base import NetworkSpec


@dataclass(frozen=True, slots=True, kw_only=True)
class StructuredSpec(NetworkSpec):
    """A `NetworkSpec` for observations with named parts, which `unpack` extracts."""

    layout: FrameLayout

    @property
    def part_shapes(self) -> dict[str, tuple[int, ...]]:
        """The shape of each part that `unpack` returns, without the batch axis."""
        return {
            part.name: (self.num_stacked_frames * part.shape[0], *part.shape[1:])
            for part in self.layout.parts
        }

    def unpack(self, observation: Tensor, dtype: torch.dtype | None = None) -> dict[str, Tensor]:
        """Splits observations into parts `[B, *part_shapes[name]]`.

        The stacked frames of a part are concatenated along its first axis, oldest first.

        Args:
            observation: `[B, S R]` as stored. In place of packed bytes, which ONNX cannot
                reinterpret, an export passes the values of all parts as float32 `[B, S, values]`.
            dtype: Convert to this floating-point type and scale, so that pixels are in [0, 1].
                None returns the parts as they are stored.

        Raises:
            ValueError: Packed observations were converted from uint8 to another dtype.
        """
        layout = self.layout
        if layout.is_packed and observation.dim() == 3 and observation.is_floating_point():
            layout = FrameLayout(layout.parts)
        if layout.is_packed and observation.dtype != torch.uint8:
            raise ValueError(
                f"observations with an image part are packed bytes, but these are "
                f"{observation.dtype}; unpack them before converting or scaling them"
            )
        batch_size = observation.shape[0]  # `len` would fix the batch size of an export
        frames = observation.reshape(batch_size, self.num_stacked_frames, layout.size)
        parts, shapes = {}, self.part_shapes
        for part, position in layout.slices():
            values = frames[:, :, position]
            if layout.is_packed and part.dtype == "float32":
                values = values.contiguous().view(torch.float32)
            if dtype is not None:
                values = values.to(dtype) if part.scale == 1.0 else values.to(dtype) * part.scale
            elif layout is not self.layout:
                values = values.to(getattr(torch, part.dtype))
            parts[part.name] = values.reshape(batch_size, *shapes[part.name])
        return parts
