"""Fits `algorithm=action_values` to the observations and the budget."""

from dataclasses import replace

from muzero.config.networks import MLPConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.registry import make_spec
from muzero.train.resolve import observations
from muzero.train.resolve.budget import Effort, schedule
from muzero.train.resolve.command import Command, Settings, source_config
from muzero.train.resolve.legacy import OPTIONS_OF_ACTION_VALUES

STEPS_PER_GAME, MIN_GAMES = 3_000, 2
"""A small budget gets few environments, so that each finishes several episodes."""
_SEARCH_SIZE = (
    *("search", "search.num_simulations", "search.max_depth", "search.max_num_considered_actions"),
    *("selfplay.num_simulations", "selfplay.max_depth", "selfplay.progressive_simulations"),
)
_ARCHITECTURE = (
    *("hidden_sizes", "embedding_size", "encoder", "num_channels", "downsample", "view_radius"),
    "norm",
)
"""The network settings that a warm start takes from its source, so that the weights fit."""


def fit(command: Command) -> Command:
    """Adds the settings that follow from the environment, the budget and other settings."""
    given = {
        name: x for name, x in command.given.items() if OPTIONS_OF_ACTION_VALUES.get(name) != x
    }
    command, effort = replace(command, given=given), observations.VECTOR_EFFORT
    if command.custom_file or {**command.chosen, **given}.get("algorithm") != "action_values":
        command = command.note(
            "Keeping the encoder and embedding size, which your config file may have set"
        )
    else:
        command, effort = _fit_observations(command.restate("action_values", "evaluation"))
    config = command.config
    budget = config.replay.max_env_steps
    if budget is not None and budget > 0 and "debug" not in given:
        num_games = min(max(budget // STEPS_PER_GAME, MIN_GAMES), config.selfplay.num_games)
        settings = schedule(config, budget, given, effort) | {"selfplay.num_games": num_games}
        command = command.insist(settings, f"the budget is {budget:,} steps")
    for name, value, reason in (
        ("action_repeat", 1, "held random actions replace an action repeat"),
        ("stochastic", False, "action values average over chance"),
    ):
        if getattr(config.env, name, value) is None:
            command = command.insist({f"env.{name}": value}, reason)
    if getattr(config.network, "embedding_size", 0) > 0:
        reason = "the bonus needs standardized features instead of a learned latent state"
        command = command.insist({"learner.novelty_bonus": 0.0}, reason)
    if given.keys() & _SEARCH_SIZE:
        settings = {"selfplay.num_simulations": None, "selfplay.max_depth": None}
        command = command.insist(settings, "the command's search also applies to self-play")
    if (size := config.network.size) is not None:
        reason = f"action values have two hidden layers of network.size={size}"
        command = command.insist(observations.hidden_layers(size), reason)
    return command


def _fit_observations(command: Command) -> tuple[Command, Effort]:
    """Adds the settings that suit the observations, and returns the range of replay ratios."""
    spec = make_spec(command.config.env)
    size = observations.network_size(command.config, spec)
    if settings := observations.preprocessing(command.config, size):
        command = command.choose(settings, f"they suit Atari with a {size} network")
        spec = make_spec(command.config.env)
    config, shape = command.config, list(spec.observation_shape)
    if inherited := _inherited(config):
        command = command.choose(inherited, "the weights of init_from have this architecture")
    else:
        reason = f"a {size} network reads observations of shape {shape}"
        command = command.choose(_network(command, spec, size), reason)
    settings = observations.training_settings(config, spec)
    command = command.choose(settings, f"they suit learning from observations of shape {shape}")
    return command, observations.effort(spec, size)


def _network(command: Command, spec: EnvSpec, size: str) -> Settings:
    """Returns the architecture that suits the observations and the stated settings."""
    config, stated = command.config, command.stated
    settings = observations.widths(config, spec, size)
    if "learner.novelty_bonus" in stated and config.learner.novelty_bonus > 0.0:
        settings.pop("network.embedding_size", None)  # the bonus needs standardized features
    if "network" not in command.given and isinstance(config.network, MLPConfig):
        # In presets, this width also selects an encoder.
        config = replace(config, network=replace(config.network, num_channels=0))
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
    return {f"network.{name}": getattr(source.network, name) for name in names}
