"""Chooses between MuZero's latent model and action values, for a command that names neither."""

import logging
from collections.abc import Callable, Mapping, Sequence
from math import prod
from pathlib import Path

from muzero.config.checks.model import LATENT_ONLY
from muzero.config.environments import GymConfig
from muzero.config.networks import SIZES
from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, load_config
from muzero.config.validate import problems
from muzero.envs.interface import SUPPORT_SETTINGS
from muzero.envs.registry import make_spec
from muzero.train.resolve.budget import given_settings, schedule

logger = logging.getLogger(__name__)

CHOSEN = "algorithm=action_values"
LARGEST_GRID = 256
"""Images and grids with more entries are left to the latent model and its encoders."""
MIN_RATIO, MAX_RATIO, MAX_LEARNER_STEPS = 24.0, 128.0, 50_000
"""A budget of steps gets the highest replay ratio that stays within these."""
STEPS_PER_GAME, MIN_GAMES = 3_000, 2
"""A small budget gets few environments, so that each finishes several episodes."""
_METHODS = ("algorithm", "experiment", "data_efficient", "reanalyze", "targets", "network")
"""Groups that state how to train."""
_SEARCH_SIZE = (
    *("search", "search.num_simulations", "search.max_depth", "search.max_num_considered_actions"),
    *("selfplay.num_simulations", "selfplay.max_depth", "selfplay.progressive_simulations"),
)
_SHARED = ("network.hidden_sizes", "network.size")
"""The network settings that both algorithms use in the same way."""


def choose_algorithm(
    config: Config, overrides: Sequence[str], recompose: Callable[[list[str]], Config]
) -> Config | None:
    """Returns the config for action values, or None if the run uses the latent model.

    `env=gym` gets action values unless the environment or the command needs the latent model.

    Args:
        config: Composed from `overrides`, which take precedence.
        recompose: Composes the config from additional overrides followed by `overrides`.
    """
    given = given_settings(overrides)
    if config.network.has_action_values:
        chosen = _derived(config, given)
    elif given.get("env") not in ("gym", "envpool") or given.keys() & _METHODS:
        return None
    elif reason := _needs_latent_model(config, given):
        logger.info("Using algorithm=latent: %s", reason)
        return None
    else:
        chosen = [CHOSEN, *_derived(recompose([CHOSEN]), given)]
    candidate = recompose(chosen)
    if CHOSEN in chosen and (conflicts := problems(candidate)):
        logger.info("Using algorithm=latent: %s", conflicts[0])
        return None
    if CHOSEN in chosen:
        logger.info(
            "Using %s: the task has one player and no images (algorithm=latent trains MuZero's "
            "latent model)",
            " ".join(chosen),
        )
    elif chosen:
        logger.info("Using %s, which suit action values and this command", " ".join(chosen))
    return candidate


def _derived(config: Config, given: dict[str, str]) -> list[str]:
    """Returns the overrides that follow from the environment, the budget and other settings."""
    budget, settings = config.replay.max_env_steps, {}
    if budget is not None and budget > 0 and "debug" not in given:
        settings = schedule(config, budget, given, (MIN_RATIO, MAX_RATIO), MAX_LEARNER_STEPS)
        num_games = max(budget // STEPS_PER_GAME, MIN_GAMES)
        settings["selfplay.num_games"] = min(num_games, config.selfplay.num_games)
    # Held random actions replace an action repeat, and action values average over chance.
    for name, value in (("action_repeat", 1), ("stochastic", "false")):
        if getattr(config.env, name, value) is None:
            settings[f"env.{name}"] = value
    if given.keys() & _SEARCH_SIZE:  # the preset's minimal search in self-play would hide them
        settings |= {"selfplay.num_simulations": "null", "selfplay.max_depth": "null"}
    if config.network.size is not None:
        # A size names one hidden layer for each of the latent model's three functions.
        (width,) = SIZES[config.network.size]["mlp"]["hidden_sizes"]
        settings["network.hidden_sizes"] = f"[{width},{width}]"
    return [f"{key}={value}" for key, value in settings.items() if key not in given]


def _needs_latent_model(config: Config, given: Mapping[str, str]) -> str | None:
    """Returns the reason why action values are not chosen automatically, if there is one."""
    assert isinstance(config.env, GymConfig)
    shared: tuple[str, ...] = _SHARED
    if config.init_from is not None:
        if not _has_action_values(Path(config.init_from)):
            return f"init_from={config.init_from} has a latent model"
        shared += SUPPORT_SETTINGS  # every warm start inherits them
    for name, value in given.items():
        is_network = name.startswith("network.") and name not in shared
        if is_network or name in LATENT_ONLY or name.startswith(("reanalyze.", "data.")):
            return f"the command sets {name}={value}"
    if config.env.stochastic or given.get("env.stochastic") == "null":
        return "env.stochastic asks for a model of chance"
    if config.search.dynamics == "rules":
        return "the search uses the rules"
    spec = make_spec(config.env)
    if spec.num_players > 1:
        return "the game has two players"
    parts = [spec.frame_shape] if spec.layout is None else [p.shape for p in spec.layout.parts]
    if any(len(shape) == 3 and prod(shape) > LARGEST_GRID for shape in parts):
        return "the observations contain an image"
    return None


def _has_action_values(run_dir: Path) -> bool:
    has_config = (run_dir / CONFIG_FILE).is_file()
    return has_config and load_config(run_dir).network.has_action_values
