"""The rule by which the encoder follows from the observation."""

from muzero.config.networks import MLPConfig
from muzero.network.base import NetworkSpec
from muzero.network.structured import StructuredSpec

LARGEST_GRID = 16
"""Images with no longer side are grids of objects, in which striding would lose single cells."""
LARGEST_BOARD = 32
"""The same limit for two-player games and for planes of booleans, such as Go's 19x19 board."""


def is_grid(shape: tuple[int, ...]) -> bool:
    """Whether an image `(channels, height, width)` is a grid of objects instead of pixels."""
    return max(shape[1:]) <= LARGEST_GRID


def suited_encoder(
    shape: tuple[int, ...],
    num_frames: int,
    *,
    is_board: bool = False,
    has_budget: bool = False,
) -> str:
    """Returns the encoder for observations of this shape.

    Args:
        num_frames: Number of stacked frames.
        is_board: Whether the game has two players, or its observations are booleans.
        has_budget: Whether to use `grid` and `motion`, which need fewer samples but assume more
            about the task. Action values always do, and the latent model with a budget of steps.
    """
    if len(shape) != 3:
        return "flat"
    if has_budget:
        return "grid" if is_grid(shape) else "motion" if num_frames > 1 else "conv"
    return "conv" if min(shape[1:]) > (LARGEST_BOARD if is_board else LARGEST_GRID) else "flat"


def choose_encoder(config: MLPConfig, spec: NetworkSpec) -> str:
    """Returns the encoder that `config` names, or the one that suits `spec` for `auto`."""
    if config.encoder != "auto":
        return config.encoder
    if config.reads_layout:  # it reads the numbers of any array as they are
        return "flat"
    if has_image_parts(config, spec):
        return "conv"
    is_board = spec.num_players > 1 or spec.is_binary
    return suited_encoder(spec.observation_shape, spec.num_stacked_frames, is_board=is_board)


def is_packed(spec: NetworkSpec) -> bool:
    """Whether observations hold an image and other parts, which must be unpacked to be read."""
    return isinstance(spec, StructuredSpec) and spec.layout.is_packed


def reads_parts(config: MLPConfig, spec: NetworkSpec) -> bool:
    """Whether the encoder reads the named parts of observations instead of whole ones."""
    return config.memory != "none" or is_packed(spec)


def has_image_parts(config: MLPConfig, spec: NetworkSpec) -> bool:
    """Whether the encoder reads parts, and one of them is an image."""
    parts = spec.layout.parts if isinstance(spec, StructuredSpec) else ()
    return reads_parts(config, spec) and any(len(part.shape) == 3 for part in parts)
