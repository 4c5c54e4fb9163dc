"""Settings of the networks."""

from dataclasses import dataclass, field
from typing import Any

from omegaconf import MISSING

from muzero.config.limits import (
    AT_LEAST_0,
    AT_LEAST_1,
    POSITIVE,
    Range,
    limited,
    limited_list,
    one_of,
)
from muzero.host import user_code


@dataclass(kw_only=True, slots=True)
class NetworkConfig:
    """Settings that every network has."""

    kind: str = MISSING
    """`mlp`, `resnet` or `custom`."""
    value_support_max: float | None = limited(None, POSITIVE)
    """The value support spans [-max, max], in transformed units if `support_transform` is on; null fits the environment's return bounds (300 where they are unknown)."""
    value_support_size: int | None = limited(None, Range(3))
    """Atoms of the value support, odd and at least 3; null takes one per unit."""
    reward_support_max: float | None = limited(None, POSITIVE)
    """Like `value_support_max`, of rewards; null takes a reward to be no larger than a return."""
    reward_support_size: int | None = limited(None, Range(3))
    """Atoms of the reward support, odd and at least 3; null takes one per unit."""
    support_transform: bool | None = None
    """Whether values and rewards are squashed by h(x) = sign(x)(sqrt(|x|+1)-1) + 0.001x (MuZero, appendix F); null does it for returns beyond 10."""
    projection_size: int = limited(0, AT_LEAST_0)
    """Width of the SimSiam projection for the consistency loss; 0 builds none."""
    projection_norm: str = one_of("auto", "batch", "layer", default="auto")
    """Norm of that projection: `batch`, without which all positions may end up with one projection, or `layer`; `auto` is `batch` where `norm` is, else `layer`."""
    entropy_bonus: float = limited(0.0, AT_LEAST_0)
    """Weight in the loss of the policy's entropy, which keeps policies from narrowing too early; it grows with the policy loss's weight."""
    turn_head: bool | None = None
    """Predict who moves next; null builds it where the game needs it."""
    num_chance_codes: int = limited(0, AT_LEAST_0)
    """Chance codes of Stochastic MuZero, at least 2: what chance did after a move is learned as one of so many codes, and searches have chance nodes (the paper has 32); 0 is MuZero's deterministic dynamics."""


@dataclass(kw_only=True, slots=True)
class MLPConfig(NetworkConfig):
    """Fully connected networks, for flat and small observations."""

    kind: str = "mlp"
    latent_size: int = limited(64, AT_LEAST_1)
    """Units of the hidden state."""
    hidden_sizes: list[int] = limited_list([128], AT_LEAST_1)
    """Widths of the hidden layers of each function."""
    norm: str = one_of("batch", "none", default="none")
    """`batch` behind each hidden layer (folded for inference), or `none`."""
    num_channels: int = limited(0, AT_LEAST_0)
    """For pictures: channels of the strided convolutions in front of the representation; 0 has none and takes observations as they are."""
    downsample: int = limited(16, Range(4, 16))
    """Factor by which those convolutions shrink the picture: 4, 8 or 16."""
    global_pooling: bool = False
    """For small grids of objects: instead of strided convolutions, one 3x3 convolution with `num_channels` channels over the grid and its coordinates, followed by a global maximum."""
    residual_dynamics: bool = False
    """Add the previous hidden state to the dynamics' output before it is scaled."""
    memory: str = one_of("none", "gru", "attention", default="none")
    """[Memory encoder](extending.md#memory) that reads the `env.num_stacked_frames` frames as a sequence: `gru` or `attention`. With `none` the frames are concatenated."""


@dataclass(kw_only=True, slots=True)
class ResNetConfig(NetworkConfig):
    """Convolutional residual networks, for boards and images."""

    kind: str = "resnet"
    num_channels: int = limited(64, AT_LEAST_1)
    """Channels of the hidden state."""
    num_blocks: int = limited(4, AT_LEAST_0)
    """Residual blocks of the representation."""
    num_dynamics_blocks: int | None = limited(None, AT_LEAST_0)
    """Residual blocks of the dynamics; null takes `num_blocks`."""
    downsample: int = limited(1, Range(1, 16))
    """Factor by which the representation shrinks the image: 1 (boards), 2, 4, 8 or 16 (Atari: 16)."""
    stem: str = one_of("residual", "lean", default="residual")
    """How the representation shrinks images: `residual` (strided convolutions with residual blocks between them, MuZero, appendix F) or `lean` (one 8x8 convolution of stride 4, then strided 3x3 ones: far cheaper, for learning from pictures on a CPU; `downsample` has to be 4 or more)."""
    head_channels: int = limited(8, AT_LEAST_1)
    """Channels of the 1x1 convolution that opens each head."""
    head_hidden_size: int = limited(64, AT_LEAST_1)
    """Units of each head's hidden layer."""
    value_prefix_size: int = limited(0, AT_LEAST_0)
    """Units of an LSTM that predicts the sum of the rewards so far in place of each reward, whose exact moment is hard to tell in a picture (EfficientZero: 512); searches get its differences. 0 predicts each reward."""
    value_prefix_steps: int = limited(5, AT_LEAST_1)
    """Steps after which that sum begins anew."""
    norm: str = one_of("batch", "group", "none", default="batch")
    """`batch` (folded for inference), `group` (no batch statistics) or `none`."""


@dataclass(kw_only=True, slots=True)
class CustomNetworkConfig(NetworkConfig):
    """A network class of your own; see [extending.md](extending.md)."""

    kind: str = "custom"
    target: str = MISSING
    """A subclass of `MuZeroNetwork` as `module:Class`; the module is installed or in the working directory."""
    kwargs: dict[str, Any] = field(default_factory=dict)
    """Keyword arguments of the class, such as `network.kwargs.depth=4`."""
    check: bool = True
    """Run `muzero.check_network` before training, and stop if it finds a problem."""

    def __getstate__(self) -> Any:
        return user_code.section_state(self, self.target)

    def __setstate__(self, state: Any) -> None:
        user_code.restore_section(self, state)
