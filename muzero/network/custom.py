"""Builds the network class that `network.target` names."""

import inspect
from copy import deepcopy
from dataclasses import replace

from muzero.config.networks import CustomNetworkConfig, NetworkConfig
from muzero.envs.base import EnvSpec
from muzero.envs.named_objects import load_named
from muzero.layouts.base import Layout
from muzero.layouts.custom import CustomLayout
from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.chance import StochasticNetwork
from muzero.network.changes.scalar import ScalarNetwork
from muzero.network.encoder import CustomEncoder, EncoderNetwork
from muzero.network.support import Support

_MODEL_METHODS = ("scaled", "features", "represent", "step", "predict", "unroll")


def build(
    config: CustomNetworkConfig, spec: NetworkSpec, value_support: Support, reward_support: Support
) -> MuZeroNetwork:
    """Returns `Class(spec, value_support=..., reward_support=..., **config.kwargs)`.

    Raises:
        ValueError: The class cannot be found, is not a network, or does not take these arguments.
    """
    setting = f"network.target={config.target}"
    target = load_named(config.target, "network.target")
    supports = {"value_support": value_support, "reward_support": reward_support}
    if layout_class(config) is not None:
        return _of_layout(config, spec, supports)
    if not (isinstance(target, type) and issubclass(target, MuZeroNetwork)):
        raise ValueError(
            f"{setting} must be a subclass of muzero.network.MuZeroNetwork; "
            "to replace only the encoder, subclass muzero.network.EncoderNetwork"
        )
    if issubclass(target, StochasticNetwork):
        raise ValueError(f"{setting}: custom networks with chance codes are not supported")
    if issubclass(target, ScalarNetwork) != config.is_scalar:
        raise ValueError(
            f"{setting}: a subclass of muzero.network.ScalarNetwork, and no other class, trains "
            "with algorithm=muzero and network.transition=changes, for one player"
        )
    if inspect.isabstract(target):
        raise ValueError(f"{setting} must define {', '.join(sorted(target.__abstractmethods__))}")
    signature = inspect.signature(target.__init__)
    try:
        signature.bind(None, spec, **supports, **config.kwargs)
    except TypeError as error:
        raise ValueError(
            f"{setting} is called with (spec, value_support=..., reward_support=...) and "
            f"network.kwargs={config.kwargs}, which its __init__ does not accept: {error}"
        ) from error
    network: MuZeroNetwork = target(spec, **supports, **deepcopy(config.kwargs))  # type: ignore[call-arg]
    if not getattr(network, "latent_shape", None):
        raise ValueError(
            f"{setting} must set self.latent_shape to the shape of one latent state, such as (64,)"
        )
    network.latent_shape = tuple(network.latent_shape)
    network.spec = spec
    network.reward_support = reward_support
    if not isinstance(network, ScalarNetwork):
        network.value_support = value_support
    return network


def is_layout(config: NetworkConfig) -> bool:
    """Returns whether the config names a custom layout of `algorithm=muzero`."""
    if not isinstance(config, CustomNetworkConfig):
        return False
    target = load_named(config.target, "network.target")
    return isinstance(target, type) and issubclass(target, ScalarNetwork | Layout)


def layout_class(config: NetworkConfig) -> type[Layout] | None:
    """Returns the user's `Layout` that `network.target` names, if it names one."""
    if not isinstance(config, CustomNetworkConfig):
        return None
    target = load_named(config.target, "network.target")
    return target if isinstance(target, type) and issubclass(target, Layout) else None


def with_user_layout(spec: EnvSpec, config: NetworkConfig) -> EnvSpec:
    """Replaces the saved fields of a user's layout by an instance of its class."""
    saved = spec.state_layout
    if not isinstance(saved, CustomLayout) or saved.fields is None:
        return spec
    layout = layout_class(config)
    return spec if layout is None else replace(spec, state_layout=layout.from_plain(saved.fields))


def _of_layout(
    config: CustomNetworkConfig, spec: NetworkSpec, supports: dict[str, Support]
) -> ScalarNetwork:
    layout = spec.state_layout
    if not isinstance(layout, Layout) or not config.is_scalar:
        raise ValueError(
            f"network.target={config.target} is a layout, which needs algorithm=muzero and "
            "network.transition=changes, for one player"
        )
    network = layout.build(config, spec, **supports)
    if not isinstance(network, ScalarNetwork) or network.state_size != layout.size:
        raise ValueError(
            f"network.target={config.target}: build must return a muzero.network.ScalarNetwork "
            f"whose state_size is the layout's size, {layout.size}"
        )
    return network


def build_encoder(
    config: CustomNetworkConfig, spec: NetworkSpec, **supports: Support
) -> CustomEncoder:
    """Returns the encoder of the class that `build` creates.

    Raises:
        ValueError: As `build` does, or the class customizes more than its encoder.
    """
    network = build(config, spec, **supports)
    start = (
        f"network.target={config.target}: action values use only the encoder of an EncoderNetwork"
    )
    if not isinstance(network, EncoderNetwork):
        raise ValueError(
            f"{start}; subclass muzero.network.EncoderNetwork, or use algorithm=latent"
        )
    lost = [
        name
        for name in _MODEL_METHODS
        if getattr(type(network), name) is not getattr(EncoderNetwork, name)
    ]
    lost += [f"auxiliary_losses[{name!r}]" for name in network.auxiliary_losses]
    if lost:
        raise ValueError(f"{start}, and would ignore its {', '.join(lost)}; use algorithm=latent")
    return CustomEncoder(network)
