"""Maps a task to its algorithm."""

import logging
from contextlib import closing

from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.config.schema import Config
from muzero.envs.registry import make_spec, why_seats
from muzero.train.resolve import legacy
from muzero.train.resolve.command import Command

logger = logging.getLogger(__name__)


def choose_algorithm(command: Command) -> tuple[str, str]:
    """Returns the name of a new run's algorithm, and the reason for it."""
    config, given = command.config, command.given
    if config.env.seats:
        return "seats", "env.seats is true"
    if reason := why_seats(config.env):
        if not given.keys() & {"env.seats", "algorithm"}:
            return "seats", f"{reason} (see docs/seats.md)"
        logger.warning(
            "%s: %s, which needs algorithm=seats (env.seats=true); as a board game, the agent is "
            "exploitable, and a search with the rules sees hidden moves",
            config.env.name,
            reason,
        )
    if config.network.has_action_values:
        return "action_values", "network.action_values is true"
    if "algorithm" in given:
        return "muzero" if given["algorithm"] == "muzero" else "latent", "the command names it"
    if reason := legacy.why_latent(command):
        return "latent", reason
    name, reason = algorithm_for(config)
    if exception := legacy.why_not(name, command):
        return "latent", f"{exception} (the task alone would get algorithm={name})"
    return name, reason


def leaves_choice_to_task(command: Command) -> bool:
    """Returns whether a command has one player, and states neither an algorithm nor a recipe."""
    is_stated = "algorithm" in command.given or command.config.network.has_action_values
    return not (is_stated or legacy.why_latent(command) or has_two_players(command.config))


def algorithm_for(config: Config) -> tuple[str, str]:
    """Returns the algorithm for a task that needs no seats and uses no grid, and the reason."""
    if has_two_players(config):
        if make_spec(config.env).actions.is_row:
            return "latent", "the game has two players, and vectors as actions"
        return "muzero", "the game has two players and perfect information"
    if isinstance(config.env, OpenSpielConfig):
        return "latent", "the task is an OpenSpiel game for one player"
    return "action_values", "the task has one player"


def has_two_players(config: Config) -> bool:
    """Decides without the checks of `describe_env`, which a single-player run would repeat."""
    env = config.env
    if not isinstance(env, GymConfig):
        return isinstance(env, OpenSpielConfig) and make_spec(env).num_players == 2
    if env.num_players == 2 or (env.factory is None and ":" not in env.id):
        return env.num_players == 2
    from muzero.envs.gym.creation import make_gym  # other environments need no Gymnasium
    from muzero.envs.gym.pettingzoo import AECAdapter

    with closing(make_gym(env)) as made:
        return isinstance(made.unwrapped, AECAdapter)
