"""Fits `algorithm=muzero` to a two-player game, from what random games show."""

import logging
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.config.legacy import transition_of
from muzero.config.networks import NUM_CHANCE_CODES, MLPConfig
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.interface import DERIVED, saved_interface, with_interface
from muzero.envs.registry import describe_env, make_rules, make_spec
from muzero.envs.task.board import to_plain
from muzero.envs.task.derive import Derived, derive, find_channels
from muzero.envs.task.random_play import play_randomly
from muzero.train.resolve import entities, games, legacy
from muzero.train.resolve.algorithm import algorithm_for, has_two_players
from muzero.train.resolve.board_size import board_size
from muzero.train.resolve.command import Command, Settings, group_settings, source_config

logger = logging.getLogger(__name__)

COUNTS_HIDDEN_SIZES = (128, 128)
_POOLING = ("global_pooling", "pooled_legality")
_WIDTHS = ("num_channels", "num_blocks", "head_channels", "head_hidden_size", *_POOLING)


def fit(command: Command) -> Command:
    """Adds the network and the settings that suit the game.

    Raises:
        ValueError: The task is neither a two-player game with discrete actions nor a grid or table.
    """
    if not has_two_players(command.composed):
        return entities.fit(command)
    name, reason = algorithm_for(command.composed)
    if name != "muzero":
        raise ValueError(
            "algorithm=muzero needs a two-player game with discrete actions, but "
            f"{reason}; use algorithm={name}"
        )
    command = command.restate("muzero", "search", "targets", "evaluation")
    if _is_backgammon(command.composed.env) and "env.frame_shape" not in command.stated:
        reason = "backgammon has no board to derive the mover's view from"
        command = command.choose({"env.encoding": "mover_view"}, reason)
    env = describe_env(command.config.env)
    is_free = "env.channels" not in command.stated and command.composed.init_from is None
    if is_free and not command.custom_file and (channels := find_channels(env)):
        reason = "the moves of random games fit that reading of the board"
        command = command.choose({"env.channels": channels}, reason)
        env = describe_env(command.config.env)
    spec, derived = make_spec(env), derive(env)
    command = command.note(f"{env.name}: random games show that {derived.summary}")
    if file := command.custom_file:
        command = command.note(
            f"Keeping the network and the settings that {file} may have set; network=board selects "
            "the board network"
        )
    else:
        source = source_config(command.composed)
        has_chance = _has_chance(env, derived) or _source_has(source, "has_chance")
        command = _fit_history(
            _fit_network(command, derived, has_chance), spec, derived, has_chance
        )
        command = _give_way(games.fit_training(command, spec, derived, has_chance))
        # The weights of a source that marks none have no input for that.
        if has_chance and (source is None or _source_has(source, "has_chance")):
            derived = derived.with_chance()
    if command.config.env.num_stacked_frames < derived.num_frames:
        logger.warning(
            "%s: a move can leave the position unchanged, and the network does not see such "
            "passes. If they can end the game, it needs %d stacked frames (env.num_stacked_frames)",
            env.name,
            derived.num_frames,
        )
    if command.composed.search.dynamics == "learned" and "search.dynamics" not in command.stated:
        condition = " (if its state can be copied)" if isinstance(env, GymConfig) else ""
        command = command.note(
            f"The search learns the rules. search.dynamics=rules lets it use those of {env.name} "
            f"instead{condition}, which usually plays better after the same time"
        )
    return command.with_derived(_plain(derived, command.composed))


def fit_board(config: Config, derived: Mapping[str, Any] | None) -> Config:
    """Saves the board in the description of the environment, and derives it if a recipe needs it.

    Args:
        derived: The entry that `fit` made, if any.
    """
    if derived is None and transition_of(config.network) == "changes":
        spec = make_spec(config.env)
        if spec.num_players == 2 and not spec.actions.is_row:
            found = derive(config.env)
            logger.info("%s: random games show that %s", spec.name, found.summary)
            derived = _plain(found, config)
    if derived is None:
        return config
    return replace(config, env=with_interface(config.env, **{DERIVED: derived}))


def _plain(derived: Derived, config: Config) -> dict[str, Any]:
    source = source_config(config)
    if derived.board and source is not None and source is not config:  # its weights fix the planes
        board = replace(derived.board, counts_passes=_source_has(source, "counts_passes"))
        derived = derived._replace(board=board)
    parts = {"board": derived.board, "counts": derived.counts, "symmetries": derived.symmetries}
    return {name: to_plain(part) for name, part in parts.items() if part is not None}


def _is_backgammon(env: EnvConfig) -> bool:
    return isinstance(env, OpenSpielConfig) and env.game.partition("(")[0] == "backgammon"


def _has_chance(env: EnvConfig, derived: Derived) -> bool:
    if not isinstance(env, GymConfig):
        return make_rules(env).num_outcomes > 0
    if env.stochastic is not None:
        return env.stochastic
    if has_passes := derived.num_frames > 1:  # in one frame, the end after a pass looks random
        env = describe_env(replace(env, num_stacked_frames=derived.num_frames))
    return play_randomly(env, 1.0, compares_stacks=has_passes).stochastic


def _fit_network(command: Command, derived: Derived, has_chance: bool) -> Command:
    """Adds a network that predicts what a move changes, or else one with a latent model."""
    config, given, source = command.composed, command.given, source_config(command.composed)
    if given.get("network") == "board" and transition_of(config.network) == "changes":
        pooling = {f"network.{x}": getattr(source and source.network, x, True) for x in _POOLING}
        return command.choose(pooling, "the network reads a board")
    learns_model = config.search.dynamics == "learned"
    # With the rules, a plain MLP is faster, and is enough unless numbers are one-hot.
    is_one_hot = derived.counts is not None and derived.counts.is_one_hot
    has_counts = derived.counts is not None and (learns_model or is_one_hot or source is not None)
    if "experiment" in given:
        return command.note(f"Keeping the network of experiment={given['experiment']}")
    if reason := legacy.why_latent_network(command, has_counts=has_counts):
        return _latent_network(command, reason, has_chance)
    if config.env.num_stacked_frames > 1 and source is None:
        return _latent_network(command, "env.num_stacked_frames is above 1", has_chance)
    if has_chance and learns_model and (reason := legacy.why_chance_codes(command)):
        return _latent_network(command, reason, has_chance)
    if has_counts and derived.num_frames > 1 and _may_stack_frames(command):
        return _latent_network(command, "counts do not show the passes that end a game", has_chance)
    if has_counts:
        counts: Settings = {"network.transition": "changes"}
        if config.network.size is None:
            sizes = getattr(source and source.network, "hidden_sizes", COUNTS_HIDDEN_SIZES)
            counts["network.hidden_sizes"] = list(sizes)
        return command.insist(counts, "the observation is a list of counts")
    if derived.board is None:
        return _latent_network(command, "the actions are not played on a board", has_chance)
    reason = "the actions are played on a board"
    if source is not None:
        widths = {f"network.{name}": getattr(source.network, name) for name in _WIDTHS}
        reason += ", and the weights of init_from have these widths"
    else:
        widths, budget = board_size(command)
        reason += f", and the budget is worth {budget}"
    if config.network.size is not None:
        widths = {f"network.{name}": widths[f"network.{name}"] for name in _POOLING}
    return command.choose({"network": "board"} | widths, reason)


def _source_has(source: Config | None, flag: str) -> bool:
    """Returns whether the board or the counts of `init_from` have this flag set."""
    parts = saved_interface(source.env).get(DERIVED, {}) if source else {}
    return any(part.get(flag) for part in parts.values())


def _may_stack_frames(command: Command) -> bool:
    config = command.composed
    is_new = config.init_from is None and not config.data.paths
    return is_new and "env.num_stacked_frames" not in command.stated


def _fit_history(command: Command, spec: EnvSpec, derived: Derived, has_chance: bool) -> Command:
    """Shows the network the last moves, if the game has passes or turns of several parts."""
    config = command.config
    has_board = games.has_board_network(config)
    takes_history = has_board or transition_of(config.network) in ("latent", "codes")
    if not (_may_stack_frames(command) and takes_history):
        return command
    if derived.num_frames > config.env.num_stacked_frames:
        reason = "a move can leave the position unchanged, so one frame does not show a pass"
        settings: Settings = {"env.num_stacked_frames": derived.num_frames}
        if has_chance and isinstance(config.env, GymConfig) and not has_board:
            settings["env.stochastic"] = True  # the later probe finds no chance in stacked frames
        return command.choose(settings, reason)
    if has_board and spec.turn_order == "repeated":
        reason = "a player may move twice in a row, and the first move can restrict the second"
        return command.choose({"env.num_stacked_frames": 2}, reason)
    return command


def _latent_network(command: Command, reason: str, has_chance: bool) -> Command:
    config, given = command.composed, command.given
    if transition_of(config.network) != "changes":
        command = command.note(f"The network has a latent model, because {reason}")
    if "network" in given:
        return command
    named = {name.split(".")[1] for name in given if name.startswith("network.")}
    # Otherwise the command was written for the network that it has.
    if named <= {"size"} and isinstance(config.network, MLPConfig):
        command = command.choose({"network": "mlp_residual"}, "a move changes few features")
    chooses_model = named & {"transition", "encoder", "num_channels", "memory", "transition_size"}
    learns_chance = has_chance and config.search.dynamics == "learned"
    if learns_chance and isinstance(config.env, OpenSpielConfig) and not chooses_model:
        codes = {"network.num_chance_codes": NUM_CHANCE_CODES, "network.encoder": "flat"}
        command = command.choose(codes, "the model learns the chance outcomes")
    return command


def _give_way(command: Command) -> Command:
    """Resets each automatic setting that conflicts with the command to the schema's default."""
    conflicts = problems(command.config)
    for name in group_settings("algorithm", "muzero") | command.chosen:
        section, _, leaf = name.partition(".")
        if not conflicts or not leaf or section in ("env", "network") or name in command.stated:
            continue
        part = getattr(command.config, section)
        default = getattr(type(part)(), leaf)
        remaining = problems(replace(command.config, **{section: replace(part, **{leaf: default})}))
        if len(remaining) < len(conflicts):
            solved = next(each for each in conflicts if each not in remaining)
            command = command.choose({name: default}, f"otherwise {solved.partition(';')[0]}")
            conflicts = remaining
    return command
