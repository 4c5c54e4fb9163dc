"""Chooses the configuration of a two-player game that the command names no recipe for."""

import logging
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import fields, replace
from typing import Any

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.config.legacy import transition_of
from muzero.config.networks import NUM_CHANCE_CODES, MLPConfig, ResNetConfig
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.boards.board import to_plain
from muzero.envs.boards.derive import Derived, derive
from muzero.envs.interface import DERIVED, SUPPORT_SETTINGS, saved_interface, with_interface
from muzero.envs.random_play import play_randomly
from muzero.envs.registry import describe_env, make_rules, make_spec
from muzero.train.resolve.command import (
    Recompose,
    Settings,
    as_overrides,
    given_settings,
    source_config,
    stated_settings,
)

logger = logging.getLogger(__name__)


ADAPTERS = ("open_spiel", "gym", "pettingzoo")
METHODS = ("algorithm", "experiment", "data_efficient", "reanalyze", "data.paths")
"""A command with one of these states how to train."""
EVALUATION_SIMULATIONS = 64
SHARED: Settings = {
    "search.num_simulations": 8,
    # With fixed bounds, the small value differences of a few simulations hardly sharpen the policy.
    "search.normalization": "siblings",
    "search.min_value_range": 0.01,
    "search.root_value": "policy",
    "search.bfloat16": "null",
    "selfplay.num_games": 256,
    "selfplay.weights_interval": 10,
    "targets.discount": 1.0,
    "targets.bootstrap": "search",
    "targets.td_steps": 64,
    "targets.td_lambda": 0.8,
    "replay.capacity": 60_000,
    "replay.samples_per_insert": 2.0,
    "learner.num_steps": 20_000,
    "learner.batch_size": 256,
    "learner.num_unroll_steps": 1,
    "learner.learning_rate": 3e-3,
    "learner.warmup_steps": 50,
    "learner.average_decay": 0.98,
    "learner.value_loss_weight": 1.0,
    "learner.reward_loss_weight": 1.0,
    "learner.weight_decay": 1e-4,
    "runtime.overlap": "true",
    "evaluation.interval": 5_000,
    "evaluation.num_simulations": EVALUATION_SIMULATIONS,
}
WITH_BOARD_NETWORK: Settings = {
    # Outcomes are noisy labels, so new games teach more than repeated ones.
    "replay.samples_per_insert": 1.0,
    "learner.num_steps": 5_000,
    "learner.batch_size": 128,
    "learner.learning_rate": 8e-3,
    "evaluation.interval": 1_250,
}
WITH_OTHER_NETWORK: Settings = {"learner.batch_size": 64, "learner.learning_rate": 4e-3}
WITH_LATENT_MLP: Settings = {
    "search.num_simulations": 16,
    "replay.capacity": 200_000,
    "learner.num_unroll_steps": 4,
}
OPENING_FRACTION, OPENING_LENGTH, MAX_OPENING_MOVES = 0.9, 0.7, 16
"""Random openings last up to `OPENING_LENGTH` of a random game. Values are learned from the end
of the game backwards, and random moves reach it cheaply.
"""
LONG_RUN_MINUTES = 90
"""From this budget on, the network is deeper."""
MAX_POLICY_ENTRIES = 100_000_000
"""Limits the replay capacity of games with thousands of actions, to 400 MB of policy targets."""
COUNTS_HIDDEN_SIZES = (128, 128)
_OF_COUNTS = {"size", "hidden_sizes", "norm", "transition"} | {
    name.removeprefix("network.") for name in SUPPORT_SETTINGS
}
"""The network settings that do not ask for a latent model."""
_OF_THE_SEARCH = {
    *("search", "search.kind", "search.max_num_considered_actions", "search.num_sampled_actions"),
    *("search.num_simulations", "search.max_depth", "selfplay.num_simulations"),
    *("selfplay.max_depth", "selfplay.progressive_simulations", "selfplay.fast_simulations"),
}
_WIDTHS = ("num_channels", "num_blocks", "head_channels", "head_hidden_size", "global_pooling")


def choose_board_settings(
    config: Config, overrides: Sequence[str], recompose: Recompose
) -> Config | None:
    """Returns the derived config of a two-player game, or None if the command gets none.

    Args:
        config: Composed from `overrides`, which take precedence.
        recompose: Composes the config from additional overrides followed by `overrides`.
    """
    given = given_settings(overrides)
    if given.get("env") not in ADAPTERS or given.keys() & METHODS or problems(config):
        return None
    stated, source = stated_settings(given), source_config(config)
    if stated is None or (source is not None and DERIVED not in saved_interface(source.env)):
        return None
    if isinstance(config.env, GymConfig) and not _has_two_players(config.env):
        return None
    encoding = _encoding(config.env, stated)
    env = describe_env((recompose(as_overrides(encoding)) if encoding else config).env)
    spec = make_spec(env)
    if not _is_board_game(spec):
        return None
    derived, has_chance = derive(env), _has_chance(env)
    network = _network(config, given, spec, derived, has_chance, source)
    settings = _settings(config, spec, derived, network)
    settings |= network | encoding
    if not stated & _OF_THE_SEARCH:
        settings |= _search_settings(config, spec, derived, has_chance=has_chance)
    if "search.num_simulations" in stated:  # it is also the default of evaluations
        del settings["evaluation.num_simulations"]
    chosen = _compatible({k: v for k, v in settings.items() if k not in stated}, recompose)
    logger.info("%s: random games show that %s", env.name, derived.summary)
    logger.info(
        "Using settings for a two-player game (algorithm=latent keeps the plain defaults): %s",
        " ".join(chosen),
    )
    if config.search.dynamics == "learned" and "search.dynamics" not in stated:
        logger.info(
            "The search learns the rules. search.dynamics=rules lets it use those of %s instead%s, "
            "which usually plays better after the same time",
            env.name,
            " (if its state can be copied)" if isinstance(env, GymConfig) else "",
        )
    config = recompose(chosen)
    return replace(config, env=with_interface(config.env, **{DERIVED: _plain(derived)}))


def fit_board(config: Config, derived: Mapping[str, Any] | None) -> Config:
    """Saves the board in the description of the environment, and derives it if a recipe needs it.

    Args:
        derived: The entry that `choose_board_settings` made, if any.
    """
    if derived is None and transition_of(config.network) == "changes":
        spec = make_spec(config.env)
        if _is_board_game(spec):
            found = derive(config.env)
            logger.info("%s: random games show that %s", spec.name, found.summary)
            derived = _plain(found)
    if derived is None:
        return config
    return replace(config, env=with_interface(config.env, **{DERIVED: derived}))


def _has_two_players(env: GymConfig) -> bool:
    """Decides without the checks of `describe_env`, which a single-player run would repeat."""
    if env.num_players == 2 or (env.factory is None and ":" not in env.id):
        return env.num_players == 2
    from muzero.envs.gym.creation import make_gym  # other environments need no Gymnasium
    from muzero.envs.gym.pettingzoo import AECAdapter

    with closing(make_gym(env)) as made:
        return isinstance(made.unwrapped, AECAdapter)


def _is_board_game(spec: EnvSpec) -> bool:
    return spec.num_players == 2 and not spec.actions.is_row


def _plain(derived: Derived) -> dict[str, Any]:
    parts = {"board": derived.board, "counts": derived.counts, "symmetries": derived.symmetries}
    return {name: to_plain(part) for name, part in parts.items() if part is not None}


def _encoding(env: EnvConfig, stated: set[str]) -> Settings:
    """Returns the mover's view of backgammon, which has no board to derive it from."""
    is_backgammon = isinstance(env, OpenSpielConfig) and env.game.partition("(")[0] == "backgammon"
    is_free = not stated & {"env.encoding", "env.frame_shape"}
    return {"env.encoding": "mover_view"} if is_backgammon and is_free else {}


def _has_chance(env: EnvConfig) -> bool:
    if isinstance(env, GymConfig):
        return play_randomly(env, 1.0).stochastic if env.stochastic is None else env.stochastic
    return make_rules(env).num_outcomes > 0


def _network(
    config: Config,
    given: Mapping[str, str],
    spec: EnvSpec,
    derived: Derived,
    has_chance: bool,
    source: Config | None,
) -> Settings:
    """Returns the network's preset and settings; nothing if the command chooses the network."""
    if given.get("network") == "board" and transition_of(config.network) == "changes":
        return {
            "network.global_pooling": getattr(source and source.network, "global_pooling", True)
        }
    if "network" in given:
        return {}
    learns_chance = has_chance and config.search.dynamics == "learned"
    named = {name.split(".")[1] for name in given if name.startswith("network.")}
    allowed = {each.name for each in fields(ResNetConfig)} - {
        *("encoder", "downsample", "transition_size", "num_chance_codes", "projection_size"),
        *("num_dynamics_blocks", "spatial_policy", "value_prefix_size", "stem"),
    }
    suits_changes = (
        spec.num_stacked_frames == 1
        and given.get("network.transition", "changes") == "changes"
        and (not learns_chance or "network.transition" in given)
        and config.learner.latent_loss_weight == 0.0
        and not getattr(config.env, "ownership", False)
        and (source is None or transition_of(source.network) == "changes")  # its weights decide
    )
    # With the rules, a plain MLP is enough, and its inference is compiled.
    needs_model = config.search.dynamics == "learned" or source is not None
    if suits_changes and needs_model and derived.counts is not None and named <= _OF_COUNTS:
        counts: Settings = {"network.transition": "changes"}
        if config.network.size is None:
            sizes = getattr(source and source.network, "hidden_sizes", COUNTS_HIDDEN_SIZES)
            counts["network.hidden_sizes"] = str(list(sizes)).replace(" ", "")
        return counts
    if suits_changes and derived.board is not None and named <= allowed:
        widths: Settings = {"num_channels": 32, "num_blocks": 2, "global_pooling": True}
        if source is not None:
            widths = {name: getattr(source.network, name) for name in _WIDTHS}
        elif (config.runtime.minutes or 0.0) >= LONG_RUN_MINUTES:
            widths["num_blocks"] = 4
        if config.network.size is not None:
            widths = {"global_pooling": widths["global_pooling"]}
        return {"network": "board"} | {f"network.{name}": x for name, x in widths.items()}
    settings: Settings = {"network": "mlp_residual"}
    if named - {"size"} or not isinstance(config.network, MLPConfig):
        settings = {}  # the command was written for the network that it has
    chooses_model = named & {"transition", "encoder", "num_channels", "memory", "transition_size"}
    if learns_chance and isinstance(config.env, OpenSpielConfig) and not chooses_model:
        settings |= {"network.num_chance_codes": NUM_CHANCE_CODES, "network.encoder": "flat"}
    return settings


def _settings(config: Config, spec: EnvSpec, derived: Derived, network: Settings) -> Settings:
    """Returns all settings except those of the `network`."""
    settings, transition = (
        dict(SHARED),
        network.get("network.transition", config.network.transition),
    )
    if "network.global_pooling" in network:
        settings |= WITH_BOARD_NETWORK
    elif not isinstance(config.network, MLPConfig):
        settings |= WITH_OTHER_NETWORK
    elif transition != "changes" and config.search.dynamics == "learned":
        settings |= WITH_LATENT_MLP
    if num_moves := min(round(OPENING_LENGTH * derived.game_length), MAX_OPENING_MOVES):
        settings["selfplay.opening_fraction"] = OPENING_FRACTION
        settings["selfplay.max_opening_moves"] = num_moves
    most = max(MAX_POLICY_ENTRIES // spec.num_actions, 10_000)
    settings["replay.capacity"] = max(
        min(settings["replay.capacity"], most), 4 * config.replay.min_size
    )
    return settings


def _search_settings(
    config: Config, spec: EnvSpec, derived: Derived, *, has_chance: bool
) -> Settings:
    """Trades the search's depth for breadth in the games where depth is expensive."""
    if has_chance and config.search.dynamics == "rules":  # each action averages over its outcomes
        count = min(spec.num_actions, SHARED["search.num_simulations"])
        return {
            "selfplay.max_depth": 1,
            "selfplay.num_simulations": count,
            "search.max_num_considered_actions": count,
        }
    if derived.branching_factor > EVALUATION_SIMULATIONS:  # a few candidates would miss most wins
        return {"search.max_num_considered_actions": EVALUATION_SIMULATIONS}
    return {}


def _compatible(settings: Settings, recompose: Recompose) -> list[str]:
    """Returns the settings as overrides, without the sections that conflict with the command."""
    if not problems(recompose(as_overrides(settings))):
        return as_overrides(settings)
    kept: Settings = {}
    for section in dict.fromkeys(name.split(".")[0] for name in settings):
        more = {name: x for name, x in settings.items() if name.split(".")[0] == section}
        if conflicts := problems(recompose(as_overrides(kept | more))):
            logger.info("Keeping the plain defaults of %s, since %s", section, conflicts[0])
        else:
            kept |= more
    return as_overrides(kept)
