"""Chooses between MuZero's latent model and action values, for a command that names neither."""

import json
import logging
from collections.abc import Mapping, Sequence

from muzero.config.checks.model import LATENT_ONLY
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.interface import SUPPORT_SETTINGS
from muzero.envs.registry import make_spec
from muzero.train.resolve import observations
from muzero.train.resolve.budget import Effort, schedule
from muzero.train.resolve.command import (
    Recompose,
    Settings,
    as_overrides,
    given_settings,
    source_config,
    stated_settings,
)

logger = logging.getLogger(__name__)

CHOSEN = "algorithm=action_values"
ADAPTERS = ("gym", "envpool", "atari", "minatar")
STEPS_PER_GAME, MIN_GAMES = 3_000, 2
"""A small budget gets few environments, so that each finishes several episodes."""
_METHODS = ("algorithm", "experiment", "data_efficient", "reanalyze", "targets", "network")
"""Groups that state how to train."""
_SEARCH_SIZE = (
    *("search", "search.num_simulations", "search.max_depth", "search.max_num_considered_actions"),
    *("selfplay.num_simulations", "selfplay.max_depth", "selfplay.progressive_simulations"),
)
_SHARED = ("network.hidden_sizes", "network.size", "network.embedding_size")
"""The network settings that do not ask for the latent model."""
_ARCHITECTURE = (
    "hidden_sizes",
    "embedding_size",
    "encoder",
    "num_channels",
    "downsample",
    "view_radius",
    "norm",
)
"""The network settings that a warm start takes from its source, so that the weights fit."""


def choose_algorithm(
    config: Config, overrides: Sequence[str], recompose: Recompose
) -> Config | None:
    """Returns the config for action values, or None if the run uses the latent model.

    The `ADAPTERS` get action values unless the environment or the command needs the latent model.

    Args:
        config: Composed from `overrides`, which take precedence.
        recompose: Composes the config from additional overrides followed by `overrides`.
    """
    given = given_settings(overrides)
    if config.network.has_action_values:
        chosen = _derived(given, recompose)
    elif given.get("env") not in ADAPTERS or given.keys() & _METHODS:
        return None
    elif reason := _needs_latent_model(config, given):
        logger.info("Using algorithm=latent: %s", reason)
        return None
    else:
        given["algorithm"] = "action_values"
        chosen = [CHOSEN, *_derived(given, lambda more: recompose([CHOSEN, *more]))]
    candidate = recompose(chosen)
    if CHOSEN in chosen and (conflicts := problems(candidate)):
        logger.info("Using algorithm=latent: %s", conflicts[0])
        return None
    if CHOSEN in chosen:
        logger.info(
            "Using %s: the task has one player (algorithm=latent trains MuZero's latent model)",
            " ".join(chosen),
        )
    elif chosen:
        logger.info("Using %s, which suit action values and this command", " ".join(chosen))
    return candidate


def _derived(given: dict[str, str], recompose: Recompose) -> list[str]:
    """Returns the overrides that follow from the environment, the budget and other settings."""
    settings, effort = Settings(), observations.VECTOR_EFFORT
    stated = stated_settings({name: x for name, x in given.items() if name != "algorithm"})
    if stated is not None and given.get("algorithm") == "action_values":
        settings, effort = _fitted(stated, recompose)
    else:
        logger.info("Keeping the encoder and embedding size, which your config file may have set")
    config = recompose(as_overrides(settings))
    budget = config.replay.max_env_steps
    if budget is not None and budget > 0 and "debug" not in given:
        settings |= schedule(config, budget, given, effort)
        num_games = max(budget // STEPS_PER_GAME, MIN_GAMES)
        settings["selfplay.num_games"] = min(num_games, config.selfplay.num_games)
    # Held random actions replace an action repeat, and action values average over chance.
    for name, value in (("action_repeat", 1), ("stochastic", "false")):
        if getattr(config.env, name, value) is None:
            settings[f"env.{name}"] = value
    if getattr(config.network, "embedding_size", 0) > 0:
        settings["learner.novelty_bonus"] = 0.0
    if given.keys() & _SEARCH_SIZE:  # the preset's minimal search in self-play would hide them
        settings |= {"selfplay.num_simulations": "null", "selfplay.max_depth": "null"}
    if config.network.size is not None:
        settings |= observations.hidden_layers(config.network.size)
    return as_overrides({name: x for name, x in settings.items() if name not in given})


def _fitted(stated: set[str], recompose: Recompose) -> tuple[Settings, Effort]:
    """Returns the settings and the range of replay ratios that suit the observations."""

    def unstated(settings: Settings) -> Settings:
        return {name: value for name, value in settings.items() if name not in stated}

    config = recompose([])
    spec = make_spec(config.env)
    size = observations.network_size(config, spec)
    if settings := unstated(observations.preprocessing(config, size)):
        config = recompose(as_overrides(settings))
        spec = make_spec(config.env)
    settings |= _inherited(config) or _network(config, spec, size, stated)
    settings |= observations.training_settings(config, spec)
    return unstated(settings), observations.effort(spec, size)


def _network(config: Config, spec: EnvSpec, size: str, stated: set[str]) -> Settings:
    """Returns the architecture that suits the observations and the `stated` settings."""
    settings = observations.widths(config, spec, size)
    if "learner.novelty_bonus" in stated and config.learner.novelty_bonus > 0.0:
        settings.pop("network.embedding_size", None)  # the bonus needs standardized features
    if "network.encoder" not in stated:
        settings |= observations.image_encoder(config, spec, size, stated)
    return settings


def _inherited(config: Config) -> Settings:
    """Returns the architecture of `init_from`, if it has action values of the same backbone."""
    source, own = source_config(config), config.network
    if source is None or source is config or own.size is not None:
        return {}
    if not source.network.has_action_values or source.network.kind != own.kind:
        return {}
    names = (name for name in _ARCHITECTURE if hasattr(own, name))
    return {f"network.{name}": json.dumps(getattr(source.network, name)) for name in names}


def _needs_latent_model(config: Config, given: Mapping[str, str]) -> str | None:
    """Returns the reason why action values are not chosen automatically, if there is one."""
    shared: tuple[str, ...] = _SHARED
    if (source := source_config(config)) is not None:
        if not source.network.has_action_values:
            return f"init_from={config.init_from} has a latent model"
        shared += SUPPORT_SETTINGS  # every warm start inherits them
    for name, value in given.items():
        is_network = name.startswith("network.") and name not in shared
        if is_network or name in LATENT_ONLY or name.startswith(("reanalyze.", "data.")):
            return f"the command sets {name}={value}"
    if getattr(config.env, "stochastic", False) or given.get("env.stochastic") == "null":
        return "env.stochastic asks for a model of chance"
    if config.search.dynamics == "rules":
        return "the search uses the rules"
    return "the game has two players" if make_spec(config.env).num_players > 1 else None
