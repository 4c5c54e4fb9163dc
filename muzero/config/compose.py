"""Composes a config as `muzero-train` would, for scripts and tests, without creating a run."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import lru_cache

import hydra
from hydra._internal.config_loader_impl import ConfigLoaderImpl
from hydra.core.global_hydra import GlobalHydra
from hydra.core.override_parser.types import Override
from hydra.errors import HydraException
from omegaconf import DictConfig, open_dict

from muzero.config.overrides import check_backbone, check_overrides, for_any_backbone, for_hydra
from muzero.config.schema import Config
from muzero.config.sources import cloned, recipe_sources
from muzero.config.store import config_dir, parse_override, to_config
from muzero.config.validate import check

_RUN_DIR = "hydra.run.dir"


def compose(overrides: Sequence[str] = (), run_dir: str = "runs/composed") -> Config:
    """Returns the validated config that `muzero-train` would compose from `overrides`.

    Raises:
        ValueError: A setting is unknown or invalid.
    """
    config = compose_unchecked(overrides, run_dir)
    check_backbone(config, overrides)
    check(config)
    return config


def compose_unchecked(overrides: Sequence[str], run_dir: str = "runs/composed") -> Config:
    """Like `compose`, but does not check whether the settings work together."""
    arguments = [for_any_backbone(for_hydra(each)) for each in check_overrides(overrides)]
    # The directory is not part of the result, and would make every composition a new one.
    given = [each for each in map(parse_override, arguments) if each.key_or_group != _RUN_DIR]
    values = list(filter(_is_value, given))
    choices = [each.input_line for each in given if not _is_value(each)]
    try:
        composed = cloned(_compose_choices(config_dir(), tuple(choices)))
        ConfigLoaderImpl._apply_overrides_to_config(values, composed)
    except HydraException as error:
        raise ValueError(str(error)) from error
    with open_dict(composed):
        composed.run_dir = ""
    config = to_config(composed)
    config.run_dir = run_dir  # set last, so that `${...}` in a path is not interpolated
    return config


def _is_value(override: Override) -> bool:
    """Whether the override sets a single value. Sweeps are left for Hydra to reject."""
    key = override.key_or_group
    is_setting = key in ("seed", "init_from") or ("." in key and not override.is_hydra_override())
    return is_setting and not override.is_sweep_override()


@lru_cache
def _compose_choices(folder: str, choices: tuple[str | None, ...]) -> DictConfig:
    """Merges the selected files. Cached, because Hydra takes a quarter of a second for it."""
    with (
        _isolated_hydra(),
        recipe_sources(),
        hydra.initialize_config_dir(version_base="1.3", config_dir=folder),
    ):
        return hydra.compose("config", overrides=[choice for choice in choices if choice])


@contextmanager
def _isolated_hydra() -> Iterator[None]:
    """Sets Hydra's global state aside, so that a running `muzero-train` is not affected."""
    shared = GlobalHydra.instance()
    before, shared.hydra = shared.hydra, None
    try:
        yield
    finally:
        # Hydra's own context has replaced the singleton by a copy.
        shared.hydra = before
        GlobalHydra.set_instance(shared)
