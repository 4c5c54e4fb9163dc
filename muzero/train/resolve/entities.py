"""Fits `algorithm=muzero` to one player on a grid, a table, sprites or a custom layout."""

from dataclasses import replace
from typing import Any

from muzero.config.replay import PROBE_FRACTION
from muzero.config.schema import Config
from muzero.envs.interface import DERIVED, saved_interface, with_derived
from muzero.envs.registry import describe_env, make_spec
from muzero.envs.resizing import resized
from muzero.envs.task.board import to_plain
from muzero.envs.task.description import DECLARED, TaskDescription
from muzero.envs.task.entities import layout_advice, why_no_layout
from muzero.envs.task.grid import Grid
from muzero.envs.task.surprises import MOST_SURPRISES
from muzero.envs.task.tiles import TiledGrid
from muzero.network.custom import is_layout
from muzero.network.factory import make_network
from muzero.runtime.assembly.networks import network_spec
from muzero.train.resolve.budget import MUZERO_EFFORT, Effort, fit_muzero_budget, reanalyze_share
from muzero.train.resolve.command import Command, Settings, Unsuitable, block, source_config
from muzero.train.resolve.data_flow import fit_data_flow
from muzero.train.resolve.observations import atari_episodes, capacity_limit
from muzero.train.resolve.puzzles import fit_graph_search
from muzero.train.resolve.roles import fit_roles
from muzero.train.resolve.sizes import fit_simulations, fit_sizes

USES_PER_TARGET = 2.0
"""Times that the learner samples each position that reanalyze has given targets."""
CANDIDATES = {"grid": (8, 8), "table": (2, 4), "sprites": (6, 6), "custom": (8, 8)}
"""Most actions that self-play and reanalyze try in each position."""
HELD_ACTION_RATE = 0.03
RARE_REWARD = 1 / 512
"""Below this many rewards per random move, self-play also holds random actions."""
SMALL_BUDGET = 50_000
"""Up to it, even such a model is worth imagining in. Above it, real returns teach faster."""
INEXACT_EFFORT = Effort(0.2, 2.0, MUZERO_EFFORT.learner_steps)
"""Its batches have fewer real samples."""
SPRITES_EFFORT = Effort(0.5, 4.0, 2_100, final_phase=0.08)
SMALL_GRID = 16
FEW_PLANES = 8
WIDE_CHANNELS = 32
"""Moving many kinds of objects takes more channels, which are affordable with few cells."""
_OF_PIXELS = ("env.screen_size", "env.grayscale")
_WIDTHS = ("num_channels", "num_blocks", "head_hidden_size")


def fit(command: Command) -> Command:
    """Adds the network, and the settings that suit the task and the budget.

    Raises:
        Unsuitable: The task has no layout.
    """
    if is_layout(command.config.network):
        command = command.choose({"network.transition": "changes"}, "the network has a layout")
    task, layout = _describe(command)
    (kind,) = layout
    has_sprites = kind == "sprites"
    if has_sprites:
        screens = {"env.sprites": True, "env.num_stacked_frames": 1}
        command = command.choose(screens | atari_episodes(command.config), task.evidence["layout"])
        if layout[kind]["avatar_colour"] < 0:
            command = command.fall_back(
                "no avatar, because no sprite followed the random actions, so the agent may learn "
                "little; env.sprites=false trains on pixels instead"
            )
    config = command.config
    spec = make_spec(config.env)

    command = command.restate("muzero", "search", "targets", "evaluation")
    command = command.choose(_settings(command, kind, task), f"the layout is: {kind}")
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
    if kind == "grid" and _needs_width(command, task):
        reason = "the grid is small, and has many kinds of objects"
        command = command.choose({"network.num_channels": WIDE_CHANNELS}, reason)
    command = command.choose(_inherited(command.composed), "init_from has them")
    command = command.choose(capacity_limit(command.config, spec), "the observations are large")
    # Refreshed returns already use each position many times.
    command = fit_sizes(fit_roles(command), reuses=not (has_sprites or refreshes))
    effort = SPRITES_EFFORT if has_sprites else INEXACT_EFFORT if refreshes else MUZERO_EFFORT
    command = fit_muzero_budget(command, effort)
    if has_sprites or refreshes or task.has_path_rewards:
        command = command.choose(_fewer_games(command.config), "long segments hold back steps")

    acting, imagining = (min(spec.num_actions, most) for most in CANDIDATES[kind])
    settings: Settings = {"selfplay.num_simulations": acting}
    if command.config.reanalyze.imagines:
        settings["reanalyze.num_simulations"] = imagining
        per_sample = command.config.reanalyze.imagined_per_sample / USES_PER_TARGET
        settings["reanalyze.max_share"] = reanalyze_share(command.config, per_sample)
    command = command.choose(settings, "training tries actions once each, in many positions")
    command = fit_data_flow(fit_simulations(command), spec)
    if kind == "grid":
        command = fit_graph_search(command, task, spec.num_actions)

    # A graph search explores by its plans, which held actions would override.
    may_hold = kind in ("grid", "custom") and not command.config.selfplay.graph_simulations
    if may_hold and task.mean_reward <= RARE_REWARD * task.largest_reward:
        reason = "random moves hardly find rewards, and held ones get further"
        command = command.choose({"selfplay.held_action_rate": HELD_ACTION_RATE}, reason)
    return command.reject("network.encoder", "env.normalize_observations").with_derived(layout)


def _needs_width(command: Command, task: TaskDescription) -> bool:
    grid = task.entities
    if not isinstance(grid, Grid) or command.config.network.size or command.config.init_from:
        return False
    return grid.height * grid.width <= SMALL_GRID and grid.num_planes > FEW_PLANES


def _is_short(config: Config) -> bool:
    return 0 < (config.replay.max_env_steps or 0) <= SMALL_BUDGET


def _fewer_games(config: Config) -> Settings:
    """Returns fewer games, if a tiny budget would otherwise end before learning begins."""
    if (budget := config.replay.max_env_steps) is None:
        return {}
    spare = (1.0 - PROBE_FRACTION) * budget - config.replay.min_size
    most = max(int(spare / (config.selfplay.segment_length + config.segment_tail + 1)), 1)
    return {"selfplay.num_games": most} if most < config.selfplay.num_games else {}


def _describe(command: Command) -> tuple[TaskDescription, dict[str, Any]]:
    """Returns the description and `saved_layout`, or raises `Unsuitable`."""
    config = command.config
    named = command.given.get("network")
    is_custom = is_layout(config.network)
    spec = make_spec(config.env)
    if is_custom and (spec.actions.is_row or config.env.kind != "gym"):
        raise Unsuitable("a custom layout needs a Gymnasium environment with discrete actions")
    if not is_custom and (reason := why_no_layout(config, spec)):
        raise Unsuitable(f"it needs two players, a grid, a table or sprites, but {reason}")

    if config.env.kind == "atari":
        _check_no_pixels(command)
        reading = command.choose({"env.num_stacked_frames": 1}, "")
    else:
        reading = command.choose({"env.action_repeat": 1, "env.stochastic": False}, "")
    task = reading.describe(named if named in ("grid", "table", "sprites") else "any")
    layout = saved_layout(replace(command.config, env=describe_env(reading.config.env)), task)
    if "sprites" in layout:
        _check_no_pixels(command)

    is_free = config.search.dynamics == "learned" and not (named or "algorithm" in command.given)
    is_inexact = task.surprise_rate > MOST_SURPRISES
    if is_free and is_inexact and isinstance(task.entities, TiledGrid) and not config.init_from:
        raise Unsuitable(
            f"hidden state or chance decides {task.surprise_rate:.0%} of random moves between "
            "its tiles; algorithm=muzero selects it anyway"
        )
    if is_free and is_inexact and not config.init_from and not _is_short(config):
        raise Unsuitable(
            f"hidden state or chance decides {task.surprise_rate:.0%} of random moves, and it then "
            f"pays only with replay.max_env_steps of at most {SMALL_BUDGET:,}; algorithm=muzero "
            "selects it anyway"
        )
    if is_free and task.num_frames > 1 and task.evidence["num_frames"] == DECLARED:
        raise Unsuitable(f"the environment declares that its state needs {task.num_frames} frames")
    return task, layout


def _check_no_pixels(command: Command) -> None:
    """Raises `Unsuitable` if the command has a setting that only pixels can follow."""
    env = command.config.env
    stated = [
        *_OF_PIXELS,
        *["env.sprites"] * (not env.has_sprites),
        *["env.num_stacked_frames"] * (env.num_stacked_frames > 1),
    ]
    for name in filter(command.given.__contains__, stated):
        raise Unsuitable(f"{command.quoted(name)}, which asks for pixels instead of sprites")


def saved_layout(config: Config, task: TaskDescription) -> dict[str, Any]:
    """Returns the entry `DERIVED`: the network's own layout, that of `init_from`, or the task's.

    Raises:
        Unsuitable: There is none.
    """
    spec = make_spec(config.env)
    if is_layout(config.network):
        network = make_network(config.network, network_spec(config, spec), 0)
        return {"custom": {"size": network.state_size}}
    if (source := _source(config)) is not None:
        saved = saved_interface(source.env)
        theirs = with_derived(spec, saved[DERIVED])
        if theirs.table is not None:
            try:
                return {"table": to_plain(resized(theirs.table, config.env))}
            except ValueError as error:
                raise Unsuitable(str(error)) from error
        if "sprites" in saved[DERIVED] and source.env.name == config.env.name:
            return dict(saved[DERIVED])
        if theirs.grid is not None and saved["spec"] == saved_interface(config.env)["spec"]:
            return {"grid": to_plain(theirs.grid)}
    if task.entities is None:
        raise Unsuitable(f"{task.evidence['layout']}; {layout_advice(spec)}")
    return {task.layout: to_plain(task.entities)}


def _source(config: Config) -> Config | None:
    """Returns the config of `init_from`, if it has a single-player layout."""
    source = source_config(config)
    has_entities = source and source.network.has_entities and DERIVED in saved_interface(source.env)
    return source if has_entities else None


def _settings(command: Command, kind: str, task: TaskDescription) -> Settings:
    settings: Settings = {"network": kind} | block("muon", "reanalyze", "entities")
    if kind == "table":
        settings |= block("table")
        if task.always_terminates:  # the total of an episode is then the objective
            settings["targets.discount"] = 1.0
    if kind == "sprites":
        settings |= block("inexact", "sprites")
    if command.config.env.kind == "atari":
        settings = {name: x for name, x in settings.items() if not name.startswith("env.")}
    if command.turns_reanalyze_off:
        return {name: x for name, x in settings.items() if not name.startswith("reanalyze.")}
    return settings


def _inherited(config: Config) -> Settings:
    """Returns the discount of `init_from`, and its widths unless the command has a size."""
    if (source := _source(config)) is None:
        return {}
    settings: Settings = {"targets.discount": source.targets.discount}
    for name in _WIDTHS if config.network.size is None else ():
        if hasattr(source.network, name):
            settings[f"network.{name}"] = getattr(source.network, name)
    return settings
