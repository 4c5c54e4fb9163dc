"""Fits `algorithm=muzero` to a single-player layout."""

from dataclasses import replace

from muzero.config.checks.layouts import latent_dynamics_problems
from muzero.config.checks.single import value_of
from muzero.config.couplings import COUPLINGS
from muzero.config.presets import block
from muzero.config.replay import PROBE_FRACTION
from muzero.config.schema import Config
from muzero.envs.interface import DERIVED, saved_interface, saved_layout
from muzero.envs.named_objects import name_of
from muzero.envs.registry import describe_env, make_spec
from muzero.envs.task.description import DECLARED, MOST_SURPRISES, TaskDescription
from muzero.envs.task.detection import layout_advice, why_no_layout
from muzero.layouts.base import BaseLayout, Effort, Layout, TrackedLayout, Unsuitable
from muzero.layouts.custom import CustomLayout
from muzero.layouts.registry import all_layouts, as_entry
from muzero.network.changes.scalar import ScalarNetwork
from muzero.network.custom import is_layout, layout_class, with_user_layout
from muzero.network.factory import make_network
from muzero.runtime.assembly.networks import network_spec
from muzero.train.resolve.budget import MUZERO_EFFORT, fit_muzero_budget, reanalyze_share
from muzero.train.resolve.command import Command, Settings, source_config
from muzero.train.resolve.data_flow import Games
from muzero.train.resolve.observations import atari_episodes, capacity_limit
from muzero.train.resolve.puzzles import fit_graph_search
from muzero.train.resolve.roles import fit_fresh_data, fit_imagined_simulations, fit_roles
from muzero.train.resolve.schedule import fit_schedule

USES_PER_TARGET = 2.0
"""Times that the learner samples each position that reanalyze has given targets."""
HELD_ACTION_RATE = 0.03
RARE_REWARD = 1 / 512
"""Below this many rewards per random move, self-play also holds random actions."""
SMALL_BUDGET = 50_000
"""Up to it, even such a model is worth imagining in. Above it, real returns teach faster."""
INEXACT_EFFORT = Effort(0.2, 2.0, MUZERO_EFFORT.learner_steps)
"""Its batches have fewer real samples."""
_WIDTHS = ("num_channels", "num_blocks", "head_hidden_size")


def fit(command: Command) -> Command:
    """Adds the network, and the settings that suit the task and the budget.

    Raises:
        Unsuitable: The task has no layout.
    """
    if is_layout(command.composed.network):
        command = command.choose({"network.transition": "changes"}, "the network has a layout")
    task, layout = describe(command)
    defaults = layout.defaults
    if isinstance(layout, TrackedLayout):
        settings = _tracking(layout.name) | atari_episodes(command.before_presets)
        command = command.choose(settings, task.evidence["layout"])
    config = command.before_presets
    spec = make_spec(config.env)

    command = command.restate("muzero", "search", "targets", "evaluation")
    command = command.choose(_settings(command, layout), f"the layout is: {layout.name}")
    command = layout.fit(command, replace(task, found=layout))
    can_refresh = command.config.reanalyze.imagines and config.search.dynamics == "learned"
    refreshes = can_refresh and task.surprise_rate > MOST_SURPRISES and not _is_short(config)
    if refreshes:
        reason = f"hidden state or chance decides {task.surprise_rate:.0%} of random moves"
        command = command.choose(block("inexact"), reason)
    if can_refresh and task.has_path_rewards:
        length = max(task.longest_episode, 1)
        whole = {"targets.td_steps": length, "selfplay.segment_length": length + 1}
        reason = "only the returns of whole episodes include a reward that depends on the path"
        command = command.choose(block("path_rewards") | whole, reason)
    command = command.choose(_inherited(command.composed), "init_from has them")
    command = _fit_transition(command)
    command = command.choose(capacity_limit(command.config, spec), "the observations are large")
    # Refreshed returns already use each position many times.
    effort = defaults.refreshing_effort or (INEXACT_EFFORT if refreshes else None)
    command = fit_muzero_budget(fit_roles(command), effort or MUZERO_EFFORT)
    if defaults.refreshing_effort:
        command = fit_fresh_data(command)
    if effort or task.has_path_rewards:
        command = command.choose(_fewer_games(command.config), "long segments hold back steps")

    acting, imagining = (min(spec.num_actions, most) for most in defaults.candidates)
    settings = {"selfplay.num_simulations": acting}
    if command.config.reanalyze.imagines:
        settings["reanalyze.num_simulations"] = imagining
        per_sample = command.config.reanalyze.imagined_per_sample / USES_PER_TARGET
        settings["reanalyze.max_share"] = reanalyze_share(command.config, per_sample)
    command = command.choose(settings, "training tries actions once each, in many positions")
    command = fit_imagined_simulations(_keep_stated_evaluation(_keep_stated_search(command)))
    reuses = effort is None and config.replay.max_env_steps is None
    names = ["replay.samples_per_insert", "reanalyze.max_share"] if reuses else []
    command = fit_schedule(command, Games(spec), names)
    if layout.has_binary_states:
        command = fit_graph_search(command, task)

    # A graph search explores by its plans, which held actions would override.
    may_hold = defaults.holds_actions and not command.config.selfplay.graph_simulations
    if may_hold and task.mean_reward <= RARE_REWARD * task.largest_reward:
        reason = "random moves hardly find rewards, and held ones get further"
        command = command.choose({"selfplay.held_action_rate": HELD_ACTION_RATE}, reason)
    return command.with_derived(as_entry(layout))


def _keep_stated_search(command: Command) -> Command:
    """Removes the roles' own simulations and depth, which would hide those of the command."""
    is_asked_for = command.given.keys() & {"search", *COUPLINGS["layout_search"].triggers}
    if not is_asked_for or (coupled := command.coupled("layout_search")) is None:
        return command
    names = ["selfplay.max_depth"]
    if command.changes("search.num_simulations"):
        names += ["selfplay.num_simulations", "evaluation.num_simulations"]
    return coupled.choose(dict.fromkeys(names), "null uses the command's search")


def _keep_stated_evaluation(command: Command) -> Command:
    """Drops the final comparison, whose result would replace the command's simulations."""
    if not command.chosen.get("evaluation.compared_simulations"):
        return command
    coupled = command.coupled("search_choice")
    if coupled is None and command.config.evaluation.num_simulations is not None:
        return command
    reason = "the command sets the search"
    return (coupled or command).choose({"evaluation.compared_simulations": 0}, reason)


def _fit_transition(command: Command) -> Command:
    """Drops latent dynamics if they would ignore or reject one of the command's settings."""
    config = command.config
    if not config.network.num_latent_steps or "network.latent_steps" in command.given:
        return command
    coupled = command.coupled("motion")
    if coupled is None and not any(latent_dynamics_problems(config)):
        return command
    reason = "latent dynamics would ignore or reject a setting of the command"
    return (coupled or command).choose({"network.latent_steps": 0}, reason)


def _is_short(config: Config) -> bool:
    return 0 < (config.replay.max_env_steps or 0) <= SMALL_BUDGET


def _fewer_games(config: Config) -> Settings:
    """Returns fewer games, if a tiny budget would otherwise end before learning begins."""
    if (budget := config.replay.max_env_steps) is None:
        return {}
    spare = (1.0 - PROBE_FRACTION) * budget - config.replay.min_size
    most = max(int(spare / (config.selfplay.segment_length + config.segment_tail + 1)), 1)
    return {"selfplay.num_games": most} if most < config.selfplay.num_games else {}


def describe(command: Command) -> tuple[TaskDescription, Layout]:
    """Returns the description and the run's layout, or raises `Unsuitable`."""
    config = command.before_presets
    is_custom = is_layout(config.network)
    spec = make_spec(config.env)
    if is_custom and (spec.actions.is_row or config.env.kind != "gym"):
        raise Unsuitable("a custom layout needs a Gymnasium environment with discrete actions")
    if not is_custom and (reason := why_no_layout(config, spec)):
        raise Unsuitable(f"it needs two players, a grid, a table or sprites, but {reason}")

    if config.env.kind == "atari":  # its probe takes long, and only a tracker can read it
        _check_no_pixels(command, next(iter(all_layouts(TrackedLayout))))
        reading = command.choose({"env.num_stacked_frames": 1}, "")
    else:
        reading = command.choose({"env.action_repeat": 1, "env.stochastic": False}, "")
    named = command.named_layout
    if named and named.name not in all_layouts(BaseLayout):
        raise ValueError(f"decorate {named.__name__} with muzero.layouts.register_layout")
    task = reading.describe(named.name if named and issubclass(named, Layout) else "any")
    layout = run_layout(replace(config, env=describe_env(reading.before_presets.env)), task)
    if isinstance(layout, TrackedLayout):
        _check_no_pixels(command, layout.name)

    is_free = config.search.dynamics == "learned" and not command.given.keys() & {
        "network",
        "algorithm",
    }
    is_inexact = task.surprise_rate > MOST_SURPRISES
    if is_free and not config.init_from and (reason := layout.why_not_chosen(config, task)):
        raise Unsuitable(reason)
    if is_free and is_inexact and not config.init_from and not _is_short(config):
        raise Unsuitable(
            f"hidden state or chance decides {task.surprise_rate:.0%} of random moves, and it then "
            f"pays only with replay.max_env_steps of at most {SMALL_BUDGET:,}; algorithm=muzero "
            "selects it anyway"
        )
    if is_free and task.num_frames > 1 and task.evidence["num_frames"] == DECLARED:
        raise Unsuitable(f"the environment declares that its state needs {task.num_frames} frames")
    return task, layout


def _tracking(tracker: str) -> Settings:
    return {f"env.{tracker}": True, "env.num_stacked_frames": 1}


def _check_no_pixels(command: Command, tracker: str) -> None:
    """Raises `Unsuitable` if the command has a setting that only pixels can follow."""
    config = command.before_presets
    differing = [x for x, value in _tracking(tracker).items() if value_of(config, x) != value]
    for name in filter(command.given.__contains__, [*COUPLINGS["pixels"].triggers, *differing]):
        raise Unsuitable(f"{command.quoted(name)}, which asks for pixels instead of {tracker}")


def run_layout(config: Config, task: TaskDescription) -> Layout:
    """Returns the network's own layout, that of `init_from`, or the task's.

    Raises:
        Unsuitable: There is none.
    """
    spec = make_spec(config.env)
    if is_layout(config.network) and layout_class(config.network) is None:
        network = make_network(config.network, network_spec(config, spec), 0)
        assert isinstance(network, ScalarNetwork)
        return CustomLayout(network.state_size)
    if (source := _source(config)) is not None:
        saved = replace(spec, state_layout=saved_layout(source.env))
        theirs = with_user_layout(saved, config.network).state_layout
        try:
            if isinstance(theirs, Layout) and (kept := theirs.inherited(source, config)):
                return kept
        except ValueError as error:
            raise Unsuitable(str(error)) from error
    if not isinstance(task.found, Layout):
        raise Unsuitable(f"{task.evidence['layout']}; {layout_advice(spec)}")
    return task.found


def _source(config: Config) -> Config | None:
    """Returns the config of `init_from`, if it has a single-player layout."""
    source = source_config(config)
    has_layout = source and source.network.is_scalar and DERIVED in saved_interface(source.env)
    return source if has_layout else None


def _settings(command: Command, layout: Layout) -> Settings:
    settings: Settings = {"network": layout.name if layout.model else "custom"}
    if layout.model is None and not isinstance(layout, CustomLayout):
        settings |= {"network.target": name_of(type(layout)), "network.transition": "changes"}
    settings |= block("muon", "reanalyze", "entities", *layout.defaults.blocks)
    settings |= layout.defaults.settings
    if command.composed.env.kind == "atari":
        settings = {name: x for name, x in settings.items() if not name.startswith("env.")}
    if command.turns_reanalyze_off:
        return {name: x for name, x in settings.items() if not name.startswith("reanalyze.")}
    return settings


def _inherited(config: Config) -> Settings:
    """Returns the discount and transition of `init_from`, and its widths unless a size is set."""
    if (source := _source(config)) is None:
        return {}
    settings: Settings = {"targets.discount": source.targets.discount}
    widths = _WIDTHS if config.network.size is None else ()
    for name in ("latent_steps", *widths):
        if hasattr(source.network, name):
            settings[f"network.{name}"] = getattr(source.network, name)
    return settings
