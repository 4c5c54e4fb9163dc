"""Builds an initialized network from its settings and the environment's spec."""

from collections.abc import Callable
from dataclasses import replace
from math import prod
from typing import Any

import torch

from muzero.config.checks.single import field_problems
from muzero.config.networks import CustomNetworkConfig, MLPConfig, NetworkConfig, ResNetConfig
from muzero.config.supports import fit_supports
from muzero.network.auxiliary import SimSiam
from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.chance.mlp import StochasticMLP
from muzero.network.chance.resnet import StochasticResNet
from muzero.network.custom import make_custom
from muzero.network.encoder import EncoderNetwork
from muzero.network.encoders.memory import NUM_HEADS, MemoryEncoder
from muzero.network.encoders.parts import PartsEncoder
from muzero.network.frames.board_model import BoardModel
from muzero.network.frames.board_transition import BoardTransition
from muzero.network.frames.frame_model import FrameModel
from muzero.network.mlp import MLPNetwork
from muzero.network.resnet import ResNetNetwork
from muzero.network.structured import StructuredSpec
from muzero.network.support import Support
from muzero.network.towers import LEAN_STRIDE, Towers
from muzero.network.value_prefix import ValuePrefixResNet

Reject = Callable[[str, object, str], None]
"""Records a problem, given the setting's name, its value and advice."""

_SQUARE_ACTIONS = (
    "network.downsample=1 and one discrete action per square of the board, with or without a pass"
)


def make_network(config: NetworkConfig, spec: NetworkSpec, seed: int) -> MuZeroNetwork:
    """Returns a new network on the CPU, initialized from `seed`.

    Torch's global generator is left unchanged. Built-in networks start with a uniform policy, and
    with value, reward and turn outputs of exactly 0.

    Raises:
        ValueError: Lists every setting that does not fit the environment.
    """
    problems = network_problems(config, spec)
    if problems:
        raise ValueError("\n".join(problems))
    assert isinstance(config, MLPConfig | ResNetConfig | CustomNetworkConfig)
    if config.turn_head is not None:
        spec = replace(spec, has_turn_head=config.turn_head)
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        network = _functions(config, spec)
        network.entropy_bonus = config.entropy_bonus
        if config.projection_size > 0:
            norm = config.projection_norm
            if norm == "auto":
                norm = "batch" if getattr(config, "norm", None) == "batch" else "layer"
            seen = (
                network.image_shape
                if isinstance(network, ValuePrefixResNet)
                else network.latent_shape
            )
            network.simsiam = SimSiam(prod(seen), config.projection_size, norm)
    return network


def _functions(
    config: MLPConfig | ResNetConfig | CustomNetworkConfig, spec: NetworkSpec
) -> MuZeroNetwork:
    """Builds the representation, dynamics and prediction with torch's global generator."""
    value_support, reward_support = supports(config, spec)
    if isinstance(config, CustomNetworkConfig):
        return make_custom(config, spec, value_support, reward_support)
    options: dict[str, Any] = {"value_support": value_support, "reward_support": reward_support}
    if isinstance(config, MLPConfig) and config.transition_size > 0:
        return FrameModel(
            spec,
            hidden_sizes=config.hidden_sizes,
            transition_size=config.transition_size,
            norm=config.norm,
            **options,
        )
    if config.num_chance_codes > 0:
        options["num_chance_codes"] = config.num_chance_codes
    if isinstance(config, MLPConfig) and (config.memory != "none" or _is_packed(spec)):
        assert isinstance(spec, StructuredSpec)
        encoder: PartsEncoder | MemoryEncoder = (
            PartsEncoder(spec.part_shapes, config, config.norm, spec.num_stacked_frames)
            if config.memory == "none"
            else MemoryEncoder(spec, config)
        )
        return EncoderNetwork(
            spec,
            encoder=encoder,
            num_features=encoder.num_features,
            latent_size=config.latent_size,
            hidden_sizes=config.hidden_sizes,
            residual_dynamics=config.residual_dynamics,
            norm=config.norm,
            **options,
        )
    if isinstance(config, MLPConfig):
        mlp = StochasticMLP if config.num_chance_codes > 0 else MLPNetwork
        return mlp(
            spec,
            latent_size=config.latent_size,
            hidden_sizes=list(config.hidden_sizes),
            residual_dynamics=config.residual_dynamics,
            norm=config.norm,
            num_channels=config.num_channels,
            downsample=config.downsample,
            global_pooling=config.global_pooling,
            view_radius=config.view_radius,
            frame_differences=config.frame_differences,
            **options,
        )
    return _resnet(config, spec, options)


def _resnet(config: ResNetConfig, spec: NetworkSpec, options: dict[str, Any]) -> MuZeroNetwork:
    """Builds a residual network, given the arguments that all networks have."""
    towers = Towers(
        spec=spec,
        num_channels=config.num_channels,
        downsample=config.downsample,
        head_channels=config.head_channels,
        head_hidden_size=config.head_hidden_size,
        norm=config.norm,
        stem=config.stem,
        spatial_policy=config.spatial_policy,
    )
    options = options | {"num_blocks": config.num_blocks, "towers": towers}
    depth = config.num_blocks if config.num_dynamics_blocks is None else config.num_dynamics_blocks
    if config.transition_size > 0:
        transition = BoardTransition(
            spec.observation_shape,
            config.transition_size,
            depth,
            config.scan_size,
            config.region_planes,
        )
        return BoardModel(spec, transition=transition, **options)
    if config.num_chance_codes > 0:
        return StochasticResNet(spec, num_dynamics_blocks=depth, **options)
    if config.value_prefix_size > 0:
        options |= {"num_units": config.value_prefix_size, "interval": config.value_prefix_steps}
        return ValuePrefixResNet(spec, num_dynamics_blocks=depth, **options)
    return ResNetNetwork(spec, num_dynamics_blocks=depth, **options)


def _is_packed(spec: NetworkSpec) -> bool:
    """Whether observations hold an image and other parts, which only an encoder can read."""
    return isinstance(spec, StructuredSpec) and spec.layout.is_packed


def supports(config: NetworkConfig, spec: NetworkSpec) -> tuple[Support, Support]:
    """Returns the value and reward supports, fitting unset sizes to the returns of `spec`."""
    value, reward = fit_supports(config, spec.return_bounds)
    return Support(*value), Support(*reward)


def network_problems(config: NetworkConfig, spec: NetworkSpec) -> list[str]:
    """Returns one message for each setting that does not fit `spec`."""
    problems = list(field_problems(config, "network."))

    def reject(name: str, value: object, allowed: str) -> None:
        problems.append(f"network.{name} is {value!r}; {allowed}")

    for name in ("value_support_size", "reward_support_size"):
        size = getattr(config, name)
        if size is not None and size % 2 == 0:
            reject(name, size, "it must be odd, so that 0 is an atom")
    if config.num_chance_codes == 1:
        reject("num_chance_codes", 1, "use at least 2 codes, or 0 for deterministic dynamics")
    if config.turn_head is False and spec.has_turn_head:
        reject(
            "turn_head", False, "in this game a player may move twice in a row: use null or true"
        )
    if config.turn_head and spec.num_players == 1:
        reject("turn_head", True, "the environment has one player: use null or false")
    if spec.actions.is_row and config.num_chance_codes > 0:
        reject(
            "num_chance_codes",
            config.num_chance_codes,
            "afterstates need discrete actions: set it to 0, or discretize continuous actions "
            "by env.action_bins",
        )
    if isinstance(config, MLPConfig):
        _check_mlp(config, spec, reject)
    elif isinstance(config, ResNetConfig):
        _check_resnet(config, spec, reject)
    elif not isinstance(config, CustomNetworkConfig):
        reject("kind", config.kind, "choose mlp, resnet or custom")
    elif config.num_chance_codes > 0:
        reject(
            "num_chance_codes",
            config.num_chance_codes,
            "custom networks do not support chance codes: set it to 0, and env.stochastic=false",
        )
    return problems


def _check_mlp(config: MLPConfig, spec: NetworkSpec, reject: Reject) -> None:
    if not config.hidden_sizes:
        reject("hidden_sizes", [], "give at least one width")
    if config.global_pooling and config.num_channels == 0:
        reject("global_pooling", True, "it needs a convolution: set network.num_channels above 0")
    if config.transition_size > 0 and not (spec.shows_afterstates and config.num_chance_codes):
        reject(
            "transition_size",
            config.transition_size,
            "predicting frames needs env.afterstates=true and network.num_chance_codes above 0, "
            "as in experiment=2048; set these, or transition_size to 0",
        )
    if config.memory != "none":
        _check_memory(config, spec, reject)
    elif _is_packed(spec) and config.num_chance_codes > 0:
        reject(
            "num_chance_codes",
            config.num_chance_codes,
            "structured observations with an image do not support chance codes: set it to 0 and "
            "env.stochastic=false, or flatten them with env.structured_observations=false",
        )
    if config.num_channels > 0:
        if len(spec.observation_shape) != 3 and not _is_packed(spec):
            reject(
                "num_channels",
                config.num_channels,
                "convolutions need images [channels, height, width], but this environment's "
                f"observations are {list(spec.observation_shape)}: use 0",
            )
        _check_downsample(config, reject)
        if config.num_chance_codes > 0:
            reject(
                "num_channels",
                config.num_channels,
                "with num_chance_codes, use network=resnet for convolutions, or set this to 0",
            )


def _check_memory(config: MLPConfig, spec: NetworkSpec, reject: Reject) -> None:
    if not isinstance(spec, StructuredSpec) or spec.num_stacked_frames < 2:
        reject(
            "memory",
            config.memory,
            "set env.num_stacked_frames to the frames to remember, at least 2",
        )
    if config.num_chance_codes > 0:
        reject(
            "memory",
            config.memory,
            "it does not support chance codes: set network.num_chance_codes=0 env.stochastic=false",
        )
    if config.memory == "attention" and config.latent_size % NUM_HEADS:
        reject("latent_size", config.latent_size, f"attention needs a multiple of {NUM_HEADS}")


def _check_resnet(config: ResNetConfig, spec: NetworkSpec, reject: Reject) -> None:
    _check_downsample(config, reject)
    if config.stem == "lean" and config.downsample < LEAN_STRIDE:
        reject(
            "stem", "lean", f"it needs downsample {LEAN_STRIDE}, 8 or 16, not {config.downsample}"
        )
    if config.spatial_policy and not _acts_on_squares(config, spec):
        reject("spatial_policy", True, f"it needs {_SQUARE_ACTIONS}: set it to false")
    if config.transition_size > 0:
        _check_board_model(config, spec, reject)
    if config.value_prefix_size > 0:
        if spec.num_players > 1:
            reject(
                "value_prefix_size",
                config.value_prefix_size,
                "it adds up the rewards of one player, and this game has several: use 0",
            )
        if config.num_chance_codes > 0:
            reject(
                "value_prefix_size",
                config.value_prefix_size,
                "networks with num_chance_codes predict each reward by itself: set either to 0",
            )
    if _is_packed(spec):
        reject(
            "kind",
            config.kind,
            "it reads a single image, but these observations have several parts: use network=mlp "
            "or network=mlp_pictures, which give each image a convolutional encoder",
        )
    elif len(spec.observation_shape) != 3:
        reject(
            "kind",
            config.kind,
            "it needs observations [channels, height, width], but this environment's are "
            f"{list(spec.observation_shape)}: "
            "use network=mlp, or for an OpenSpiel game give env.frame_shape",
        )


def _acts_on_squares(config: ResNetConfig, spec: NetworkSpec) -> bool:
    num_passes = spec.num_actions - prod(spec.observation_shape[1:])
    return not spec.actions.is_row and config.downsample == 1 and num_passes in (0, 1)


def _check_board_model(config: ResNetConfig, spec: NetworkSpec, reject: Reject) -> None:
    requirements = {
        _SQUARE_ACTIONS: _acts_on_squares(config, spec),
        "observations whose entries are booleans": spec.is_binary,
        "env.num_stacked_frames=1": spec.num_stacked_frames == 1,
        "network.num_chance_codes=0": config.num_chance_codes == 0,
        "network.value_prefix_size=0": config.value_prefix_size == 0,
    }
    if missing := [name for name, is_met in requirements.items() if not is_met]:
        advice = f"predicting frames needs {' and '.join(missing)}; change that, or set it to 0"
        reject("transition_size", config.transition_size, advice)
    if config.scan_size % 2:
        reject("scan_size", config.scan_size, "it must be even")
    if config.region_planes > (num_planes := spec.observation_shape[0]):
        reject("region_planes", config.region_planes, f"use at most a frame's {num_planes} planes")


def _check_downsample(config: MLPConfig | ResNetConfig, reject: Reject) -> None:
    if config.downsample.bit_count() > 1:
        reject(
            "downsample",
            config.downsample,
            "each convolution halves the image: choose 1, 2, 4, 8 or 16",
        )
