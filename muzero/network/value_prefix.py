"""The value prefix (EfficientZero, section 4.2): predicting sums of rewards, not single ones.

From an imagined state it is hard to predict the exact step of a reward, but easy to predict that it
has occurred by now. An LSTM therefore reads the states along a path and predicts the sum of the
rewards since its last reset. The search uses the difference between consecutive sums.

Shapes: `B` batch size, `K` unroll steps, `C, H, W` image part of a latent, `N` LSTM units, `*L`
whole latent shape, `*O` observation shape.
"""

import math
from collections.abc import Iterator
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.config.networks import ResNetConfig
from muzero.network.base import NetworkSpec
from muzero.network.layers import ConvNorm, halve_gradient, zero_init
from muzero.network.resnet import ResNetNetwork, resnet_options
from muzero.network.step_norm import StepNorm1d
from muzero.network.support import Support
from muzero.network.towers import Towers


class PrefixHead(nn.Module):
    """A 1x1 convolution, an LSTM, a hidden layer and a zero-initialized output layer."""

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
        """Returns logits `[B, num_outputs]` and the LSTM's next hidden and cell states `[B, N]`."""
        features = self.conv.activated(x).flatten(1)
        hidden, cell = self.lstm(features, state)
        return self.output(F.relu(self.hidden(F.relu(self.norm(hidden))))), hidden, cell


class ValuePrefixResNet(ResNetNetwork):
    """Residual network whose reward head predicts the sum of the rewards since the last reset.

    The latent has extra channels, which the towers do not see. They hold the state of the path that
    led to it: the LSTM's state, the sum, and the number of steps since the reset. That state thus
    follows a node through searches, reused subtrees and checkpoints like any other latent.

    Args:
        num_units: Number of LSTM units `N`.
        interval: Number of steps between resets. The first reset is at the root.
        options: Arguments of `ResNetNetwork`.
    """

    def __init__(
        self, spec: NetworkSpec, *, num_units: int, interval: int, towers: Towers, **options: Any
    ):
        super().__init__(spec, towers=towers, **options)
        self.image_shape = self.latent_shape
        self.reward_head = PrefixHead(  # type: ignore[assignment]  # used only in `step`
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
        """Maps observations `[B, *O]` to latent states `[B, *L]` with a reset path state."""
        image = super().represent(observation)
        return self._join(image, image.new_zeros(len(image), 2 * self._num_units + 3))

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Applies the dynamics. The logits are for the sum up to and including this reward."""
        image, path = self._split(latent)
        hidden, cell, sums, steps = path.split([self._num_units, self._num_units, 2, 1], 1)
        x = self.transition(image, action)
        logits, hidden, cell = self.reward_head(x, (hidden.contiguous(), cell.contiguous()))
        with torch.no_grad():
            total = self.reward_support.decode(logits)
            # Store the sum as two terms, to keep its precision when latents are in bfloat16.
            coarse = total.to(path.dtype)
            fine = (total - coarse.to(total.dtype)).to(path.dtype)
            sums, steps = torch.stack([coarse, fine], 1), steps + 1.0
        path = torch.cat([hidden.to(path.dtype), cell.to(path.dtype), sums, steps], 1)
        continues = steps < self._interval
        return self._join(self.scale_latent(x), torch.where(continues, path, 0.0)), logits, None

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy and value logits, computed from the image part of the latent."""
        return super().predict(self._split(latent)[0])

    @property
    def projected_shape(self) -> tuple[int, ...]:
        """Shape of the image part of the latent."""
        return self.image_shape

    def project(self, latent: Tensor, with_predictor: bool) -> Tensor:
        """Projects the image part of the latent."""
        return super().project(self._split(latent)[0], with_predictor)

    def halved(self, latent: Tensor) -> Tensor:
        """Halves the gradient of the image part only, as the authors' code does."""
        num_channels = self.image_shape[0]
        image, rest = latent[:, :num_channels], latent[:, num_channels:]
        return torch.cat([halve_gradient(image), rest], 1)

    def reward(self, latent: Tensor, reward_logits: Tensor) -> Tensor:
        """Returns the rewards `[B]`: the predicted sum minus the previous one."""
        _, path = self._split(latent)
        before = path[:, 2 * self._num_units : 2 * self._num_units + 2].float().sum(1)
        return self.reward_support.decode(reward_logits) - before

    def reward_targets(self, reward: Tensor) -> Tensor:
        """Returns the `[K, B]` sums of the rewards since the last reset."""
        return torch.cat([part.cumsum(0) for part in reward.split(self._interval)])

    def _split(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Splits a latent into its image part and its path state `[B, 2 N + 3]`."""
        num_channels = self.image_shape[0]
        path = latent[:, num_channels:].flatten(1)
        return latent[:, :num_channels], path[:, : 2 * self._num_units + 3]

    def _join(self, image: Tensor, path: Tensor) -> Tensor:
        num_channels, height, width = self.latent_shape
        num_spare = num_channels - self.image_shape[0]
        path = F.pad(path, (0, num_spare * height * width - path.shape[1]))
        return torch.cat([image, path.to(image.dtype).view(-1, num_spare, height, width)], 1)


def build(config: ResNetConfig, spec: NetworkSpec, **supports: Support) -> ValuePrefixResNet:
    """Builds the network from its settings."""
    options: dict[str, Any] = resnet_options(config, spec) | supports
    return ValuePrefixResNet(
        spec, num_units=config.value_prefix_size, interval=config.value_prefix_steps, **options
    )


def problems(config: ResNetConfig, spec: NetworkSpec) -> Iterator[str]:
    """Yields a message if the environment does not suit a value prefix."""
    if spec.num_players > 1:
        yield (
            f"network.value_prefix_size is {config.value_prefix_size}; it adds up the rewards of "
            "one player, and this game has several: use 0"
        )
