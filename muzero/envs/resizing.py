"""Adapts a saved layout to an environment of another size."""

from dataclasses import replace

from muzero.config.environments import EnvConfig
from muzero.envs.interface import DERIVED, saved_interface, saved_layout, with_interface
from muzero.envs.registry import describe_env, make_spec
from muzero.layouts.base import Layout
from muzero.layouts.registry import as_entry


def with_current_size(config: EnvConfig) -> EnvConfig:
    """Returns `config` for the environment's current size, if the run's layout fits any size.

    Any other change of the environment is left for `make_spec` to report.
    """
    layout = saved_layout(config)
    if not isinstance(layout, Layout) or not layout.fits_any_size:
        return config
    saved = saved_interface(config)
    current = describe_env(replace(config, interface=None))
    if make_spec(current).num_actions == saved["spec"]["num_actions"]:
        return config
    try:
        layout = layout.resized(current)
    except ValueError as error:
        raise ValueError(f"the agent cannot play this {config.name}: {error}") from error
    return with_interface(current, settings=saved["settings"], **{DERIVED: as_entry(layout)})
