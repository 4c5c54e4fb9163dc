"""Adapts the saved description of a table to an environment with another number of rows."""

from dataclasses import replace

import numpy as np

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.interface import DERIVED, reading_interface, saved_interface, with_interface
from muzero.envs.registry import describe_env, make_spec
from muzero.envs.task.board import from_plain, to_plain
from muzero.envs.task.table import Table, part_shapes


def resized(table: Table, config: EnvConfig) -> Table:
    """Returns `table` for the environment's number of rows, and for the bounds of its spaces.

    Frames are scaled by those bounds, which may grow with the size of a problem.

    Raises:
        ValueError: The environment differs in more than that.
    """
    from muzero.envs.gym.adapter import make_row  # other environments need no Gymnasium

    assert isinstance(config, GymConfig)
    spec = make_spec(config)
    table = table.resized(part_shapes(spec.frame_shape, spec.layout), spec.num_actions)
    if spec.is_batched:  # its observations pass through another adapter
        return table
    with make_row(config) as row:
        parts = [
            each.scaling or (np.zeros(each.shape), np.ones(each.shape))
            for each in row.frames.converters
        ]
    return table.in_units(np.concatenate([np.reshape(each, (2, -1)) for each in parts], 1))


def with_current_size(config: EnvConfig) -> EnvConfig:
    """Returns `config` for the environment's current number of rows, if the run has a table.

    Any other change of the environment is left for `make_spec` to report.
    """
    saved = saved_interface(config)
    if "table" not in saved.get(DERIVED, {}):
        return config
    with reading_interface():
        table = Table(**from_plain(saved[DERIVED]["table"]))
    current = describe_env(replace(config, interface=None))
    spec = make_spec(current)
    if spec.num_actions == table.num_actions:
        return config
    try:
        table = resized(table, current)
    except ValueError as error:
        raise ValueError(f"the agent cannot play this {config.name}: {error}") from error
    return with_interface(
        current, settings=saved["settings"], **{DERIVED: {"table": to_plain(table)}}
    )
