"""Fits `algorithm=muzero` to a single-player task on a grid."""

from dataclasses import replace

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.boards.board import to_plain
from muzero.envs.boards.grid import MAX_SIDE, find_grid, grid_channels
from muzero.envs.interface import DERIVED, saved_interface, with_interface
from muzero.envs.registry import make_spec
from muzero.train.resolve.algorithm import algorithm_for
from muzero.train.resolve.budget import Effort, schedule
from muzero.train.resolve.command import Command, Settings, block, source_config
from muzero.train.resolve.probe import Probe

EFFORT = Effort(0.5, 8.0, 2_200)
SEARCHES_PER_SAMPLE = 2.0
"""Positions that reanalyze searches for each real one that the learner samples."""
MOST_CANDIDATES = 8
"""Actions that self-play and reanalyze try in each position."""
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
    channels, steps = grid_channels(spec.frame_shape, spec.layout), probe.result(config.env).steps
    assert channels is not None and steps is not None
    before, action, after = steps
    try:
        grid = find_grid(channels, before, action, after, spec.num_actions)
    except ValueError as error:
        raise ValueError(
            f"algorithm=muzero cannot read {spec.name}: {error}; {_advice(config)}"
        ) from error
    env = with_interface(config.env, **{DERIVED: {"grid": to_plain(grid)}})
    return replace(config, env=env), f"random moves show {grid.summary}"


def _source(config: Config) -> Config | None:
    """Returns the config of `init_from`, if it has a grid."""
    source = source_config(config)
    return source if source and "grid" in saved_interface(source.env).get(DERIVED, {}) else None


def _advice(config: Config) -> str:
    return f"use algorithm={algorithm_for(config)[0]}"
