"""Fits `algorithm=muzero` to a single-player task on a grid or a table."""

from collections.abc import Mapping
from contextlib import closing
from dataclasses import replace
from typing import Any

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.boards.board import to_plain
from muzero.envs.boards.grid import MAX_SIDE, Grid, find_grid, grid_channels
from muzero.envs.boards.surprises import surprise_rate
from muzero.envs.boards.table import (
    Table,
    find_table,
    has_distinct_columns,
    part_shapes,
    row_counts,
)
from muzero.envs.interface import DERIVED, saved_interface, with_derived, with_interface
from muzero.envs.random_play import RandomPlay
from muzero.envs.registry import describe_env, make_spec
from muzero.envs.resizing import resized
from muzero.train.resolve import legacy
from muzero.train.resolve.algorithm import algorithm_for
from muzero.train.resolve.budget import Effort, schedule
from muzero.train.resolve.command import Choice, Command, Settings, block, source_config
from muzero.train.resolve.probe import Probe

EFFORT, EFFORT_BUDGET = Effort(0.5, 8.0, 2_200), 20_000
"""Above that budget, the learner steps grow with its square root."""
SEARCHES_PER_SAMPLE = 2.0
"""Positions that reanalyze searches for each real one that the learner samples."""
CANDIDATES = {"grid": (8, 8), "table": (2, 4)}
"""Most actions that self-play and reanalyze try in each position."""
HELD_ACTION_RATE = 0.03
SMALL_BUDGET, MOST_SURPRISES = 50_000, 0.01
"""With more steps and a higher `surprise_rate`, action values learn more in the same time."""
DECLARABLE = {"num_rows": int, "first_action": int, "is_row_major": bool}
"""The entries of an environment's `metadata["table"]`."""
_WIDTHS = ("num_channels", "num_blocks", "head_hidden_size")


def by_default(command: Command, given: Mapping[str, str]) -> Command | str | None:
    """Tries `algorithm=muzero` for a single-player command that names no algorithm.

    Args:
        given: The overrides of the user, without those that `init_from` added.

    Returns:
        The fitted command. Otherwise the reason against it, or None if the spaces rule it out.
    """
    config = command.config
    if not isinstance(config.env, GymConfig) or _why_not(config, make_spec(config.env)):
        return None
    if reason := legacy.why_not_entities(replace(command, given=given)):
        return reason
    declared = _declared(config)  # a mistake in it is an error, unlike the following ones
    try:
        found, played = _look(command, declared)
    except ValueError as error:
        if declared is not None or "network" in given:
            raise _unreadable(config, error) from error
        return str(error)
    is_free = config.search.dynamics == "learned" and "network" not in given
    if is_free and (reason := _why_action_values_win(found, played, config.replay.max_env_steps)):
        return reason
    reason = f"the task has one player and a {_kind(found)}"
    preset = Choice({"algorithm": "muzero"}, reason, "muzero")
    command = _fit(replace(command, choices=(preset,)), found, played)
    conflicts = problems(command.config)
    return conflicts[0].partition(";")[0] if conflicts else command


def fit(command: Command) -> Command:
    """Adds the network, and the settings that suit the number of actions and the budget.

    Raises:
        ValueError: The task has neither a grid nor a table.
    """
    config = command.config
    if reason := _why_not(config, make_spec(config.env)):
        raise ValueError(
            f"algorithm=muzero needs two players, a grid or a table, but {reason}; "
            f"use algorithm={algorithm_for(command.composed)[0]}"
        )
    declared = _declared(config)
    try:
        found, played = _look(command, declared)
    except ValueError as error:
        raise _unreadable(command.composed, error) from error
    return _fit(command, found, played)


def fit_entities(config: Config, probe: Probe) -> tuple[Config, str | None]:
    """Saves the grid or table in the description of the environment, if the network needs one.

    Raises:
        ValueError: The task has none.
    """
    if not config.network.has_entities:
        return config, None
    spec, kind = make_spec(config.env), "grid" if config.network.has_grid else "table"
    if spec.num_players > 1 or _why_not(config, spec):
        return config, None  # the network's checks explain what is missing
    try:
        if found := _inherited(config, spec):
            reason = f"the {kind} is read as in init_from"
        else:
            probe.num_steps += probe.glance_steps if spec.entities else 0
            found = _find(spec, probe.result(config.env), kind, _declared(config))
            found = resized(found, config.env) if isinstance(found, Table) else found
            reason = f"random moves show {found.summary}"
    except ValueError as error:
        if spec.entities is None:
            raise _unreadable(config, error) from error
        return config, f"the first random moves show {spec.entities.summary}, but later {error}"
    env = with_interface(config.env, **{DERIVED: {kind: to_plain(found)}})
    return replace(config, env=env), reason


def _why_not(config: Config, spec: EnvSpec) -> str | None:
    """Returns why a single-player task has no grid or table, as far as its spaces show."""
    if not isinstance(config.env, GymConfig):
        return "the task is not a Gymnasium environment"
    if spec.actions.is_row:
        return "its actions are continuous or multi-discrete"
    if spec.num_stacked_frames > 1:
        return "env.num_stacked_frames is above 1"
    if grid_channels(spec.frame_shape, spec.layout) is None and not _may_have_table(spec):
        return (
            f"its observation has no grid with 2 to {MAX_SIDE} cells along each side, and no row "
            "for each action"
        )
    return None


def _why_action_values_win(
    found: Grid | Table, played: RandomPlay | None, budget: int | None
) -> str | None:
    is_small = budget is not None and budget <= SMALL_BUDGET
    if is_small or not isinstance(found, Grid) or played is None or played.steps is None:
        return None
    before, action, after = played.steps
    rate = surprise_rate(found, found.bits(before), action, found.bits(after))
    if rate <= MOST_SURPRISES:
        return None
    return (
        f"hidden state or chance decides {rate:.0%} of random moves, and a model then pays only "
        f"with replay.max_env_steps of at most {SMALL_BUDGET:,}"
    )


def _may_have_table(spec: EnvSpec) -> bool:
    return bool(row_counts(part_shapes(spec.frame_shape, spec.layout), spec.num_actions))


def _look(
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


def _declared(config: Config) -> Mapping[str, Any] | None:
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
    if (source := _source(config)) is None:
        return None
    saved = saved_interface(source.env)
    theirs = with_derived(spec, saved[DERIVED])
    if theirs.table is not None:
        return resized(theirs.table, config.env)
    return theirs.grid if saved["spec"] == saved_interface(config.env)["spec"] else None


def _fit(command: Command, found: Grid | Table, played: RandomPlay | None) -> Command:
    command, kind = command.restate("muzero", "search", "targets", "evaluation"), _kind(found)
    settings: Settings = (
        {"network": kind} | block("entities") | (block(kind) if kind == "table" else {})
    )
    if (source := _source(command.composed)) and command.composed.network.size is None:
        widths = (name for name in _WIDTHS if hasattr(source.network, name))
        settings |= {f"network.{name}": getattr(source.network, name) for name in widths}
    if source is not None:
        settings["targets.discount"] = source.targets.discount
    elif kind == "table" and played and played.num_ends == (played.onward == 0.0).sum() > 0:
        settings["targets.discount"] = 1.0  # every episode ends, and its total is the objective
    is_off = command.composed.reanalyze.fresh_fraction == 0.0
    if is_off and "reanalyze.fresh_fraction" in command.stated:
        settings = {name: x for name, x in settings.items() if not name.startswith("reanalyze.")}
    command = command.choose(settings, f"the task has one player and a {kind}")
    if kind == "grid" and played and played.largest_reward == 0.0:
        reason = "random moves found no reward, and held ones get further"
        command = command.choose({"selfplay.held_action_rate": HELD_ACTION_RATE}, reason)
    config, given = command.config, command.given
    if (budget := config.replay.max_env_steps) and budget > 0 and "debug" not in given:
        steps = round(EFFORT.learner_steps * max(budget / EFFORT_BUDGET, 1.0) ** 0.5)
        settings = schedule(config, budget, given, EFFORT._replace(learner_steps=steps))
        command = command.insist(settings, f"the budget is {budget:,} steps")
    num_actions = len(found.cells) if isinstance(found, Grid) else found.num_actions
    acting, count = (min(num_actions, most) for most in CANDIDATES[kind])
    settings = {"selfplay.num_simulations": acting}
    if config.reanalyze.imagines:
        searches = SEARCHES_PER_SAMPLE * command.config.replay.samples_per_insert
        settings["reanalyze.num_simulations"] = count
        settings["reanalyze.max_share"] = round(searches / (1.0 + searches), 4)
    command = command.choose(settings, "training tries actions once each, in many positions")
    return command.with_derived({kind: to_plain(found)})


def _kind(found: Grid | Table) -> str:
    return "grid" if isinstance(found, Grid) else "table"


def _source(config: Config) -> Config | None:
    """Returns the config of `init_from`, if it has a grid or a table."""
    source = source_config(config)
    has_entities = source and source.network.has_entities and DERIVED in saved_interface(source.env)
    return source if has_entities else None


def _unreadable(config: Config, error: ValueError) -> ValueError:
    return ValueError(
        f"algorithm=muzero cannot read {config.env.name}: {error}; see docs/grids.md and "
        f"docs/tables.md, or use algorithm={algorithm_for(config)[0]}"
    )
