"""Finds the grid or table of a single-player task, from random moves or from `init_from`."""

from collections.abc import Mapping
from contextlib import closing
from dataclasses import replace
from typing import Any

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.interface import DERIVED, saved_interface, with_derived, with_interface
from muzero.envs.registry import describe_env, make_spec
from muzero.envs.resizing import resized
from muzero.envs.task.board import to_plain
from muzero.envs.task.grid import MAX_SIDE, Grid, find_grid, grid_channels
from muzero.envs.task.random_play import RandomPlay
from muzero.envs.task.table import (
    Table,
    find_table,
    has_distinct_columns,
    part_shapes,
    row_counts,
)
from muzero.envs.task.tiles import find_tiled_grid, tile_sides
from muzero.train.resolve.algorithm import algorithm_for
from muzero.train.resolve.command import Command, Settings, block, source_config
from muzero.train.resolve.probe import Probe

DECLARABLE = {"num_rows": int, "first_action": int, "is_row_major": bool}
"""The entries of an environment's `metadata["table"]`."""


def fit_entities(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Saves the grid or table in the description of the environment, if the network needs one.

    Raises:
        ValueError: The task has none.
    """
    if not config.network.has_entities:
        return config, None
    spec, kind = make_spec(config.env), "grid" if config.network.has_grid else "table"
    if spec.num_players > 1 or why_no_layout(config, spec):
        return config, None  # the network's checks explain what is missing
    try:
        if found := _inherited(config, spec):
            reason = f"the {kind} is read as in init_from"
        else:
            probe.num_steps += probe.glance_steps if spec.entities else 0
            found = _find(spec, probe.result(config.env), kind, declared_table(config))
            found = resized(found, config.env) if isinstance(found, Table) else found
            reason = f"random moves show {found.summary}"
    except ValueError as error:
        if spec.entities is None:
            raise unreadable(config, error) from error
        return config, f"the first random moves show {spec.entities.summary}, but later {error}"
    env = with_interface(config.env, **{DERIVED: {kind: to_plain(found)}})
    return replace(config, env=env), reason


def why_no_layout(config: Config, spec: EnvSpec) -> str | None:
    """Returns why a single-player task has no grid or table, as far as its spaces show."""
    if not isinstance(config.env, GymConfig):
        return "the task is not a Gymnasium environment"
    if spec.actions.is_row:
        return "its actions are continuous or multi-discrete"
    if spec.num_stacked_frames > 1:
        return "env.num_stacked_frames is above 1"
    has_grid = grid_channels(spec.frame_shape, spec.layout) is not None
    if not (has_grid or tile_sides(spec.frame_shape, spec.layout) or _may_have_table(spec)):
        return (
            f"its observation has no grid with 2 to {MAX_SIDE} cells along each side, and no row "
            "for each action"
        )
    return None


def _may_have_table(spec: EnvSpec) -> bool:
    return bool(row_counts(part_shapes(spec.frame_shape, spec.layout), spec.num_actions))


def look(
    command: Command, declared: Mapping[str, Any] | None
) -> tuple[Grid | Table, RandomPlay | None]:
    """Returns the grid or table, and the random moves that showed it unless `init_from` did."""
    config = command.choose(_reading(), "").config
    env = describe_env(config.env)
    if found := _inherited(replace(config, env=env), make_spec(env)):
        return found, None
    played, kind = Probe(config).glance(env), command.given.get("network")
    return _find(make_spec(env), played, kind, declared), played


def _reading() -> Settings:
    """Returns the settings that decide what the frames and moves of the run will be."""
    return {name: x for name, x in block("entities").items() if name.startswith("env.")}


def _find(
    spec: EnvSpec, played: RandomPlay, kind: str | None, declared: Mapping[str, Any] | None
) -> Grid | Table:
    """Describes the task as `kind`, if that is `grid` or `table`, and otherwise as it suits."""
    assert played.steps is not None
    (before, action, after), channels = played.steps, grid_channels(spec.frame_shape, spec.layout)
    if len(action) == 0:
        raise ValueError("every random move ended its episode")
    table, reasons, needs_table = None, [], kind == "table" or declared is not None
    if tile_sides(spec.frame_shape, spec.layout) and not needs_table:
        return find_tiled_grid(spec.frame_shape, before, action, after, spec.num_actions)
    if kind != "grid" and (needs_table or _may_have_table(spec)):
        shapes = part_shapes(spec.frame_shape, spec.layout)
        try:
            table = find_table(shapes, before, action, after, spec.num_actions, declared)
        except ValueError as error:
            reasons.append(str(error))
    if channels is not None and (kind == "grid" or not needs_table):
        try:
            grid = find_grid(channels, before, action, after, spec.num_actions)
        except ValueError as error:
            reasons.append(str(error))
        else:
            is_table = (
                table and not grid.acts_on_cells and has_distinct_columns(table, before, after)
            )
            return table if table and is_table else grid
    if table is None:
        raise ValueError(", and ".join(reasons) or "its observation has no grid")
    return table


def declared_table(config: Config) -> Mapping[str, Any] | None:
    """Returns the environment's `metadata["table"]`. Raises ValueError if it is invalid."""
    from muzero.envs.gym.creation import make_gym  # other environments need no Gymnasium

    assert isinstance(config.env, GymConfig)
    spec = make_spec(config.env)
    if spec.is_batched or not _may_have_table(spec):
        return None
    with closing(make_gym(config.env)) as made:
        declared = made.metadata.get("table")
    is_valid = isinstance(declared, Mapping) and all(
        type(value) is DECLARABLE.get(name) for name, value in declared.items()
    )
    if declared is not None and not is_valid:
        known = ", ".join(f"{name} ({kind.__name__})" for name, kind in DECLARABLE.items())
        raise ValueError(
            f'{spec.name}: metadata["table"] is {declared!r}; make it a dict with any of {known}'
        )
    return declared


def _inherited(config: Config, spec: EnvSpec) -> Grid | Table | None:
    """Returns the grid or table of `init_from`, if it describes this environment too."""
    if (source := entity_source(config)) is None:
        return None
    saved = saved_interface(source.env)
    theirs = with_derived(spec, saved[DERIVED])
    if theirs.table is not None:
        return resized(theirs.table, config.env)
    return theirs.grid if saved["spec"] == saved_interface(config.env)["spec"] else None


def kind_of(found: Grid | Table) -> str:
    """Returns `grid` or `table`."""
    return "grid" if isinstance(found, Grid) else "table"


def entity_source(config: Config) -> Config | None:
    """Returns the config of `init_from`, if it has a grid or a table."""
    source = source_config(config)
    has_entities = source and source.network.has_entities and DERIVED in saved_interface(source.env)
    return source if has_entities else None


def unreadable(config: Config, error: ValueError) -> ValueError:
    """Returns the error for a task in which `algorithm=muzero` finds no layout."""
    return ValueError(
        f"algorithm=muzero cannot read {config.env.name}: {error}; see docs/grids.md and "
        f"docs/tables.md, or use algorithm={algorithm_for(config)[0]}"
    )
