"""A convolution over the differences between stacked frames.

Shapes: `B` batch size, `F` frames, `C` channels per frame, `H, W` image size.
"""

import torch
from torch import Tensor, nn

STILL_GAIN = 0.1
"""Factor of the newest frame, which keeps objects that do not move visible."""


class DifferenceConv(nn.Conv2d):
    """Convolves the `F - 1` differences between consecutive frames, and the newest frame.

    In raw frames a static background has most of the variance, so gradient descent finds a small
    moving object slowly. The differences contain only what moves. The change of basis is invertible
    and linear, so it loses nothing and is applied to the weights instead of the much larger images.

    Args:
        conv: A plain convolution over `[B, F C, H, W]`, whose shape and parameters this takes.
        still_gain: Factor of the newest frame.
    """

    def __init__(self, conv: nn.Conv2d, num_frames: int, still_gain: float = STILL_GAIN) -> None:
        shape = conv.kernel_size, conv.stride, conv.padding
        super().__init__(conv.in_channels, conv.out_channels, *shape, device="meta")  # type: ignore[arg-type]
        self.weight, self.bias, self.num_frames = conv.weight, conv.bias, num_frames
        self.still_gain = still_gain

    def forward(self, x: Tensor) -> Tensor:
        """Convolves frames `[B, F C, H, W]`, stacked from the oldest to the newest."""
        weight = self.weight.unflatten(1, (self.num_frames, -1))
        differences, still = weight[:, :-1], weight[:, -1:]
        # A frame is added in the difference that ends at it, and subtracted in the next one.
        added = torch.cat((torch.zeros_like(still), differences), 1)
        subtracted = torch.cat((differences, -self.still_gain * still), 1)
        return self._conv_forward(x, (added - subtracted).flatten(1, 2), self.bias)
