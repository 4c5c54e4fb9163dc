"""Fits `algorithm=action_values` to the observations and the budget."""

from dataclasses import replace

from muzero.algorithms.action_values import observations
from muzero.algorithms.action_values.checks import LATENT_ONLY
from muzero.algorithms.action_values.network import SMALLEST_UNIT
from muzero.config.algorithms import ALGORITHMS
from muzero.config.checks import layouts
from muzero.config.checks.single import value_of
from muzero.config.environments import GymConfig
from muzero.config.presets import group_settings
from muzero.config.replay import ReplayConfig
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.registry import has_two_players, make_spec
from muzero.envs.task.description import TaskDescription
from muzero.envs.task.probe import HISTORIES
from muzero.layouts.base import Unsuitable
from muzero.runtime.hardware import hardware_of
from muzero.train.resolve import recorded
from muzero.train.resolve.budget import Effort, schedule
from muzero.train.resolve.command import (
    Choice,
    Command,
    Settings,
    source_config,
    unset,
    with_values,
)
from muzero.train.resolve.requirements import Requirements, defaults, features_off
from muzero.train.resolve.scales import round_scale

STEPS_PER_GAME, MIN_GAMES = 3_000, 2
"""A small budget gets few environments, so that each finishes several episodes."""
IMAGINATION_INTERVAL = 4
"""Without a budget of steps, a model that has little weight is not worth its time."""
CAUTIOUS_RATE = 0.03
BOLD_RATE = 0.1
"""Rates of held random actions, in tasks with and without terminations."""
_ARCHITECTURE = (
    *("hidden_sizes", "embedding_size", "encoder", "num_channels", "downsample", "view_radius"),
    "norm",
)
"""The network settings that a warm start takes from its source, so that the weights fit."""
REQUIREMENTS = Requirements(
    "mlp",
    features_off("action_values"),
    {
        **defaults(*(x for x in LATENT_ONLY if x not in layouts.IMAGINATION)),
        **defaults("network.latent_size", "network.num_chance_codes"),
        "network.action_values": (True,),
        "network.transition": ("auto", "latent"),
        "targets.bootstrap": ("search",),
        "env.stochastic": (False,),
    },
)


def requirements(command: Command) -> Requirements:
    """Returns `REQUIREMENTS`, with the entries that depend on the task and on other settings."""
    config = command.composed
    stated = dict(REQUIREMENTS.stated)
    if getattr(config.network, "memory", "none") != "none":
        del stated["network.latent_size"]  # it is the width of the memory
    # The unroll has to be as long as the returns. Those that the task chooses follow it instead.
    if "targets.td_steps" in command.given:
        stated["learner.num_unroll_steps"] = (config.targets.td_steps,)
    elif "targets.td_steps" not in observations.training_settings(config, make_spec(config.env)):
        preset = group_settings("algorithm", "action_values")
        stated["learner.num_unroll_steps"] = (preset["targets.td_steps"],)
    return REQUIREMENTS._replace(stated=stated)


def fit(command: Command) -> Command:
    """Adds the settings that follow from the environment, the budget and other settings.

    Raises:
        Unsuitable: The command names this algorithm for a game of two players.
    """
    if command.given.get("algorithm") == "action_values" and has_two_players(command.config.env):
        raise Unsuitable("it needs one player, but the game has two players")
    own_options = ALGORITHMS["action_values"].options
    given = {name: x for name, x in command.given.items() if own_options.get(name) != x}
    command = replace(command, given=given)
    effort = observations.VECTOR_EFFORT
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
        history = max(HISTORIES) if config.env.kind == "gym" else 1
        settings = schedule(config, budget, given, effort, history=history)
        settings["selfplay.num_games"] = num_games
        command = command.insist(settings, f"the budget is {budget:,} steps")
    if config.env.kind == "gym":
        plain = {"env.action_repeat": 1, "env.stochastic": False}
        plain = unset(config, plain) | {name: plain[name] for name in plain.keys() & given}
        command = command.insist(
            plain, "action values hold random actions, and average over chance"
        )
    has_memory = getattr(config.network, "memory", "none") != "none"
    is_open = getattr(config.env, "previous_action", False) is None and not has_memory
    if is_open and (command.trigger("history") or command.custom_file):
        reason = "the command decides how many frames the agent sees"
        command = command.insist({"env.previous_action": False}, reason)
    if getattr(config.network, "embedding_size", 0) > 0:
        reason = "the bonus needs standardized features instead of a learned latent state"
        command = command.insist({"learner.novelty_bonus": 0.0}, reason)
    elif budget is None and _saves_time_without_model(command):
        reason = "on a CPU, that saves time while the model has little weight"
        command = command.choose({"learner.imagination_interval": IMAGINATION_INTERVAL}, reason)
    if coupled := command.coupled("selfplay_search"):
        settings = {"selfplay.num_simulations": None, "selfplay.max_depth": None}
        command = coupled.insist(settings, "the command's search also applies to self-play")
    if (size := config.network.size) is not None:
        reason = f"action values have two hidden layers of network.size={size}"
        command = command.insist(observations.hidden_layers(size), reason)
    return command


def _saves_time_without_model(command: Command) -> bool:
    """Returns whether the learner is on a CPU and gets new data, unless a user's file decides."""
    config = command.config
    return not (command.custom_file or config.data.offline or hardware_of(config).gpus)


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
        if config.learner.novelty_bonus > 0.0 and "network.embedding_size" in observations.widths(
            config, spec, size
        ):
            command = command.coupled("novelty") or command
        command = command.choose(_network(command, spec, size), reason)
    settings = observations.training_settings(config, spec)
    if "targets.td_steps" in settings and (coupled := command.coupled("returns")):
        command = coupled
        settings["targets.td_steps"] = config.learner.num_unroll_steps  # they have to be equal
    command = command.choose(settings, f"they suit learning from observations of shape {shape}")
    if "learner.huber_threshold" in settings and not _samples_by_error(command.config.replay):
        reason = "with this replay sampling, the Huber loss would be biased toward median returns"
        command = command.choose({"learner.huber_threshold": None}, reason)
    if settings := observations.search_device(spec, size):
        command = command.choose(settings, "encoding images takes longer than a call to a GPU")
    return command, observations.effort(spec, size)


def _samples_by_error(replay: ReplayConfig) -> bool:
    """Returns whether sampling is proportional to the error, and no importance weights undo it."""
    is_reweighted = replay.importance_exponent or replay.final_importance_exponent
    return replay.prioritized and replay.priority_exponent >= 1.0 and not is_reweighted


def _network(command: Command, spec: EnvSpec, size: str) -> Settings:
    """Returns the architecture that suits the observations and the stated settings."""
    config = command.config
    stated = command.stated
    settings = observations.widths(config, spec, size)
    if command.trigger("novelty") and config.learner.novelty_bonus > 0.0:
        settings.pop("network.embedding_size", None)  # the bonus needs standardized features
    if config.network.encoder in ("conv", "motion"):  # a recipe has them for its latent model
        config = with_values(config, {"network.encoder": "auto"})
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


def choose_history(config: Config, task: TaskDescription) -> Choice:
    """Gives a new agent its earlier observations and actions, if they reveal hidden state."""
    network = config.network
    is_plain = network.has_action_values and getattr(network, "memory", None) == "none"
    is_new = config.init_from is None and not config.data.paths
    if not (is_plain and is_new and config.env.num_stacked_frames == 1 < task.num_frames):
        return Choice({}, "")
    settings = {"env.num_stacked_frames": task.num_frames, "env.previous_action": True}
    reason = f"observations omit part of the state: {task.evidence['num_frames']}"
    if conflicts := problems(with_values(config, settings)):
        return Choice(
            {}, f"{reason}. The agent gets no history, since then {conflicts[0]}", is_note=True
        )
    return Choice(settings, f"{reason} (env.num_stacked_frames=1 turns the history off)")


def choose_reward_scale(config: Config, env: GymConfig, task: TaskDescription) -> Settings:
    """Returns a reasonable first scale. Running statistics follow the returns from there."""
    unit = max(task.largest_return or 1.0, SMALLEST_UNIT)
    return {"env.reward_scale": round_scale(1.0 / unit)}


def choose_inputs(config: Config, task: TaskDescription) -> Choice:
    """Chooses `network.observes_mask`. A warm start keeps the inputs and scales of its source."""
    if not config.network.has_action_values:
        return Choice({}, "")
    source = source_config(config)
    if source is not None and source is not config and source.network.has_action_values:
        observes_mask = bool(value_of(source, "network.observes_mask"))
        settings = unset(config, {"network.observes_mask": observes_mask})
        settings["network.compatibility"] = source.network.compatibility
        return Choice(settings, "init_from has them")
    if value_of(config, "network.observes_mask") is not None:
        return Choice({}, "")
    reads_data = config.data.offline and not make_spec(config.env).actions.num_coordinates
    is_masked = recorded.has_illegal_actions(config) if reads_data else task.has_illegal_actions
    reason = "the network sees the action mask if some actions are illegal"
    return Choice({"network.observes_mask": is_masked}, reason)


def choose_exploration(config: Config, task: TaskDescription) -> Choice:
    """Chooses caution where a mistake ends the episode. Elsewhere it would stop exploration."""
    settings = {
        "learner.clipped_double_q": task.terminates,
        "selfplay.held_action_rate": CAUTIOUS_RATE if task.terminates else BOLD_RATE,
    }
    reason = f"random episodes {'terminate' if task.terminates else 'do not terminate'}"
    return Choice(unset(config, settings), reason)
