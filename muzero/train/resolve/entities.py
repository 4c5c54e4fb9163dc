"""Fits `algorithm=muzero` to a single-player task on a grid or a table."""

from collections.abc import Mapping
from dataclasses import replace

from muzero.config.environments import GymConfig
from muzero.config.validate import problems
from muzero.envs.registry import make_spec
from muzero.envs.task.board import to_plain
from muzero.envs.task.grid import Grid
from muzero.envs.task.random_play import RandomPlay
from muzero.envs.task.surprises import surprise_rate
from muzero.envs.task.table import Table
from muzero.envs.task.tiles import TiledGrid
from muzero.train.resolve import legacy
from muzero.train.resolve.algorithm import algorithm_for
from muzero.train.resolve.budget import fit_muzero_budget, reanalyze_share
from muzero.train.resolve.command import Choice, Command, Settings, block
from muzero.train.resolve.layouts import (
    declared_table,
    entity_source,
    kind_of,
    look,
    unreadable,
    why_no_layout,
)
from muzero.train.resolve.observations import capacity_limit

SEARCHES_PER_SAMPLE = 2.0
"""Positions that reanalyze searches for each real one that the learner samples."""
CANDIDATES = {"grid": (8, 8), "table": (2, 4)}
"""Most actions that self-play and reanalyze try in each position."""
HELD_ACTION_RATE = 0.03
SMALL_BUDGET, MOST_SURPRISES = 50_000, 0.01
"""With more steps and a higher `surprise_rate`, action values learn more in the same time."""
_WIDTHS = ("num_channels", "num_blocks", "head_hidden_size")


def by_default(command: Command, given: Mapping[str, str]) -> Command | str | None:
    """Tries `algorithm=muzero` for a single-player command that names no algorithm.

    Args:
        given: The overrides of the user, without those that `init_from` added.

    Returns:
        The fitted command. Otherwise the reason against it, or None if the spaces rule it out.
    """
    config = command.config
    if not isinstance(config.env, GymConfig) or why_no_layout(config, make_spec(config.env)):
        return None
    if reason := legacy.why_not_entities(replace(command, given=given)):
        return reason
    declared = declared_table(config)  # a mistake in it is an error, unlike the following ones
    try:
        found, played = look(command, declared)
    except ValueError as error:
        if declared is not None or "network" in given:
            raise unreadable(config, error) from error
        return str(error)
    is_free = config.search.dynamics == "learned" and "network" not in given
    if is_free and (reason := _why_action_values_win(found, played, config.replay.max_env_steps)):
        return reason
    reason = f"the task has one player and a {kind_of(found)}"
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
    if reason := why_no_layout(config, make_spec(config.env)):
        raise ValueError(
            f"algorithm=muzero needs two players, a grid or a table, but {reason}; "
            f"use algorithm={algorithm_for(command.composed)[0]}"
        )
    declared = declared_table(config)
    try:
        found, played = look(command, declared)
    except ValueError as error:
        raise unreadable(command.composed, error) from error
    return _fit(command, found, played)


def _why_action_values_win(
    found: Grid | Table, played: RandomPlay | None, budget: int | None
) -> str | None:
    is_image = isinstance(found, TiledGrid)
    is_small = budget is not None and budget <= SMALL_BUDGET and not is_image
    if is_small or not isinstance(found, Grid) or played is None or played.steps is None:
        return None
    before, action, after = played.steps
    rate = surprise_rate(found, found.bits(before), action, found.bits(after))
    if rate <= MOST_SURPRISES:
        return None
    reason = f"hidden state or chance decides {rate:.0%} of random moves"
    if is_image:
        return f"{reason} between its tiles"
    return (
        f"{reason}, and a model then pays only with replay.max_env_steps of at most "
        f"{SMALL_BUDGET:,}"
    )


def _fit(command: Command, found: Grid | Table, played: RandomPlay | None) -> Command:
    command, kind = command.restate("muzero", "search", "targets", "evaluation"), kind_of(found)
    settings: Settings = {"network": kind} | block("muon", "reanalyze", "entities")
    if kind == "table":
        settings |= block("table")
    if (source := entity_source(command.composed)) and command.composed.network.size is None:
        widths = (name for name in _WIDTHS if hasattr(source.network, name))
        settings |= {f"network.{name}": getattr(source.network, name) for name in widths}
    if source is not None:
        settings["targets.discount"] = source.targets.discount
    elif kind == "table" and played and played.num_ends == (played.onward == 0.0).sum() > 0:
        settings["targets.discount"] = 1.0  # every episode ends, and its total is the objective
    if command.turns_reanalyze_off:
        settings = {name: x for name, x in settings.items() if not name.startswith("reanalyze.")}
    command = command.choose(settings, f"the task has one player and a {kind}")
    if kind == "grid" and played and played.largest_reward == 0.0:
        reason = "random moves found no reward, and held ones get further"
        command = command.choose({"selfplay.held_action_rate": HELD_ACTION_RATE}, reason)
    if limit := capacity_limit(command.config, make_spec(command.config.env)):
        command = command.choose(limit, "the observations take much memory")
    config, command = command.config, fit_muzero_budget(command)
    num_actions = len(found.cells) if isinstance(found, Grid) else found.num_actions
    acting, count = (min(num_actions, most) for most in CANDIDATES[kind])
    settings = {"selfplay.num_simulations": acting}
    if config.reanalyze.imagines:
        settings["reanalyze.num_simulations"] = count
        settings["reanalyze.max_share"] = reanalyze_share(command.config, SEARCHES_PER_SAMPLE)
    command = command.choose(settings, "training tries actions once each, in many positions")
    return command.with_derived({kind: to_plain(found)})
