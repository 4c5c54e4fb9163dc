"""The value prefix (EfficientZero, section 4.2): sums of rewards in place of single ones.

From an imagined state it is hard to tell in which step exactly a reward falls, and easy to tell that it has fallen by now. So an LSTM
reads the states along the way and says the sum of the rewards since its last reset. A search gets the difference of two such sums.

Letters: `B` positions, `K` unrolled steps, `C, H, W` what the residual towers see, `N` units of the LSTM, `S` atoms.
"""

import math
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.network.base import NetworkSpec
from muzero.network.layers import ConvNorm, halve_gradient, zero_init
from muzero.network.resnet import ResNetNetwork
from muzero.network.step_norm import StepNorm1d
from muzero.network.towers import Towers


class PrefixHead(nn.Module):
    """1x1 convolution, LSTM, hidden layer, outputs that start at 0."""

    def __init__(
        self,
        image_shape: tuple[int, int, int],
        num_outputs: int,
        num_units: int,
        *,
        head_channels: int,
        head_hidden_size: int,
        norm: str,
    ):
        super().__init__()
        num_channels, height, width = image_shape
        self.conv = ConvNorm(num_channels, head_channels, 1, norm)
        self.lstm = nn.LSTMCell(head_channels * height * width, num_units)
        self.norm = {"batch": StepNorm1d, "group": nn.LayerNorm}.get(norm, nn.Identity)(num_units)
        self.hidden = nn.Linear(num_units, head_hidden_size)
        self.output = zero_init(nn.Linear(head_hidden_size, num_outputs))

    def forward(self, x: Tensor, state: tuple[Tensor, Tensor]) -> tuple[Tensor, Tensor, Tensor]:
        """`[B, C, H, W]` and the LSTM's state, twice `[B, N]` -> `[B, num_outputs]` and its next state."""
        read = self.conv.activated(x).flatten(1)
        short, long = self.lstm(read, state)
        return self.output(F.relu(self.hidden(F.relu(self.norm(short))))), short, long


class ValuePrefixResNet(ResNetNetwork):
    """A residual network whose reward head says the sum of the rewards since the last reset.

    Its latent has more channels than the towers see. They hold what belongs to the way that led here: the LSTM's state, the sum, and the
    steps since the reset. So it goes with a node through a search, a kept subtree or a checkpoint as any latent does.

    Args:
        num_units: `N`.
        interval: Steps from one reset to the next; the root is the first.
        options: Of `ResNetNetwork`.
    """

    def __init__(
        self, spec: NetworkSpec, *, num_units: int, interval: int, towers: Towers, **options: Any
    ):
        super().__init__(spec, towers=towers, **options)
        self.image_shape = self.latent_shape
        self.reward_head = PrefixHead(  # type: ignore[assignment]  # read in `step` alone
            self.image_shape,
            self.reward_support.size,
            num_units,
            head_channels=towers.head_channels,
            head_hidden_size=towers.head_hidden_size,
            norm=towers.norm,
        )
        self._num_units, self._interval = num_units, interval
        num_channels, height, width = self.image_shape
        num_spare = math.ceil((2 * num_units + 3) / (height * width))
        self.latent_shape = (num_channels + num_spare, height, width)

    def represent(self, observation: Tensor) -> Tensor:
        """`[B, *O]` of any dtype -> latent `[B, *L]`, where a sum begins."""
        image = super().represent(observation)
        return self._joined(image, image.new_zeros(len(image), 2 * self._num_units + 3))

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """See `MuZeroNetwork.step`; the logits are those of the sum since the last reset, this reward included."""
        image, way = self._parted(latent)
        short, long, sums, steps = way.split([self._num_units, self._num_units, 2, 1], 1)
        x = self.transition(image, action)
        logits, short, long = self.reward_head(x, (short.contiguous(), long.contiguous()))
        with torch.no_grad():
            total = self.reward_support.decode(logits)
            # In two parts, whose sum is as good as float32 needs where latents are kept in bfloat16.
            coarse = total.to(way.dtype)
            fine = (total - coarse.to(total.dtype)).to(way.dtype)
            sums, steps = torch.stack([coarse, fine], 1), steps + 1.0
        way = torch.cat([short.to(way.dtype), long.to(way.dtype), sums, steps], 1)
        goes_on = steps < self._interval
        return self._joined(self.scale_latent(x), torch.where(goes_on, way, 0.0)), logits, None

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """See `MuZeroNetwork.predict`."""
        return super().predict(self._parted(latent)[0])

    def project(self, latent: Tensor, with_predictor: bool) -> Tensor:
        """See `MuZeroNetwork.project`."""
        return super().project(self._parted(latent)[0], with_predictor)

    def halved(self, latent: Tensor) -> Tensor:
        """See `MuZeroNetwork.halved`; the LSTM gets the whole gradient, as in the authors' code."""
        num_channels = self.image_shape[0]
        image, rest = latent[:, :num_channels], latent[:, num_channels:]
        return torch.cat([halve_gradient(image), rest], 1)

    def reward(self, latent: Tensor, reward_logits: Tensor) -> Tensor:
        """See `MuZeroNetwork.reward`: this sum less the one before."""
        _, way = self._parted(latent)
        before = way[:, 2 * self._num_units : 2 * self._num_units + 2].float().sum(1)
        return self.reward_support.decode(reward_logits) - before

    def reward_targets(self, reward: Tensor) -> Tensor:
        """See `MuZeroNetwork.reward_targets`: `[K, B]` sums since the last reset."""
        return torch.cat([part.cumsum(0) for part in reward.split(self._interval)])

    def _parted(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """What the towers see, and `[B, 2 N + 3]` what belongs to the way."""
        num_channels = self.image_shape[0]
        way = latent[:, num_channels:].flatten(1)
        return latent[:, :num_channels], way[:, : 2 * self._num_units + 3]

    def _joined(self, image: Tensor, way: Tensor) -> Tensor:
        num_channels, height, width = self.latent_shape
        num_spare = num_channels - self.image_shape[0]
        way = F.pad(way, (0, num_spare * height * width - way.shape[1]))
        return torch.cat([image, way.to(image.dtype).view(-1, num_spare, height, width)], 1)
