"""Fits `algorithm=action_values` to the observations and the budget."""

from dataclasses import replace

from muzero.config.environments import AtariConfig
from muzero.config.networks import CustomNetworkConfig, MLPConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.registry import make_spec
from muzero.train.resolve import observations, recorded
from muzero.train.resolve.algorithm import algorithm_for, has_two_players
from muzero.train.resolve.budget import Effort, schedule
from muzero.train.resolve.command import Command, Settings, source_config
from muzero.train.resolve.history import HISTORIES, leaves_history_open
from muzero.train.resolve.legacy import OPTIONS_OF_ACTION_VALUES
from muzero.train.resolve.probe import Probe

STEPS_PER_GAME, MIN_GAMES = 3_000, 2
"""A small budget gets few environments, so that each finishes several episodes."""
IMAGINATION_INTERVAL = 4
"""Without a budget of steps, a model that has little weight is not worth its time."""
CAUTIOUS_RATE = 0.03
BOLD_RATE = 0.1
"""Rates of held random actions, in tasks with and without terminations."""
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
    """Adds the settings that follow from the environment, the budget and other settings.

    Raises:
        ValueError: The command names this algorithm for a game of two players.
    """
    if command.given.get("algorithm") == "action_values" and has_two_players(command.config):
        name, reason = algorithm_for(command.config)
        raise ValueError(
            f"algorithm=action_values needs one player, but {reason}; use algorithm={name}"
        )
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
        history = max(HISTORIES) if leaves_history_open(config) else 1
        settings = schedule(config, budget, given, effort, history=history)
        settings["selfplay.num_games"] = num_games
        command = command.insist(settings, f"the budget is {budget:,} steps")
    for name, value, reason in (
        ("action_repeat", 1, "held random actions replace an action repeat"),
        ("stochastic", False, "action values average over chance"),
    ):
        if getattr(config.env, name, value) is None:
            command = command.insist({f"env.{name}": value}, reason)
    has_memory = getattr(config.network, "memory", "none") != "none"
    is_open = getattr(config.env, "previous_action", False) is None and not has_memory
    if is_open and ("env.num_stacked_frames" in command.stated or command.custom_file):
        reason = "the command decides how many frames the agent sees"
        command = command.insist({"env.previous_action": "false"}, reason)
    if getattr(config.network, "embedding_size", 0) > 0:
        reason = "the bonus needs standardized features instead of a learned latent state"
        command = command.insist({"learner.novelty_bonus": 0.0}, reason)
    elif budget is None and _saves_time_without_model(command):
        reason = "on a CPU, that saves time while the model has little weight"
        command = command.choose({"learner.imagination_interval": IMAGINATION_INTERVAL}, reason)
    if given.keys() & _SEARCH_SIZE:
        settings = {"selfplay.num_simulations": None, "selfplay.max_depth": None}
        command = command.insist(settings, "the command's search also applies to self-play")
    if (size := config.network.size) is not None:
        reason = f"action values have two hidden layers of network.size={size}"
        command = command.insist(observations.hidden_layers(size), reason)
    return command


def _saves_time_without_model(command: Command) -> bool:
    """Returns whether the learner is on a CPU and gets new data, unless a user's file decides."""
    from muzero.runtime.assembly.devices import has_gpu  # imports torch, which is slow

    config = command.config
    return not (command.custom_file or config.data.offline or has_gpu(config.runtime.device))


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
    if "targets.td_steps" in settings and "learner.num_unroll_steps" in command.stated:
        settings["targets.td_steps"] = config.learner.num_unroll_steps  # they have to be equal
    command = command.choose(settings, f"they suit learning from observations of shape {shape}")
    if settings := observations.search_device(spec, size):
        command = command.choose(settings, "encoding images takes longer than a call to a GPU")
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


def complete_network(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Chooses `network.observes_mask` and `network.relative_scales`.

    Both add tensors to the network, so a warm start takes them from its source.

    Returns:
        The config, and a log message if the network observes masks.
    """
    network = config.network
    if not isinstance(network, MLPConfig | CustomNetworkConfig) or not network.action_values:
        return config, None
    observes, relative, reason = network.observes_mask, network.relative_scales, None
    source = source_config(config)
    if source is not None and source is not config and source.network.has_action_values:
        assert isinstance(source.network, MLPConfig | CustomNetworkConfig)
        observes = bool(source.network.observes_mask) if observes is None else observes
        relative = bool(source.network.relative_scales) if relative is None else relative
    if observes is None and (observes := _has_illegal_actions(config, probe)):
        reason = "some actions are illegal, so the network sees which: network.observes_mask=true"
    network = replace(network, observes_mask=observes, relative_scales=relative is not False)
    return replace(config, network=network), reason


def complete_exploration(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Chooses unset `learner.clipped_double_q` and `selfplay.held_action_rate`.

    Caution pays where a mistake ends the episode. Elsewhere it keeps the first behavior that works.
    """
    learner = config.learner
    selfplay = config.selfplay
    if None not in (learner.clipped_double_q, selfplay.held_action_rate):
        return config, None
    can_fail = probe.result(config.env).num_ends > 0
    if learner.clipped_double_q is None:
        learner = replace(learner, clipped_double_q=can_fail)
    if selfplay.held_action_rate is None:
        selfplay = replace(selfplay, held_action_rate=CAUTIOUS_RATE if can_fail else BOLD_RATE)
    reason = (
        f"random episodes {'terminate' if can_fail else 'do not terminate'}: "
        f"learner.clipped_double_q={str(learner.clipped_double_q).lower()} "
        f"selfplay.held_action_rate={selfplay.held_action_rate:g}"
    )
    return replace(config, learner=learner, selfplay=selfplay), reason


def _has_illegal_actions(config: Config, probe: Probe) -> bool:
    spec = make_spec(config.env)
    if spec.actions.num_coordinates or isinstance(config.env, AtariConfig):
        return False
    if config.data.offline:
        return recorded.has_illegal_actions(config)
    return probe.result(config.env).has_illegal_actions
