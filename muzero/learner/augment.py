"""Image augmentation by random shifts and intensity changes (DrQ, EfficientZero).

Shapes: `B` batch size, `K` unroll steps, `C, H, W` shape of a frame stack.
"""

from collections.abc import Mapping

import torch
from torch import Tensor

from muzero.config.learner import LearnerConfig
from muzero.learner.inputs import Inputs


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

    def draw(self, inputs: Inputs, step: int) -> dict[str, Tensor]:
        """Samples the random numbers of learner step `step` for `apply`, on the host."""
        rng, batch_size = torch.Generator().manual_seed(step), len(inputs.observation)
        draws = self._draw("root", batch_size, rng)
        if inputs.next_observation is not None:
            draws |= self._draw("next", batch_size, rng)
        return draws

    def apply(self, inputs: Inputs, draws: Mapping[str, Tensor]) -> Inputs:
        """Returns `inputs` with augmented images, given the result of `draw` on their device."""
        observation = self._transform(inputs.observation, 1, draws, "root")
        following = inputs.next_observation
        if following is not None:
            following = self._transform(following, len(inputs.action), draws, "next")
        return inputs._replace(observation=observation, next_observation=following)

    def second_view(self, images: Tensor, step: int) -> Tensor:
        """Returns an independent augmentation of the original images `[B, C, H, W]`."""
        draws = self._draw("root", len(images), torch.Generator().manual_seed(~step))
        draws = {name: draw.to(images.device) for name, draw in draws.items()}
        return self._transform(images, 1, draws, "root")

    def _draw(self, name: str, batch_size: int, rng: torch.Generator) -> dict[str, Tensor]:
        draws, limit = {}, self._max_shift
        if limit > 0:
            draws[f"{name}_shift"] = torch.randint(
                -limit, limit + 1, (2, batch_size), generator=rng
            )
        if self._intensity > 0.0:
            noise = torch.randn(batch_size, generator=rng).clamp(-2.0, 2.0)
            draws[f"{name}_intensity"] = 1.0 + self._intensity * noise
        return draws

    def _transform(
        self, images: Tensor, num_steps: int, draws: Mapping[str, Tensor], name: str
    ) -> Tensor:
        """Augments `[num_steps * B, C, H, W]`, steps first, with one transform per sample."""
        images = images.unflatten(0, (num_steps, -1))
        if self._max_shift > 0:
            images = shift(images, draws[f"{name}_shift"])
        if self._intensity > 0.0:
            images = images * draws[f"{name}_intensity"][:, None, None, None]
        return images.flatten(0, 1)


def make_augmentation(
    shape: tuple[int, ...], config: LearnerConfig, *, is_allowed: bool
) -> Augmentation | None:
    """Returns the configured augmentation, or None if it is turned off.

    Args:
        shape: Of an observation.
        is_allowed: False if the objective requires the original images.

    Raises:
        ValueError: If the observations are not images, or augmentation is not allowed.
    """
    if config.max_shift == 0 and config.intensity_noise == 0.0:
        return None
    if len(shape) != 3 or not is_allowed:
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
        (torch.arange(side, device=images.device) + offset[:, None]).clamp(0, side - 1)
        for side, offset in zip((height, width), offsets, strict=True)
    )
    indices = (rows[:, :, None] * width + columns[:, None]).flatten(1)
    pixels = images.flatten(3)
    return pixels.gather(3, indices[None, :, None].expand_as(pixels)).view_as(images)
