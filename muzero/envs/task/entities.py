"""Finds the grid or table of a single-player task in random moves."""

from collections.abc import Mapping
from typing import Any

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.sprites.spec import why_no_screen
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

DECLARABLE = {"num_rows": int, "first_action": int, "is_row_major": bool}
"""The entries of an environment's `metadata["table"]`."""


def why_no_layout(config: Config, spec: EnvSpec) -> str | None:
    """Returns why a single-player task has no layout, as far as its spaces show."""
    return None if may_have_sprites(config, spec) else why_no_grid_or_table(config, spec)


def may_have_sprites(config: Config, spec: EnvSpec) -> bool:
    """Returns whether the observation is a screen, which the settings allow to read as sprites."""
    env = config.env
    if env.has_sprites or env.kind == "atari":
        return True
    is_plain = env.kind == "gym" and spec.num_stacked_frames == 1
    return is_plain and config.search.dynamics == "learned" and not why_no_screen(env, spec)


def why_no_grid_or_table(config: Config, spec: EnvSpec) -> str | None:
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


def layout_advice(spec: EnvSpec) -> str:
    """Returns what could give a single-player task a layout."""
    if spec.actions.is_row:
        return "it needs a Discrete action space"
    if spec.num_stacked_frames > 1:
        return "set it to 1 if one observation shows the whole state"
    if len(spec.frame_shape) == 1:
        return (
            "if the numbers are the cells of a board, reshape them to a Box with its rows and "
            "columns (see docs/one_player.md)"
        )
    return "use a few integer codes for cells, or an unscaled screen (see docs/one_player.md)"


def _may_have_table(spec: EnvSpec) -> bool:
    return bool(row_counts(part_shapes(spec.frame_shape, spec.layout), spec.num_actions))


def find_entities(
    spec: EnvSpec, played: RandomPlay, kind: str | None, declared: Mapping[str, Any] | None
) -> Grid | Table:
    """Describes the task as `kind`, if that is `grid` or `table`, and otherwise as it suits.

    Raises:
        ValueError: No layout fits. The message is a clause that says why.
    """
    assert played.steps is not None
    before, action, after = played.steps
    if len(action) == 0:
        raise ValueError("every random move ended its episode")
    needs_table = kind == "table" or declared is not None
    if tile_sides(spec.frame_shape, spec.layout) and not needs_table:
        return find_tiled_grid(spec.frame_shape, before, action, after, spec.num_actions)

    reasons = []
    table = None
    if kind != "grid" and (needs_table or _may_have_table(spec)):
        shapes = part_shapes(spec.frame_shape, spec.layout)
        try:
            table = find_table(shapes, before, action, after, spec.num_actions, declared)
        except ValueError as error:
            reasons.append(str(error))

    grid = None
    channels = grid_channels(spec.frame_shape, spec.layout)
    if channels is not None and (kind == "grid" or not needs_table):
        try:
            grid = find_grid(channels, before, action, after, spec.num_actions)
        except ValueError as error:
            reasons.append(str(error))

    if grid and table and not grid.acts_on_cells and has_distinct_columns(table, before, after):
        return table
    if found := grid or table:
        return found
    raise ValueError(", and ".join(reasons) or "its observation has no grid")


def declared_table(spec: EnvSpec, metadata: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Returns the environment's `metadata["table"]`. Raises ValueError if it is invalid."""
    declared = metadata.get("table") if _may_have_table(spec) else None
    is_valid = isinstance(declared, Mapping) and all(
        type(value) is DECLARABLE.get(name) for name, value in declared.items()
    )
    if declared is not None and not is_valid:
        known = ", ".join(f"{name} ({kind.__name__})" for name, kind in DECLARABLE.items())
        raise ValueError(
            f'{spec.name}: metadata["table"] is {declared!r}; make it a dict with any of {known}'
        )
    return declared
