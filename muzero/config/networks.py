"""Network settings."""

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
    some_of,
)
from muzero.host import user_code

NUM_CHANCE_CODES = 32
"""Default number of chance codes (Stochastic MuZero, appendix)."""
ABSOLUTE_SCALES = "absolute_scales"
"""The flag of `network.compatibility`."""
FRAMES_SETTINGS = ("network.transition_size", "network.scan_size", "network.region_planes")
"""The settings that only `network.transition=frames` uses."""

SIZES: dict[str, dict[str, dict[str, Any]]] = {
    "small": {
        "mlp": {"latent_size": 64, "hidden_sizes": [128]},
        "resnet": {"num_channels": 32, "num_blocks": 2, "num_dynamics_blocks": 1},
        "table": {"num_channels": 32, "num_blocks": 2},
        "sprites": {"num_channels": 64, "head_hidden_size": 128},
    },
    "medium": {
        "mlp": {"latent_size": 64, "hidden_sizes": [256]},
        "resnet": {"num_channels": 48, "num_blocks": 3, "num_dynamics_blocks": 1},
        "table": {"num_channels": 64, "num_blocks": 3},
        "sprites": {"num_channels": 96, "head_hidden_size": 256},
    },
    "large": {
        "mlp": {"latent_size": 128, "hidden_sizes": [256]},
        "resnet": {"num_channels": 64, "num_blocks": 4, "num_dynamics_blocks": None},
        "table": {"num_channels": 128, "num_blocks": 4},
        "sprites": {"num_channels": 128, "head_hidden_size": 512},
    },
}
"""The widths that `network.size` stands for, by backbone."""
WIDTHS = ("num_channels", "num_blocks", "head_channels", "head_hidden_size", "hidden_sizes")
"""The settings in which a network can grow. Each backbone has some of them."""


@dataclass(kw_only=True, slots=True)
class NetworkConfig:
    """Settings shared by all networks."""

    kind: str = MISSING
    """The [backbone](models.md): `mlp`, `resnet`, `table` or `custom`."""
    encoder: str = one_of("auto", "flat", "conv", "motion", "glimpse", "grid", default="auto")
    """The [encoder](models.md#encoder) of observations. `auto` chooses it from their shape."""
    transition: str = one_of("auto", "latent", "codes", "frames", "changes", default="auto")
    """What the [dynamics](models.md#transition) predict: the next `latent` state, an afterstate and
    chance `codes`, the next `frames`, or the `changes` of a layout's state. `auto` means `latent`,
    unless a new run finds a layout or chance.
    """
    size: str | None = field(default=None, metadata={"choices": tuple(SIZES)})
    """Sets the [widths and depths](configuration.md#network-sizes) when the config is composed.
    Explicit widths win. Null keeps those of the preset.
    """
    value_support_max: float | None = limited(None, POSITIVE)
    """The value support spans [-max, max], in transformed units if `support_transform` is on. Null
    fits the environment's return bounds (300 if they are unknown).
    """
    value_support_size: int | None = limited(None, Range(3))
    """Atoms of the value support, odd and at least 3; null uses one per unit."""
    reward_support_max: float | None = limited(None, POSITIVE)
    """Like `value_support_max`, for rewards. Null assumes that no reward exceeds the largest
    return.
    """
    reward_support_size: int | None = limited(None, Range(3))
    """Atoms of the reward support, odd and at least 3; null uses one per unit."""
    support_transform: bool | None = None
    """Compress values and rewards with h(x) = sign(x)(sqrt(|x|+1)-1) + 0.001x (MuZero, appendix F).
    Null enables it for returns beyond 10.
    """
    projection_size: int = limited(0, AT_LEAST_0)
    """Width of the SimSiam projection for the consistency loss; 0 builds none."""
    projection_norm: str = one_of("auto", "batch", "layer", default="auto")
    """Normalization of that projection: `batch`, which guards against representation collapse, or
    `layer`. `auto` uses `batch` if `norm` is `batch`, and `layer` otherwise.
    """
    entropy_bonus: float = limited(0.0, AT_LEAST_0)
    """Weight of the policy's entropy bonus, which delays entropy collapse. It is multiplied by the
    policy loss weight.
    """
    turn_head: bool | None = None
    """Predict which player moves next; null enables it if the game needs it."""
    num_chance_codes: int = limited(0, AT_LEAST_0)
    """With `transition=codes`: number of chance codes (Stochastic MuZero), at least 2; 0 uses the
    paper's 32. The chance outcome of a move is learned as one of these codes, and the search gets
    chance nodes.
    """
    target: str | None = None
    """A [custom network class](extending.md) as `module:Class`; the module is installed or in the
    working directory. A subclass of `LayoutNetwork` extends the default network, and any other
    class needs `network=custom`.
    """
    kwargs: dict[str, Any] = field(default_factory=dict)
    """Keyword arguments of that class, such as `network.kwargs.depth=4`."""
    check: bool = True
    """Run `muzero.check_network` on that class before training, and stop if it finds a problem."""
    compatibility: list[str] = some_of(ABSOLUTE_SCALES)
    """Written when a stored run is loaded, if its weights need it. With `absolute_scales`, action
    values treat standard deviations of features and rewards below 0.001 as noise.
    """

    def __post_init__(self) -> None:
        if self.transition == "codes" and self.num_chance_codes == 0:
            self.num_chance_codes = NUM_CHANCE_CODES

    def __getstate__(self) -> Any:
        return user_code.section_state(self, self.target)

    def __setstate__(self, state: Any) -> None:
        user_code.restore_section(self, state)

    @property
    def built_transition(self) -> str:
        """The transition that the network has, which is never `auto`."""
        return "latent" if self.transition == "auto" else self.transition

    @property
    def reads_layout(self) -> bool:
        """Whether its states are those of a layout, whose changes it predicts."""
        return self.transition == "changes"

    @property
    def is_scalar(self) -> bool:
        """Whether it is a `ScalarNetwork`, the model of `algorithm=muzero` for one player."""
        return self.may_compare_states or isinstance(self, TableConfig | SpritesConfig)

    @property
    def may_compare_states(self) -> bool:
        """Whether its states may be bits. A user's layout is checked when it has been imported."""
        if isinstance(self, CustomNetworkConfig):
            return self.reads_layout
        return isinstance(self, ResNetConfig) and self.encoder == "grid"

    @property
    def widths(self) -> dict[str, Any]:
        """Its values of `WIDTHS`."""
        return {name: getattr(self, name) for name in WIDTHS if hasattr(self, name)}

    @property
    def normalized_widths(self) -> set[str]:
        """Those of `WIDTHS` that LayerNorm or GroupNorm spans in a layout's network."""
        if isinstance(self, TableConfig):
            return {"num_channels"}
        widths = {"head_hidden_size"} if self.is_scalar else set()
        return widths | {"num_channels"} if getattr(self, "norm", None) == "group" else widths

    @property
    def num_latent_steps(self) -> int:
        """Steps for which a layout's network unrolls learned states, or 0 if it has none."""
        return getattr(self, "latent_steps", 0)

    @property
    def has_action_values(self) -> bool:
        """Whether the model is an ensemble of action values, which `resnet` does not offer."""
        return isinstance(self, MLPConfig | CustomNetworkConfig) and self.action_values


@dataclass(kw_only=True, slots=True)
class MLPConfig(NetworkConfig):
    """Fully connected networks, for flat and small observations."""

    kind: str = "mlp"
    latent_size: int = limited(64, AT_LEAST_1)
    """Size of the latent state."""
    hidden_sizes: list[int] = limited_list([128], AT_LEAST_1)
    """Widths of the hidden layers of each function."""
    norm: str = one_of("batch", "none", default="none")
    """`batch` adds BatchNorm after each hidden layer (folded for inference); `none` adds nothing.
    Action values use it only in the `conv` and `motion` encoders.
    """
    num_channels: int = limited(0, AT_LEAST_0)
    """Channels of the image encoders; 0 uses 32."""
    downsample: int = limited(16, Range(4, 16))
    """Factor by which the `conv`, `motion` and `glimpse` encoders downsample: 4, 8 or 16."""
    view_radius: int = limited(0, Range(0, 16))
    """With `encoder=grid`: also encode the cells within this distance of each object that is
    alone on its plane, such as the player (an egocentric view). 0 disables it.
    """
    action_values: bool = False
    """Take values and the policy from an [ensemble of action values](one_player.md#action-values)
    instead of a latent model. `algorithm=action_values` sets this with suitable other settings.
    """
    embedding_size: int = limited(0, AT_LEAST_0)
    """With `action_values`: size of a [learned latent state](methods.md#action-values), which
    new runs choose for images and wide observations. 0 uses the standardized features themselves.
    """
    observes_mask: bool | None = None
    """With `action_values`: add the [action mask](methods.md#action-values) to the latent
    state. With null, a new run does so if random play meets an illegal action.
    """
    residual_dynamics: bool = False
    """Add the previous latent state to the output of the dynamics before it is scaled."""
    transition_size: int = limited(0, AT_LEAST_0)
    """Width of the networks that [predict frames](methods.md#frozen-models). With
    `transition=frames`, 0 uses 64.
    """
    memory: str = one_of("none", "gru", "attention", default="none")
    """[Memory encoder](extending.md#memory) that reads the `env.num_stacked_frames` frames as a
    sequence: `gru` or `attention`. With `none` the frames are concatenated.
    """

    def __post_init__(self) -> None:
        NetworkConfig.__post_init__(self)
        if self.transition == "frames" and self.transition_size == 0:
            self.transition_size = 64


@dataclass(kw_only=True, slots=True)
class ResNetConfig(NetworkConfig):
    """Convolutional residual networks, for boards and images."""

    kind: str = "resnet"
    num_channels: int = limited(64, AT_LEAST_1)
    """Channels of the latent state."""
    num_blocks: int = limited(4, AT_LEAST_0)
    """Residual blocks of the representation."""
    num_dynamics_blocks: int | None = limited(None, AT_LEAST_0)
    """Residual blocks of the dynamics; null uses `num_blocks`."""
    downsample: int = limited(1, Range(1, 16))
    """Factor by which the representation shrinks the image: 1 (boards), 2, 4, 8 or 16 (Atari: 16).
    """
    stem: str = one_of("residual", "lean", default="residual")
    """How the representation downsamples images. `residual` uses strided convolutions with residual
    blocks between them (MuZero, appendix F). `lean` uses one 8x8 convolution of stride 4, then
    strided 3x3 ones; it is much cheaper, suits training on a CPU, and needs `downsample` of at
    least 4.
    """
    layers: str = one_of("muzero", "efficientzero", "efficientzero_small", default="muzero")
    """With a latent transition: whose [layers](models.md#published-algorithms) to use.
    `efficientzero_small` adapts EfficientZero's to small networks: BatchNorm shares its statistics
    across the unroll, and each action has its own plane.
    """
    head_channels: int = limited(8, AT_LEAST_1)
    """Channels of the 1x1 convolution at the start of each head."""
    head_hidden_size: int = limited(64, AT_LEAST_1)
    """Units of each head's hidden layer."""
    spatial_policy: bool = False
    """For boards whose actions are the squares, with or without a pass: add a term from each
    square's own features to its logit ([spatial policy head](methods.md#the-latent-model)).
    """
    global_pooling: bool = False
    """For the [board network](methods.md#the-board-network): read values mainly from the mean
    and maximum of each channel over the board, instead of from the dense head.
    """
    pooled_legality: bool = False
    """For the board network: let the whole board decide whether a kind of move is legal, as when a
    capture elsewhere is compulsory.
    """
    plane_sums: bool = False
    """For the board network: add a learned count of material to the value."""
    line_size: int = limited(0, AT_LEAST_0)
    """For the board network: the hidden units of an MLP that reads the pieces in each row, column
    and diagonal, and adds its outputs to the inputs of the tower. 0 leaves it out.
    """
    move_head: bool = False
    """For the board network: score a move by its square and its destination, instead of by a dense
    head with weights for every action. Needs a game whose moves lead from one square to another.
    """
    pooled_transition: bool = False
    """For the board network: predict a move's changes from whole groups of pieces, and with exact
    counters. Captures in Go and the moves of chess need it.
    """
    transition_size: int = limited(0, AT_LEAST_0)
    """Width of the convolutions that [predict frames](methods.md#frozen-models). With
    `transition=frames`, 0 uses 24. `num_dynamics_blocks` is then the number of additional
    convolutions in each of the two stages.
    """
    scan_size: int = limited(0, AT_LEAST_0)
    """With predicted frames: channels of a recurrence along the rows, columns and diagonals, for
    rules that depend on whole lines. It must be even, and 0 leaves it out.
    """
    region_planes: int = limited(0, AT_LEAST_0)
    """With predicted frames: connected squares that agree in this many leading planes form a
    region, and the transition counts what each region contains and touches. Use it for rules that
    depend on groups of pieces, as in Go. 0 leaves it out.
    """
    value_prefix_size: int = limited(0, AT_LEAST_0)
    """Units of an LSTM that predicts the value prefix, the sum of the rewards so far, because the
    exact step of a reward is hard to predict from images (EfficientZero uses 512). The search uses
    its differences. 0 predicts each reward.
    """
    value_prefix_steps: int = limited(5, AT_LEAST_1)
    """Steps after which the value prefix is reset."""
    norm: str = one_of("batch", "group", "none", default="batch")
    """`batch` (folded for inference), `group` (no batch statistics) or `none`."""

    def __post_init__(self) -> None:
        NetworkConfig.__post_init__(self)
        if self.transition == "frames" and self.transition_size == 0:
            self.transition_size = 24


@dataclass(kw_only=True, slots=True)
class TableConfig(NetworkConfig):
    """Attention between the rows of a [table](one_player.md#tables), for one player."""

    kind: str = "table"
    num_channels: int = limited(32, AT_LEAST_1)
    """Width of each row's features. It must be even."""
    num_blocks: int = limited(2, AT_LEAST_0)
    """Transformer blocks of the prediction."""


@dataclass(kw_only=True, slots=True)
class SpritesConfig(NetworkConfig):
    """One MLP for all [sprites](atari.md#sprites) of a screen, and another for their sum."""

    kind: str = "sprites"
    num_channels: int = limited(64, AT_LEAST_1)
    """Width of each sprite's features."""
    head_hidden_size: int = limited(128, AT_LEAST_1)
    """Width of the layers after the sum."""
    advantage_rank: int = limited(6, AT_LEAST_1)
    """Factors that the advantages of all actions share, since actions combine a few buttons."""
    latent_steps: int = limited(0, Range(0, 16))
    """Above 0, the transition works on a learned state, and training unrolls it for this many
    steps. Self-play and reanalyze then search it. With 0, it predicts how each sprite moves.
    New runs choose 3."""
    reward_unit: float = limited(0.25, POSITIVE)
    """The reward that an output of 1 of the transition stands for."""
    brightness_unit: float = limited(0.05, POSITIVE)
    """Likewise, the change of brightness around the avatar."""
    other_sprites_weight: float = limited(0.15, AT_LEAST_0)
    """Weight of each other sprite's loss against the avatar's, which distinguishes the actions."""
    reward_weight: float = limited(10.0, AT_LEAST_0)
    """Factor of the reward loss. Rewards are rare, so the motion would take all of the features."""
    end_weight: float = limited(5.0, AT_LEAST_0)
    """Likewise, for the end of an episode."""


@dataclass(kw_only=True, slots=True)
class CustomNetworkConfig(NetworkConfig):
    """A custom network class; see [extending.md](extending.md)."""

    kind: str = "custom"
    target: str = MISSING
    """A subclass of `MuZeroNetwork` as `module:Class`; the module is installed or in the working
    directory.
    """
    action_values: bool = False
    """Train [action values](extending.md#a-custom-encoder) on the encoder of an `EncoderNetwork`,
    in place of its dynamics and heads. `algorithm=action_values` sets this.
    """
    hidden_sizes: list[int] = limited_list([128, 128], AT_LEAST_1)
    """With `action_values`: as for `network=mlp`."""
    embedding_size: int = limited(0, AT_LEAST_0)
    """With `action_values`: as for `network=mlp`."""
    observes_mask: bool | None = None
    """With `action_values`: as for `network=mlp`."""
