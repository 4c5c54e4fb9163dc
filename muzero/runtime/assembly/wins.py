"""Derives the return of a won game for a run's searches, and whether they can prove one."""

import math
from dataclasses import replace

from mcts import SearchSettings
from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.game import information
from muzero.envs.interface import TASK, saved_interface
from muzero.envs.registry import make_game

LEARNED_TOLERANCE = 0.1
"""A learned model predicts a win if its reward is this close to one, as a fraction of it."""
CHANCE_TOLERANCE = 0.02
"""With chance, that reward is a mean over the outcomes, and a good gamble must not pass."""


def with_wins(settings: SearchSettings, config: Config, spec: EnvSpec) -> SearchSettings:
    """Returns settings with which a certain result comes before an estimate, where one exists."""
    winning = _winning_return(config, spec)
    if not 0.0 < winning < math.inf:
        return settings
    if config.search.dynamics == "rules":
        # Without chance nodes, each edge has one sampled outcome.
        if has_chance(config) and settings.num_chance_outcomes == 0:
            return settings
        tolerance = 0.0
    elif spec.num_players == 2:
        tolerance = CHANCE_TOLERANCE if has_chance(config) else LEARNED_TOLERANCE
    else:  # the rewards of such a model include model-free estimates
        return settings
    return replace(
        settings,
        winning_return=winning,
        win_tolerance=tolerance,
        win_is_highest=pays_only_at_end(config),
    )


def has_chance(config: Config) -> bool:
    """Returns whether a move can have several outcomes, as the game or the run's probe says."""
    env = config.env
    if isinstance(env, OpenSpielConfig):
        return information(make_game(env)).has_chance
    found = saved_interface(env).get(TASK, {}).get("has_chance")
    return bool(found or getattr(env, "stochastic", False))


def pays_only_at_end(config: Config) -> bool:
    """Returns whether the game declares that, so that its bounds also hold for the rest of one."""
    env = config.env
    return (
        isinstance(env, OpenSpielConfig)
        and make_game(env).get_type().reward_model.name == "TERMINAL"
    )


def _winning_return(config: Config, spec: EnvSpec) -> float:
    """Returns the best result of random play, or else the declared one, in training units."""
    env = config.env
    if isinstance(env, GymConfig):
        task = saved_interface(env).get(TASK, {})
        if seen := max(task.get("largest_reward", 0.0), task.get("largest_return", 0.0)):
            return float(seen * (env.reward_scale or 1.0))
    return float(max(spec.return_bounds or [0.0]))
