"""Composes a command's config with Hydra, and applies automatic settings to the result."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from functools import cache, lru_cache, partial
from typing import Any

import hydra
from hydra._internal.config_loader_impl import ConfigLoaderImpl
from hydra.core.global_hydra import GlobalHydra
from hydra.core.hydra_config import HydraConfig
from hydra.core.override_parser.types import Override
from hydra.errors import HydraException
from omegaconf import DictConfig, OmegaConf
from omegaconf.errors import OmegaConfBaseException

from muzero.config.overrides import check_backbone, check_overrides, for_any_backbone, for_hydra
from muzero.config.schema import VARIANTS, Config
from muzero.config.sources import cloned, recipe_sources
from muzero.config.store import (
    config_dir,
    config_groups,
    explicit_names,
    names_of,
    parse_override,
    to_config,
)
from muzero.config.validate import check

Settings = dict[str, Any]
"""Values by setting, such as `learner.batch_size`, and options by group, such as `network`."""
_RUN_DIR = "hydra.run.dir"
_NO_RUN = "runs/composed"
_REQUIRED = ("env.id", "env.game", "network.target")
"""The settings without a default."""


def compose(overrides: Sequence[str] = (), run_dir: str = _NO_RUN) -> Config:
    """Returns the validated config that `muzero-train` would compose from `overrides`.

    Raises:
        ValueError: A setting is unknown or invalid.
    """
    config = compose_unchecked(overrides, run_dir)
    check_backbone(config, overrides)
    check(config)
    return config


def compose_unchecked(overrides: Sequence[str], run_dir: str = _NO_RUN) -> Config:
    """Like `compose`, but does not check whether the settings work together."""
    config = Composer(overrides).config({})
    config.run_dir = run_dir  # set last, so that `${...}` in a path is not interpolated
    return config


class Composer:
    """Builds the configs of one command: `files < automatic settings < the command's values`.

    Hydra merges the files once for the command, and again only if automatic settings select other
    options. Values are assigned to that result, whose interpolations follow them.

    Args:
        overrides: The command.
        composed: Its config, if it is the job of a running `hydra.main`. Other options are then
            found on the search path of that job.

    Raises:
        ValueError: A setting or an option does not exist.
    """

    def __init__(self, overrides: Sequence[str], composed: DictConfig | None = None) -> None:
        self.overrides = list(overrides)
        if composed is None:
            overrides = list(map(for_hydra, check_overrides(overrides)))
        parsed = [parse_override(for_any_backbone(each)) for each in overrides]
        # The directory is not part of the result, and would make every composition a new one.
        parsed = [each for each in parsed if each.key_or_group != _RUN_DIR]
        self._names = {name for each in parsed for name in names_of(each)}
        self.explicit = explicit_names(parsed)
        """The value of `Config.explicit`."""
        self._values = list(filter(_is_value, parsed))
        self._options = [str(each.input_line) for each in parsed if not _is_value(each)]

        is_job = composed is not None
        self._merge = cache(_compose_for_job) if is_job else partial(_compose_choices, config_dir())
        self._composed = composed
        self._configs: dict[str, Config] = {}

    def config(self, automatic: Settings) -> Config:
        """Returns the config with those `automatic` settings that the command does not replace."""
        free = {name: x for name, x in automatic.items() if name not in self._names}
        if (key := repr(free)) not in self._configs:
            if self._composed is None or _options(free):
                composed = self._with_values(_options(free), self._values)
            else:
                composed = cloned(self._composed)
            self._configs[key] = _assigned(composed, free)
        return self._configs[key]

    def without_option(self, option: str) -> "Composer":
        """Returns the composer of the same command without an option such as `network=custom`."""
        if option not in self._options:
            return self
        other = copy(self)
        other.overrides = [each for each in self.overrides if each != option]
        other._options = [each for each in self._options if each != option]
        other._names = self._names - {option.partition("=")[0]}
        other.explicit = [name for name in self.explicit if name != option.partition("=")[0]]
        other._composed, other._configs = None, {}
        return other

    def usual_config(self, automatic: Settings) -> Config:
        """Returns the config that the command's files and task give without its other values."""
        required = [each for each in self._values if each.key_or_group in _REQUIRED]
        replaced = self._names & config_groups().keys()
        free = {name: x for name, x in automatic.items() if name not in replaced}
        return _assigned(self._with_values(_options(free), required), free)

    def _with_values(self, options: list[str], values: list[Override]) -> DictConfig:
        try:
            composed = cloned(self._merge((*options, *self._options)))
            ConfigLoaderImpl._apply_overrides_to_config(values, composed)
        except HydraException as error:
            raise ValueError(str(error)) from error
        return composed


def _options(settings: Settings) -> list[str]:
    """Returns the options among `settings` that Hydra has to merge. A runtime has only a schema."""
    groups = settings.keys() & config_groups().keys() - {"runtime"}
    return [f"{group}={settings[group]}" for group in sorted(groups)]


def _assigned(composed: DictConfig, settings: Mapping[str, Any]) -> Config:
    """Assigns the runtime and the values among `settings`, and converts the result."""
    if kind := settings.get("runtime"):
        shared = OmegaConf.to_container(composed.runtime)
        composed.runtime = VARIANTS["runtime"][kind]()
        composed.runtime.merge_with(shared, {"kind": kind})
    for name in settings.keys() - config_groups().keys():
        value = settings[name]
        if isinstance(value, float):
            value = float(value)  # OmegaConf rejects the subclass that NumPy returns
        try:
            # As in `for_any_backbone`, `to_config` drops what the backbone lacks.
            OmegaConf.update(composed, name, value, force_add=name.startswith("network."))
        except OmegaConfBaseException as error:
            raise ValueError(f"{name}={value}: {str(error).splitlines()[0]}") from error
    return to_config(composed)


def _is_value(override: Override) -> bool:
    """Whether the override sets a single value. Sweeps are left for Hydra to reject."""
    key = override.key_or_group
    is_setting = key in ("seed", "label", "init_from") or "." in key
    return is_setting and not (override.is_hydra_override() or override.is_sweep_override())


def _compose_for_job(choices: tuple[str, ...]) -> DictConfig:
    return hydra.compose(HydraConfig.get().job.config_name, list(choices))


@lru_cache
def _compose_choices(folder: str, choices: tuple[str, ...]) -> DictConfig:
    """Merges the selected files. Cached, because Hydra takes a quarter of a second for it."""
    with (
        _isolated_hydra(),
        recipe_sources(),
        hydra.initialize_config_dir(config_dir=folder),
    ):
        composed = hydra.compose("config", list(choices))
    composed.run_dir = _NO_RUN  # its default is the directory of a job
    return composed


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
