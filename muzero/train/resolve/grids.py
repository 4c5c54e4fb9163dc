"""Fits `algorithm=muzero` to a single-player task on a grid."""

import math
from collections.abc import Callable, Mapping
from dataclasses import replace

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.boards.board import to_plain
from muzero.envs.boards.grid import MAX_SIDE, Grid, find_grid, grid_channels
from muzero.envs.boards.surprises import surprise_rate
from muzero.envs.interface import DERIVED, saved_interface, with_interface
from muzero.envs.random_play import RandomPlay
from muzero.envs.registry import describe_env, make_spec
from muzero.train.resolve import legacy
from muzero.train.resolve.algorithm import algorithm_for
from muzero.train.resolve.budget import Effort, schedule
from muzero.train.resolve.command import Command, Settings, block, source_config
from muzero.train.resolve.probe import Probe

EFFORT = Effort(0.5, 8.0, 2_200)
SEARCHES_PER_SAMPLE = 2.0
"""Positions that reanalyze searches for each real one that the learner samples."""
MOST_CANDIDATES = 8
"""Actions that self-play and reanalyze try in each position."""
SMALL_BUDGET, MOST_SURPRISES = 50_000, 0.04
"""With more steps and a higher `surprise_rate`, action values learn more in the same time."""
_WIDTHS = ("num_channels", "num_blocks", "head_hidden_size")


def why_no_grid(config: Config, spec: EnvSpec) -> str | None:
    """Returns why a single-player task cannot have a grid, as far as its spaces show."""
    if not isinstance(config.env, GymConfig):
        return "the task is not a Gymnasium environment"
    if spec.actions.is_row:
        return "its actions are continuous or multi-discrete"
    if grid_channels(spec.frame_shape, spec.layout) is None:
        return f"its observation has no grid with 2 to {MAX_SIDE} cells along each side"
    return "env.num_stacked_frames is above 1" if spec.num_stacked_frames > 1 else None


def by_default(
    command: Command, given: Mapping[str, str], fitted: Callable[[Command], Command]
) -> Command | str | None:
    """Tries `algorithm=muzero` for a single-player command that names no algorithm.

    Args:
        given: The overrides of the user, without those that `init_from` added.
        fitted: Adds that algorithm's preset and settings.

    Returns:
        The fitted command. Otherwise the reason against it, or None if the task has no grid.
    """
    config = command.config
    if not isinstance(config.env, GymConfig) or why_no_grid(config, make_spec(config.env)):
        return None
    if reason := legacy.why_not_grid(replace(command, given=given)):
        return reason
    command = fitted(command)
    if conflicts := problems(command.config):
        return conflicts[0].partition(";")[0]
    if _source(config):
        return command
    env = describe_env(command.config.env)
    played = Probe(command.config).glance(env)
    try:
        grid = _find(make_spec(env), played)
    except ValueError as error:
        return str(error)
    is_small = (config.replay.max_env_steps or math.inf) <= SMALL_BUDGET
    if not is_small and config.search.dynamics == "learned" and "network" not in given:
        assert played.steps is not None
        before, action, after = played.steps
        rate = surprise_rate(grid, grid.bits(before), action, grid.bits(after))
        if rate > MOST_SURPRISES:
            return (
                f"hidden state or chance decides {rate:.0%} of random moves, and a model then pays "
                f"only with replay.max_env_steps of at most {SMALL_BUDGET:,}"
            )
    return command.with_derived({"grid": to_plain(grid)})


def fit(command: Command) -> Command:
    """Adds the network, and the settings that suit the number of actions and the budget.

    Raises:
        ValueError: The task is not on a grid.
    """
    spec, given = make_spec(command.config.env), command.given
    if reason := why_no_grid(command.config, spec):
        advice = _advice(command.composed)
        raise ValueError(f"algorithm=muzero needs two players or a grid, but {reason}; {advice}")
    network: Settings = {"network": "grid"}
    if (source := _source(command.composed)) and command.composed.network.size is None:
        network |= {f"network.{name}": getattr(source.network, name) for name in _WIDTHS}
    settings = block("grid")
    if (
        command.composed.reanalyze.fresh_fraction == 0.0
        and "reanalyze.fresh_fraction" in command.stated
    ):
        settings = {name: x for name, x in settings.items() if not name.startswith("reanalyze.")}
    command = command.choose(network | settings, "the task has one player and a grid")
    config, budget = command.config, command.config.replay.max_env_steps
    if budget is not None and budget > 0 and "debug" not in given:
        settings = schedule(config, budget, given, EFFORT)
        command = command.insist(settings, f"the budget is {budget:,} steps")
    count = min(spec.num_actions, MOST_CANDIDATES)
    settings = {"selfplay.num_simulations": count}
    if config.reanalyze.imagines:
        searches = SEARCHES_PER_SAMPLE * command.config.replay.samples_per_insert
        settings["reanalyze.num_simulations"] = count
        settings["reanalyze.max_share"] = round(searches / (1.0 + searches), 4)
    return command.choose(settings, "training tries each action once, in many positions")


def fit_grid(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Saves the grid in the description of the environment, if the network needs one.

    Raises:
        ValueError: The task is not on a grid, or its values need too many bits.
    """
    if not config.network.has_grid:
        return config, None
    spec = make_spec(config.env)
    if spec.num_players > 1 or why_no_grid(config, spec):
        return config, None  # the network's checks explain what is missing
    if source := _source(config):
        saved = saved_interface(source.env)
        if saved["spec"] == saved_interface(config.env)["spec"]:
            env = with_interface(config.env, **{DERIVED: saved[DERIVED]})
            return replace(config, env=env), "the grid has the planes of init_from"
    if has_glanced := spec.grid is not None:
        probe.num_steps += probe.glance_steps
    try:
        grid = _find(spec, probe.result(config.env))
    except ValueError as error:
        if has_glanced:
            return config, f"in longer random play {error}; values count as the nearest earlier one"
        raise ValueError(
            f"algorithm=muzero cannot read {spec.name}: {error}; {_advice(config)}"
        ) from error
    env = with_interface(config.env, **{DERIVED: {"grid": to_plain(grid)}})
    return replace(config, env=env), f"random moves show {grid.summary}"


def _find(spec: EnvSpec, played: RandomPlay) -> Grid:
    channels = grid_channels(spec.frame_shape, spec.layout)
    assert channels is not None and played.steps is not None
    before, action, after = played.steps
    if len(action) == 0:
        raise ValueError("every random move ended its episode")
    return find_grid(channels, before, action, after, spec.num_actions)


def _source(config: Config) -> Config | None:
    """Returns the config of `init_from`, if it has a grid."""
    source = source_config(config)
    return source if source and "grid" in saved_interface(source.env).get(DERIVED, {}) else None


def _advice(config: Config) -> str:
    return f"use algorithm={algorithm_for(config)[0]}"
