"""The table of supported models, from which networks, errors and the manual's table are made."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pkgutil import resolve_name
from typing import Any

from muzero.config.networks import MLPConfig, NetworkConfig
from muzero.frozen.networks import board_model, frame_model
from muzero.layouts.base import BaseLayout
from muzero.layouts.registry import built_in_layouts
from muzero.network import (
    chance_mlp,
    chance_resnet,
    custom,
    efficientzero,
    encoder,
    mlp,
    resnet,
    value_prefix,
)
from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.encoders.choice import choose_encoder, is_packed
from muzero.network.encoders.images import IMAGE_ENCODERS


@dataclass(frozen=True, slots=True)
class Option:
    """A feature that only some models have."""

    label: str
    is_on: Callable[[NetworkConfig, NetworkSpec], bool]
    off: str
    """The setting that turns it off."""


MEMORY = Option(
    "network.memory",
    lambda config, spec: getattr(config, "memory", "none") != "none",
    "network.memory=none",
)
PARTS = Option(
    "structured observations with an image",
    lambda config, spec: is_packed(spec),
    "env.structured_observations=false",
)
ACTION_VALUES = Option(
    "network.action_values",
    lambda config, spec: config.has_action_values,
    "network.action_values=false",
)
SEATS = Option("env.seats", lambda config, spec: spec.num_seats > 0, "env.seats=false")
VALUE_PREFIX = Option(
    "network.value_prefix_size",
    lambda config, spec: getattr(config, "value_prefix_size", 0) > 0,
    "network.value_prefix_size=0",
)


@dataclass(frozen=True, slots=True)
class Model:
    """A network class, and the choices that it supports."""

    name: str
    backbone: str
    transition: str
    encoders: tuple[str, ...]
    build: Callable[..., MuZeroNetwork]
    """Called as `build(config, spec, value_support=..., reward_support=...)`."""
    options: tuple[Option, ...] = ()
    problems: Callable[[Any, NetworkSpec], Iterator[str]] = lambda config, spec: iter(())
    """Yields a message for each further requirement of the class that is not met."""


def _of_layout(layout: type[BaseLayout]) -> Model:
    assert layout.model is not None
    name, backbone, encoder, reads_parts = layout.model

    def build(config: NetworkConfig, spec: NetworkSpec, **supports: Any) -> MuZeroNetwork:
        return layout.of(spec).build(config, spec, **supports)

    options = (PARTS,) if reads_parts else ()
    return Model(name, backbone, "changes", (encoder,), build, options, layout.network_problems)


def _with_layers(plain: Callable[..., MuZeroNetwork]) -> Callable[..., MuZeroNetwork]:
    """Returns a function that builds what `network.layers` selects."""

    def build(config: Any, spec: NetworkSpec, **supports: Any) -> MuZeroNetwork:
        chosen = plain if config.layers == "muzero" else efficientzero.build
        return chosen(config, spec, **supports)

    return build


def _later(function: str) -> Callable[..., Any]:
    """Returns a function that is imported at its first call, since its module imports this one."""
    return lambda *arguments, **named: resolve_name(function)(*arguments, **named)


_ACTION_VALUES = "muzero.algorithms.action_values.network"
_SEATS = "muzero.algorithms.seats.network"
_ALL = ("flat", *IMAGE_ENCODERS)

MODELS = (
    Model("MLPNetwork", "mlp", "latent", _ALL, mlp.build),
    Model("EncoderNetwork", "mlp", "latent", _ALL, encoder.build, (MEMORY, PARTS)),
    Model(
        "ActionValueNetwork",
        "mlp",
        "latent",
        _ALL,
        _later(f"{_ACTION_VALUES}:build"),
        (ACTION_VALUES, MEMORY, PARTS),
        _later(f"{_ACTION_VALUES}:problems"),
    ),
    Model("SeatNetwork", "mlp", "latent", ("flat",), _later(f"{_SEATS}:build"), (SEATS,)),
    Model("StochasticMLP", "mlp", "codes", ("flat",), chance_mlp.build),
    Model("FrameModel", "mlp", "frames", ("flat",), frame_model.build, (), frame_model.problems),
    Model("ResNetNetwork", "resnet", "latent", ("conv",), _with_layers(resnet.build)),
    Model(
        "ValuePrefixResNet",
        "resnet",
        "latent",
        ("conv",),
        _with_layers(value_prefix.build),
        (VALUE_PREFIX,),
        value_prefix.problems,
    ),
    Model("StochasticResNet", "resnet", "codes", ("conv",), chance_resnet.build),
    Model("BoardModel", "resnet", "frames", ("conv",), board_model.build, (), board_model.problems),
    *map(_of_layout, built_in_layouts()),
    Model("network.target", "custom", "latent", ("auto",), custom.build, (PARTS,)),
    Model("network.target", "custom", "changes", ("auto",), custom.build, (PARTS,)),
    Model(
        "ActionValueNetwork",
        "custom",
        "latent",
        ("auto",),
        _later(f"{_ACTION_VALUES}:build"),
        (ACTION_VALUES, PARTS),
        _later(f"{_ACTION_VALUES}:problems"),
    ),
)
"""The first row that supports a choice is built, so a row with more options goes further down."""


@dataclass(frozen=True, slots=True)
class Choice:
    """The model that a config asks for, with `auto` resolved."""

    backbone: str
    transition: str
    encoder: str
    options: tuple[Option, ...]

    @classmethod
    def of(cls, config: NetworkConfig, spec: NetworkSpec) -> "Choice":
        """Returns the choice that `config` makes for an environment."""
        name = config.encoder
        if isinstance(config, MLPConfig):
            name = choose_encoder(config, spec)
        elif name == "auto":
            name = _own_encoder(config.kind)
        known = dict.fromkeys(option for model in MODELS for option in model.options)
        options = tuple(option for option in known if option.is_on(config, spec))
        return cls(config.kind, config.built_transition, name, options)

    @property
    def model(self) -> Model | None:
        """The row that supports this choice, or None."""
        return next((model for model in MODELS if not self.changes_for(model)), None)

    def changes_for(self, model: Model) -> list[str]:
        """Returns the settings that would turn this choice into one that `model` supports."""
        changes = [option.off for option in self.options if option not in model.options]
        if self.transition != model.transition:
            changes.append(f"network.transition={model.transition}")
        if self.backbone != model.backbone:
            changes.append(f"network={model.backbone}")
        elif self.encoder not in model.encoders:
            changes.append(f"network.encoder={model.encoders[0]}")
        return changes


def _own_encoder(backbone: str) -> str:
    """Returns the only encoder of a backbone that offers no choice."""
    return next(model.encoders[0] for model in MODELS if model.backbone == backbone)


def unsupported(choice: Choice, spec: NetworkSpec) -> str:
    """Returns the error for a choice that no model supports, with the smallest changes that do."""
    has_image = len(spec.observation_shape) == 3
    fixes = [
        choice.changes_for(model)
        for model in MODELS
        # Do not advise what needs code, another kind of observation or a rare kind of game.
        if (model.backbone == choice.backbone or model.backbone in ("mlp", "resnet"))
        and (model.backbone != "resnet" or has_image)
        and (model.transition not in ("frames", "changes") or model.transition == choice.transition)
    ]
    minimal = [fix for fix in fixes if not any(set(other) < set(fix) for other in fixes)]
    advice = dict.fromkeys(" ".join(fix) for fix in sorted(minimal, key=len))
    chosen = [f"network.transition={choice.transition}", f"network.encoder={choice.encoder}"]
    return (
        f"network={choice.backbone} does not support "
        f"{', '.join([*chosen, *(option.label for option in choice.options)])} together; "
        f"set {', or '.join(advice)} (docs/configuration.md lists the supported models)"
    )


def num_chance_codes(config: NetworkConfig, spec: NetworkSpec) -> int:
    """Returns the outcomes of each chance node of the learned model; 0 if it has none."""
    transition = config.built_transition
    if (config.kind, transition) == ("mlp", "frames"):
        return frame_model.num_true_codes(spec)
    return config.num_chance_codes if transition == "codes" else 0
