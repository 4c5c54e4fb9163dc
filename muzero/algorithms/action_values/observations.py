"""Chooses the settings of action values that follow from the observations and the hardware."""

from math import ceil, prod

from muzero.config.discount import discount_for
from muzero.config.environments import AtariConfig
from muzero.config.networks import SIZES, MLPConfig
from muzero.config.presets import block
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.runtime.hardware import hardware_of
from muzero.train.resolve.budget import MOST_VIEWED_PLANES, Effort
from muzero.train.resolve.command import Settings
from muzero.train.resolve.observations import atari_episodes, capacity_limit

MOST_FEATURES = 256
"""Larger observations get a learned latent state, and larger images also get convolutions."""
VECTOR_EFFORT = Effort(12.0, 128.0, final_phase=0.0)
"""For a budget of steps. Once the data end, nothing would correct an overestimated action."""
IMAGE_EFFORT = Effort(4.0, 32.0)
"""With images, a learner step costs several times as much."""
CPU_PIXEL_EFFORT = Effort(3.1, 32.0, 9_500)
"""With it, one core takes about 20 minutes for 100,000 steps of Atari, and 30 for 500,000."""
IMAGE_HORIZON = 50.0
"""Longest effective horizon with images. Fewer learner steps propagate values less far."""
PIXEL_EPSILON = 0.4
"""Held actions soon become rare, and the policy would keep the first safe move that it finds."""
SHORT_CONTROL_BUDGET = 50_000
"""Up to it, each step is replayed so often that longer returns would reflect outdated policies."""
SMALLEST_MAP = 4
"""Images are not downsampled to fewer cells than this along a side."""
SMALL_ATARI: Settings = {"env.screen_size": 64, "env.num_stacked_frames": 2}
SHORT_ATARI_BUDGET = 100_000
LONG_RETURNS: Settings = {"targets.td_steps": 10, "selfplay.segment_length": 32}
"""Atari rewards an action many steps later, and a short run has few updates to propagate that."""


def image_shapes(spec: EnvSpec) -> list[tuple[int, ...]]:
    """Returns the shapes of the images in a frame that are too large to be read as vectors."""
    parts = [spec.frame_shape] if spec.layout is None else [p.shape for p in spec.layout.parts]
    return [shape for shape in parts if len(shape) == 3 and prod(shape) > MOST_FEATURES]


def _has_pixels(spec: EnvSpec) -> bool:
    """Returns whether a frame has an image that is larger than a grid."""
    from muzero.network.encoders.choice import is_grid

    return not all(map(is_grid, image_shapes(spec)))


def network_size(config: Config, spec: EnvSpec) -> str:
    """Returns `network.size`, or the one that suits the learner's device."""
    is_large = image_shapes(spec) and hardware_of(config).gpus
    return config.network.size or ("large" if is_large else "small")


def preprocessing(config: Config, size: str) -> Settings:
    """Returns the settings of the environment, which come first because they change its spec."""
    # A warm start needs its source's frames.
    is_small = config.env.kind == "atari" and size == "small" and config.init_from is None
    return atari_episodes(config) | (SMALL_ATARI if is_small else {})


def hidden_layers(size: str) -> Settings:
    """Returns two hidden layers. A size names one, for each function of the latent model."""
    (width,) = SIZES[size]["mlp"]["hidden_sizes"]
    return {"network.hidden_sizes": [width, width]}


def widths(config: Config, spec: EnvSpec, size: str) -> Settings:
    """Returns the sizes of the hidden layers, and of the latent state if it is learned."""
    network, settings = config.network, {} if size == "small" else hidden_layers(size)
    is_flat = (
        isinstance(network, MLPConfig)
        and network.memory == "none"
        and network.encoder in ("auto", "flat")
        and (spec.layout is None or not spec.layout.is_packed)
    )
    if not is_flat or prod(spec.observation_shape) > MOST_FEATURES:
        settings["network.embedding_size"] = SIZES[size]["mlp"]["latent_size"]
    return settings


def image_encoder(config: Config, spec: EnvSpec, size: str, stated: set[str]) -> Settings:
    """Returns the encoder for the largest image, unless there is none or the config names one."""
    from muzero.network.encoders.choice import suited_encoder

    network, images = config.network, image_shapes(spec)
    if not images or not isinstance(network, MLPConfig) or network.encoder != "auto":
        return {}
    planes, *sides = max(images, key=prod)
    num_frames = spec.num_stacked_frames if network.memory == "none" else 1
    encoder = suited_encoder((planes, *sides), num_frames, has_budget=True)
    # Augmented images would not match the background, and `glimpse` has no normalization layers.
    augments = config.learner.max_shift > 0 or config.learner.intensity_noise > 0.0
    if encoder != "grid" and not augments and "network.norm" not in stated:
        encoder = "glimpse"
    channels = SIZES[size]["resnet"]["num_channels"]
    settings: Settings = {"network.encoder": encoder, "network.num_channels": channels}
    if encoder != "grid":
        factors = (each for each in (16, 8) if ceil(min(sides) / each) >= SMALLEST_MAP)
        settings["network.downsample"] = next(factors, 4)
    elif planes * num_frames <= MOST_VIEWED_PLANES:
        settings["network.view_radius"] = 3
    return settings


def search_device(spec: EnvSpec, size: str) -> Settings:
    """Moves the search to the learner's device if its encoder is too slow for a CPU."""
    return {"search.device": "learner"} if size != "small" and _has_pixels(spec) else {}


def effort(spec: EnvSpec, size: str) -> Effort:
    """Returns how much to train on a budget of environment steps."""
    if not image_shapes(spec):
        return VECTOR_EFFORT
    return CPU_PIXEL_EFFORT if size == "small" and _has_pixels(spec) else IMAGE_EFFORT


def training_settings(config: Config, spec: EnvSpec) -> Settings:
    """Returns the replay buffer's capacity, and the settings for this kind of task."""
    settings = capacity_limit(config, spec)
    if image_shapes(spec):
        settings["targets.discount"] = discount_for(spec.max_episode_steps, IMAGE_HORIZON)
        settings |= block("images")
        # A Gaussian policy explores by itself, and a rate of 0 asks for no random actions.
        explores = config.selfplay.held_action_rate != 0.0 and not spec.actions.num_coordinates
        if explores and _has_pixels(spec):
            settings["selfplay.epsilon"] = PIXEL_EPSILON
    elif spec.actions.num_coordinates and not config.data.offline:
        settings |= block("continuous")
        if config.replay.max_env_steps is None:
            settings |= block("continuous_unlimited")
        elif config.replay.max_env_steps <= SHORT_CONTROL_BUDGET:
            settings["targets.td_steps"] = 1
    elif not config.data.offline and config.replay.max_env_steps is None:
        # Most of the replay buffer then comes from policies that the agent has long outgrown.
        settings["learner.greedy_returns"] = True
    budget = config.replay.max_env_steps
    if isinstance(config.env, AtariConfig) and budget is not None and budget <= SHORT_ATARI_BUDGET:
        settings |= LONG_RETURNS
    return settings
