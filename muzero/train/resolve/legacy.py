"""The words of a command that select the latent model, as they did in released versions.

Everywhere else the task decides the algorithm. Each function returns a reason that names the
setting, or None.
"""

from collections.abc import Collection, Sequence
from dataclasses import fields
from operator import attrgetter

from muzero.config.checks.action_values import LATENT_ONLY
from muzero.config.legacy import transition_of
from muzero.config.networks import ResNetConfig
from muzero.config.schema import Config
from muzero.envs.interface import DERIVED, SUPPORT_SETTINGS, saved_interface
from muzero.train.resolve.command import (
    Command,
    as_overrides,
    given_settings,
    group_settings,
    source_config,
)

_ADAPTERS = ("gym", "envpool", "atari", "minatar", "open_spiel", "pettingzoo")
"""The other options of `env` are presets, with settings for the latent model."""
_TASK_RECIPES = (
    *("connect_four", "dm_control_100k", "dots_and_boxes", "go_5x5", "gomoku", "hex"),
    *("mancala", "othello"),
)
_LENGTHS = ("replay.max_env_steps", "learner.num_steps", "evaluation.interval")
"""What such a recipe may state about its training."""
OPTIONS_OF_ACTION_VALUES = {"network": "mlp", "targets": "td", "reanalyze": "off"}
"""Action values select these anyway. The other options of these groups are the latent model's."""
_NETWORK_OF_ACTION_VALUES = (
    *("size", "hidden_sizes", "embedding_size", "observes_mask", "relative_scales"),
    *("encoder", "num_channels", "downsample", "view_radius", "memory"),
)
_SUPPORTS = {name.removeprefix("network.") for name in SUPPORT_SETTINGS}
_NETWORK_OF_COUNTS = {"size", "hidden_sizes", "norm", "transition"} | _SUPPORTS
_NETWORK_OF_BOARDS = {each.name for each in fields(ResNetConfig)} - {
    *("encoder", "downsample", "transition_size", "num_chance_codes", "projection_size"),
    *("num_dynamics_blocks", "spatial_policy", "value_prefix_size", "stem"),
}
_OF_CHANCE_CODES = (
    *("search", "search.kind", "search.max_depth", "selfplay.max_depth", "selfplay.reuse_subtree"),
    *("learner.num_unroll_steps", "learner.chance_loss_weight", "learner.commitment_loss_weight"),
    *("learner.afterstate_value_loss_weight", "env.stochastic"),
)
_NOT_FOR_GRIDS = (
    *("network", "targets", "reanalyze", "env.normalize_observations", "env.previous_action"),
    *("env.info_keys", "learner.num_unroll_steps", "learner.novelty_bonus", "learner.max_shift"),
    *("learner.intensity_noise", "env.stochastic"),
)
"""Prefixes of settings and groups. The next two list the exceptions."""
_OPTIONS_OF_GRIDS = {
    "network": ("grid", "table"),
    "reanalyze": ("on", "off"),
    "reanalyze.positions": ("imagined",),
}
_SETTINGS_OF_GRIDS = (
    *("network.size", "targets.discount", "reanalyze.horizon", "reanalyze.imagined_per_sample"),
    *("reanalyze.max_share", "reanalyze.batch_size", "reanalyze.num_simulations"),
)


def without_task_recipe(config: Config, overrides: Sequence[str]) -> Sequence[str]:
    """Replaces a built-in recipe that states only a task and any budget by the equivalent command.

    Unlike other recipes, it leaves the algorithm to the task.
    """
    if (recipe := given_settings(overrides).get("experiment", "")) not in _TASK_RECIPES:
        return overrides
    others = [each for each in overrides if "experiment" not in given_settings([each])]
    stated = group_settings("experiment", recipe)
    lengths = as_overrides({name: attrgetter(name)(config) for name in _LENGTHS if name in stated})
    if "replay.max_env_steps" in stated:  # a preset in `others` then selects the latent model
        return [f"env={config.env.kind}", *lengths, *others]
    return [*lengths, *others, f"env={config.env.kind}"]


def why_latent(command: Command) -> str | None:
    """Returns why the command uses the latent model whatever its task."""
    given = command.given
    if "experiment" in given:
        return f"the recipe experiment={given['experiment']} states how to train"
    if given.get("env") not in _ADAPTERS:
        return f"the preset env={given.get('env', 'tictactoe')} states how to train"
    if given.get("data_efficient", "off") != "off":
        return f"the preset data_efficient={given['data_efficient']} states how to train"
    return "the command has recorded data (data.paths)" if command.config.data.paths else None


def why_not(algorithm: str, command: Command) -> str | None:
    """Returns why the command uses the latent model instead of its task's `algorithm`."""
    rule = {"action_values": _why_not_action_values, "muzero": _why_not_muzero}.get(algorithm)
    return rule(command) if rule else None


def _why_not_action_values(command: Command) -> str | None:
    config, shared = command.config, set(_NETWORK_OF_ACTION_VALUES)
    if (source := source_config(config)) is not None:
        if not source.network.has_action_values:
            return f"init_from={config.init_from} has a latent model"
        shared |= _SUPPORTS
    for name, value in command.given.items():
        is_off = name == "reanalyze.fresh_fraction" and config.reanalyze.fresh_fraction == 0.0
        if (
            OPTIONS_OF_ACTION_VALUES.get(name, value) != value
            or name in LATENT_ONLY
            or (name.startswith(("reanalyze.", "data.")) and not is_off)
            or (name == "env.stochastic" and getattr(config.env, "stochastic", None) is not False)
            or (name == "search.dynamics" and config.search.dynamics == "rules")
        ):
            return f"the command sets {name}={value}"
    return _other_network_setting(command, shared)


def why_not_entities(command: Command) -> str | None:
    """Returns why a grid or table keeps the algorithm that released versions gave the command.

    It does so if a setting was written for another network, or for targets from real returns.
    """
    config, source = command.config, source_config(command.config)
    if source is not None and not source.network.has_entities:
        return f"init_from={config.init_from} has another network"
    if command.custom_file:
        return f"the custom file {command.custom_file} may state how to train"
    for name, value in command.given.items():
        is_known = value in _OPTIONS_OF_GRIDS.get(name, ()) or name in _SETTINGS_OF_GRIDS
        if not is_known and (name.startswith(_NOT_FOR_GRIDS) or name in LATENT_ONLY):
            return f"the command sets {name}={value}"
    return None


def _why_not_muzero(command: Command) -> str | None:
    source = source_config(command.config)
    if source is not None and DERIVED not in saved_interface(source.env):
        return f"init_from={command.config.init_from} has a latent model"
    return command.custom_file and f"the custom file {command.custom_file} may state how to train"


def why_latent_network(command: Command, *, has_counts: bool) -> str | None:
    """Returns why `algorithm=muzero` keeps its other settings, but learns a latent model.

    Args:
        has_counts: Whether its own network would read counts instead of a board.
    """
    config, given = command.config, command.given
    source = source_config(config)
    if source is not None and transition_of(source.network) != "changes":
        return f"init_from={config.init_from} has one"
    is_inherited = source and source.env.num_stacked_frames == config.env.num_stacked_frames
    for name, needs_latent in (
        ("network", given.get("network") != ("mlp" if has_counts else "board")),
        ("network.transition", given.get("network.transition") != "changes"),
        ("env.num_stacked_frames", config.env.num_stacked_frames > 1 and not is_inherited),
        ("env.ownership", getattr(config.env, "ownership", False)),
        ("learner.latent_loss_weight", config.learner.latent_loss_weight > 0.0),
    ):
        if needs_latent and name in given:
            return f"the command sets {name}={given[name]}"
    return _other_network_setting(command, _NETWORK_OF_COUNTS if has_counts else _NETWORK_OF_BOARDS)


def why_chance_codes(command: Command) -> str | None:
    """Returns why a game with chance keeps the latent model, whose search has chance nodes."""
    if "network.transition" in command.given or command.config.init_from is not None:
        return None
    for name, value in command.given.items():
        if name in _OF_CHANCE_CODES or name.startswith("network"):
            return f"the command sets {name}={value} in a game with chance"
    return None


def _other_network_setting(command: Command, supported: Collection[str]) -> str | None:
    for name, value in command.given.items():
        if name.startswith("network.") and name.split(".")[1] not in supported:
            return f"the command sets {name}={value}"
    return None
