"""Image augmentation by random shifts and intensity changes (DrQ, EfficientZero).

Shapes: `B` batch size, `K` unroll steps, `C, H, W` shape of a frame stack.
"""

import torch
from torch import Tensor

from muzero.config.learner import LearnerConfig
from muzero.learner.inputs import Inputs
from muzero.network.base import MuZeroNetwork
from muzero.network.stochastic import StochasticNetwork


class Augmentation:
    """Shifts the images of a batch and scales their intensity, seeded by the learner step.

    Each sample gets one random transform for its root observation, and another for all of its next
    observations. This preserves the motion within a frame stack and between unroll steps.

    Args:
        max_shift: Largest shift in pixels, in each direction. Border pixels are repeated.
        intensity: Standard deviation of the factor that multiplies an image. The noise is clipped
            at two standard deviations.
    """

    def __init__(self, *, max_shift: int, intensity: float) -> None:
        self._max_shift, self._intensity = max_shift, intensity

    def __call__(self, inputs: Inputs, step: int) -> Inputs:
        """Returns `inputs` with the augmented images for learner step `step`."""
        rng = torch.Generator().manual_seed(step)
        observation = self._transform(inputs.observation, 1, rng)
        following = inputs.next_observation
        if following is not None:
            following = self._transform(following, len(inputs.action), rng)
        return inputs._replace(observation=observation, next_observation=following)

    def second_view(self, images: Tensor, step: int) -> Tensor:
        """Returns an independent augmentation of the original images `[B, C, H, W]`."""
        return self._transform(images, 1, torch.Generator().manual_seed(~step))

    def _transform(self, images: Tensor, num_steps: int, rng: torch.Generator) -> Tensor:
        """Augments `[num_steps * B, C, H, W]`, steps first, with one transform per sample."""
        images = images.unflatten(0, (num_steps, -1))
        batch_size = images.shape[1]
        if self._max_shift > 0:
            limit = self._max_shift
            images = shift(images, torch.randint(-limit, limit + 1, (2, batch_size), generator=rng))
        if self._intensity > 0.0:
            noise = torch.randn(batch_size, generator=rng).clamp(-2.0, 2.0)
            factors = (1.0 + self._intensity * noise).to(images.device)
            images = images * factors[:, None, None, None]
        return images.flatten(0, 1)


def make_augmentation(network: MuZeroNetwork, config: LearnerConfig) -> Augmentation | None:
    """Returns the configured augmentation, or None if it is turned off.

    Raises:
        ValueError: If the observations are not images, or the network has chance codes.
    """
    if config.max_shift == 0 and config.intensity_noise == 0.0:
        return None
    shape = network.spec.observation_shape
    if len(shape) != 3 or isinstance(network, StochasticNetwork):
        reason = (
            f"observations of shape {list(shape)} are not images"
            if len(shape) != 3
            else "network.num_chance_codes needs consecutive images without augmentation"
        )
        raise ValueError(
            f"learner.max_shift={config.max_shift}, "
            f"learner.intensity_noise={config.intensity_noise:g}: {reason}; set both to 0"
        )
    return Augmentation(max_shift=config.max_shift, intensity=config.intensity_noise)


def shift(images: Tensor, offsets: Tensor) -> Tensor:
    """Shifts images `[K, B, C, H, W]` by `offsets` `[2, B]`, repeating the border.

    Output pixel (y, x) of sample `b` is the input pixel at (y, x) + `offsets[:, b]`.
    """
    height, width = images.shape[-2:]
    rows, columns = (
        (torch.arange(side) + offset[:, None]).clamp(0, side - 1)
        for side, offset in zip((height, width), offsets, strict=True)
    )
    indices = (rows[:, :, None] * width + columns[:, None]).flatten(1).to(images.device)
    pixels = images.flatten(3)
    return pixels.gather(3, indices[None, :, None].expand_as(pixels)).view_as(images)
