"""What each model requires of a command. The algorithm is chosen from it before any is fitted."""

from collections.abc import Mapping
from dataclasses import fields
from typing import NamedTuple

from muzero.config.algorithms import ALGORITHMS, FEATURES
from muzero.config.checks import layouts
from muzero.config.checks.single import default_of, value_of
from muzero.config.networks import FRAMES_SETTINGS
from muzero.config.schema import NETWORKS
from muzero.layouts.base import BaseLayout, Layout, TrackedLayout
from muzero.train.resolve.command import Command, as_text, given_settings

Supported = Mapping[str, tuple[object, ...]]
"""The supported values by setting or group. Null, which asks for a choice, is always supported."""
DEFAULT = object()
"""Stands for the schema's default."""


class Requirements(NamedTuple):
    """The settings for which a model supports only some values."""

    backbone: str
    """The kind of `network`, which has to have every such setting of the command."""
    always: Supported
    """They apply whichever file or override sets the value."""
    stated: Supported
    """They apply to overrides only, since the model replaces or ignores the values of presets."""


def features_off(algorithm: str) -> Supported:
    """Returns the values that turn off the features which an algorithm lacks."""
    lacking = (FEATURES[x] for x in FEATURES if not ALGORITHMS[algorithm].supports(x))
    return {name: (value,) for feature in lacking for name, value in feature.off.items()}


def defaults(*names: str) -> Supported:
    """Returns that these settings have to keep their defaults."""
    return dict.fromkeys(names, (DEFAULT,))


_CHANGES = {
    **defaults("network.num_chance_codes", "network.projection_size", "network.memory"),
    **defaults("network.latent_size", "network.residual_dynamics"),
    **defaults("network.num_dynamics_blocks", "network.spatial_policy", *FRAMES_SETTINGS),
    "network.transition": ("changes",),
}
_ONE_PLAYER = {
    **defaults(*layouts.OF_UNROLLS, *layouts.OF_STORED_TARGETS),
    **defaults(*ALGORITHMS["action_values"].own_settings),
    "learner.num_unroll_steps": (1,),
    "network.norm": ("batch",),
    "search.root_value": ("policy",),
    "targets.bootstrap": ("search",),
    "env.stochastic": (False,),
    "env.normalize_observations": (False,),
}
# Only chance codes let a search or an unroll continue after an afterstate.
_AFTERSTATES = {
    **defaults("learner.afterstate_value_loss_weight", "learner.commitment_loss_weight"),
    **defaults("learner.chance_loss_weight", "selfplay.reuse_subtree"),
    **dict.fromkeys(("search.max_depth", "selfplay.max_depth", "learner.num_unroll_steps"), (1,)),
    "env.stochastic": (False,),
}
_OF_SEARCH_VALUES = ("targets.td_lambda", "targets.correction")
"""With another `targets.bootstrap`, the latent model does not support them either."""
CHANCE_CODES = Requirements(
    "mlp",
    defaults("selfplay.reuse_subtree", "search.num_sampled_actions", "runtime.inference"),
    {},
)


def of_layout(layout: BaseLayout, *, has_afterstates: bool = False) -> Requirements:
    """Returns the requirements of `algorithm=muzero` with this layout."""
    backbone, encoder = ("custom", "auto") if layout.model is None else layout.model[1:3]
    always = dict(features_off("muzero"))
    stated = {**_CHANGES, "network": ("mlp",) if backbone == "mlp" else ()}
    stated["network.encoder"] = (encoder, "auto")
    if isinstance(layout, Layout):
        always |= {name: (value,) for name, value in layouts.SINGLE_PLAYER.items()}
        stated |= _ONE_PLAYER | {"network.encoder": (encoder,)}
        del stated["learner.imagination_weight"]  # which both algorithms read
    if isinstance(layout, TrackedLayout) or layout.model is None:
        always["search.dynamics"] = ("learned",)
    return Requirements(backbone, always, stated | (_AFTERSTATES if has_afterstates else {}))


def why_unmet(command: Command, requirements: Requirements) -> str | None:
    """Returns a clause that names a setting which the model does not support, or None.

    A command that only this model can follow gets it anyway. Validation then reports its conflicts.
    """
    config = command.composed
    typed = given_settings(command.composer.overrides)
    own = _network_settings(requirements.backbone)
    others = _network_settings(config.network.kind)
    if requirements.backbone != "mlp":  # action values may come next
        others |= _network_settings("mlp")
    if config.network.reads_layout or typed.keys() & (own - others):
        return None

    for name in typed:
        if name in _OF_SEARCH_VALUES and config.targets.bootstrap != "search":
            continue
        if name in others - own or not _is_supported(command, name, requirements.stated):
            return command.quoted(name)
    return why_unsupported(command, requirements.always)


def why_unsupported(command: Command, supported: Supported) -> str | None:
    """Returns a clause that names a value which is not supported, whatever has set it, or None."""
    for name in supported:
        if not _is_supported(command, name, supported):
            if name in command.given:
                return command.quoted(name)
            return f"the command has {name}={as_text(value_of(command.composed, name))}"
    return None


def of_reanalyzed_batches(command: Command) -> Supported:
    """Returns the requirements of `reanalyze=sampled`, as far as the command leaves it on."""
    if command.turns_reanalyze_off:
        return {}
    gate = {} if "reanalyze.positions" in command.given else {"gatekeeping.interval": (0,)}
    return {"search.dynamics": ("learned",), **gate}


def of_data_efficient(command: Command) -> Supported:
    """Returns the requirements of the `data_efficient` presets, which train a latent model."""
    return {
        **of_reanalyzed_batches(command),
        "network.transition": ("auto", "latent", "codes", "frames"),
        "network.action_values": (False,),
        "replay.error_buffer": (None,),  # it would have to suit their replay ratio
    }


def _network_settings(backbone: str) -> set[str]:
    return {f"network.{each.name}" for each in fields(NETWORKS[backbone])}


def _is_supported(command: Command, name: str, supported: Supported) -> bool:
    if name not in supported:
        return True
    if "." not in name:
        return command.given[name] in supported[name]
    if (value := value_of(command.composed, name)) is None:
        return True
    default = default_of(command.composed, name)
    return value in [default if each is DEFAULT else each for each in supported[name]]
