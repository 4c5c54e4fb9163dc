"""A config from overrides alone, for scripts and tests: what `muzero-train` would run, without a run folder."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from copy import deepcopy
from functools import lru_cache

import hydra
from hydra._internal.config_loader_impl import ConfigLoaderImpl
from hydra.core.global_hydra import GlobalHydra
from hydra.core.override_parser.types import Override
from hydra.errors import HydraException
from omegaconf import DictConfig, open_dict

from muzero.config.overrides import check_overrides, for_hydra
from muzero.config.schema import Config
from muzero.config.sources import recipe_sources
from muzero.config.store import config_dir, parse_override, to_config
from muzero.config.validate import check


def compose(overrides: Sequence[str] = (), run_dir: str = "runs/composed") -> Config:
    """The checked config that `muzero-train` would make of `overrides`.

    Raises:
        ValueError: If a setting is unknown or cannot work.
    """
    config = compose_unchecked(overrides, run_dir)
    check(config)
    return config


def compose_unchecked(overrides: Sequence[str], run_dir: str = "runs/composed") -> Config:
    """Like `compose`, but does not check whether the settings work together."""
    arguments = map(for_hydra, check_overrides(overrides))
    given = list(map(parse_override, arguments))
    values = list(filter(_is_value, given))
    choices = [each.input_line for each in given if not _is_value(each)]
    try:
        composed = deepcopy(_compose_choices(config_dir(), tuple(choices)))
        ConfigLoaderImpl._apply_overrides_to_config(values, composed)
    except HydraException as error:
        raise ValueError(str(error)) from error
    with open_dict(composed):
        composed.run_dir = ""
    config = to_config(composed)
    config.run_dir = run_dir  # here: `${...}` in a folder's name is no reference
    return config


def _is_value(override: Override) -> bool:
    """Whether it is of a single setting, and no sweep, which hydra refuses with advice."""
    is_setting = "." in override.key_or_group and not override.is_hydra_override()
    return is_setting and not override.is_sweep_override()


@lru_cache
def _compose_choices(folder: str, choices: tuple[str | None, ...]) -> DictConfig:
    """What the files say that are chosen; hydra takes a quarter of a second to find and merge them."""
    with (
        _apart(),
        recipe_sources(),
        hydra.initialize_config_dir(version_base="1.3", config_dir=folder),
    ):
        return hydra.compose("config", overrides=[choice for choice in choices if choice])


@contextmanager
def _apart() -> Iterator[None]:
    """Hydra composes for one command in a process; that of `muzero-train` goes on afterwards."""
    shared = GlobalHydra.instance()
    before, shared.hydra = shared.hydra, None
    try:
        yield
    finally:
        shared.hydra = before
