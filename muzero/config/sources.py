"""Reads YAML files, and gives Hydra the recipes with their package and dependent settings."""

import io
import pickle
from collections.abc import Iterator
from contextlib import contextmanager
from copy import copy
from dataclasses import fields, is_dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any, Self

import yaml
from hydra._internal.core_plugins import structured_config_source
from hydra._internal.core_plugins.file_config_source import FileConfigSource
from hydra._internal.sources_registry import SourcesRegistry
from hydra.core.config_store import ConfigStore
from hydra.core.plugins import Plugins
from hydra.errors import ConfigCompositionException
from hydra.plugins.config_source import ConfigLoadError, ConfigResult
from omegaconf import DictConfig, ListConfig, OmegaConf
from omegaconf.errors import OmegaConfBaseException

from muzero.config.dependent import PendingFiles
from muzero.config.schema import Config
from muzero.host.text_files import read_text

_SECTIONS = {field.name for field in fields(Config) if is_dataclass(field.default_factory)}
_HYDRA_PACKAGES = ("_global_", "_group_", "_here_", "hydra")


def cloned[Settings: DictConfig | ListConfig](settings: Settings) -> Settings:
    """Returns a deep copy, in a quarter of the time that OmegaConf's own takes."""
    clone: Settings = pickle.loads(pickle.dumps(settings))
    return clone


def read_yaml(path: Path) -> DictConfig:
    """Returns the settings in a file.

    Raises:
        ValueError: The file cannot be read. The message names the file and the line.
    """
    return _parse(read_text(path), path)


def _parse(text: str, path: Path) -> DictConfig:
    try:
        settings = cloned(_loaded(text))
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        place = path if mark is None else f"{path}, line {mark.line + 1}"
        problem = getattr(error, "problem", None) or " ".join(str(error).split())
        is_tab = mark is not None and text.startswith("\t", mark.index)
        hint = "; indent with spaces, not with tabs" if is_tab else ""
        raise ValueError(f"{place}: {problem}{hint}") from error
    except (OSError, OmegaConfBaseException) as error:  # a bare number; an invalid key or `${`
        raise ValueError(f"{path} cannot be read: {str(error).splitlines()[0]}") from error
    if not isinstance(settings, DictConfig):
        raise ValueError(f"{path} must hold settings, such as `seed: 1`, one per line")
    return settings


@lru_cache(maxsize=512)
def _loaded(text: str) -> DictConfig | ListConfig:
    """Parses YAML. Cached, because files are read repeatedly and a copy is much faster."""
    return OmegaConf.load(io.StringIO(text))


class StructuredConfigSource(structured_config_source.StructuredConfigSource):
    """Hydra's source of registered schemas, whose copies share the store.

    Hydra copies its sources for every query, 165 times for `--help`. The store needs no copy,
    because it copies each schema that is loaded. Hydra requires this class name.
    """

    def __deepcopy__(self, memo: dict[int, Any]) -> Self:
        return copy(self)


class _Recipes(FileConfigSource):
    """The trainer's config files, which may omit `# @package _global_`."""

    pending = PendingFiles()
    """Shared by all directories, since a file may depend on one in another directory."""

    def is_config(self, config_path: str) -> bool:
        """Whether the file exists. Hydra would list one that ends in `.yml`, but not find it."""
        exists = super().is_config(config_path)
        misnamed = Path(self.path, config_path.removesuffix(".yml") + ".yml")
        if not exists and misnamed.is_file():
            raise ConfigCompositionException(f"{misnamed}: rename it to {misnamed.stem}.yaml")
        return exists

    def load_config(self, config_path: str) -> ConfigResult:
        """Loads a file, and completes the files that depend on it."""
        path = Path(self.path, self._normalize_file_name(config_path))
        try:
            text = read_text(path)
            settings = _parse(text, path)
        except ValueError as error:
            raise ConfigCompositionException(str(error)) from error
        try:
            package = _package(config_path, self._get_header_dict(text)["package"], settings)
            if package == "_global_":
                _drop_empty_sections(settings)
            self.pending.read(config_path, settings)
        except ValueError as error:
            raise ConfigCompositionException(f"{path}: {error}") from error
        return ConfigResult(
            config=settings,
            path=f"{self.scheme()}://{self.path}",
            provider=self.provider,
            header={"package": package},
        )


def _package(config_path: str, declared: str | None, settings: DictConfig) -> str | None:
    """Returns a file's package. One that holds whole sections applies to the root of the config."""
    group, is_in_group, _ = config_path.partition("/")
    if not is_in_group or group == "hydra":
        return declared
    if declared is None and (group not in _SECTIONS or group in settings):
        if not settings:
            raise ValueError(
                "the file is empty; write settings into it, such as `learner: {num_steps: 1000}`"
            )
        return "_global_"
    if declared and declared.partition(".")[0] not in (*_SECTIONS, *_HYDRA_PACKAGES):
        raise ValueError(
            f"`# @package {declared}` names no section; a recipe begins with `# @package _global_`"
        )
    return declared


def _drop_empty_sections(settings: DictConfig) -> None:
    """Removes the sections whose settings are all commented out, which YAML reads as null."""
    for name, value in list(settings.items_ex(resolve=False)):
        if name in _SECTIONS and value is None:
            del settings[name]


@contextmanager
def recipe_sources() -> Iterator[None]:
    """Makes Hydra read files as recipes, without affecting other Hydra programs."""
    types, scheme = SourcesRegistry.instance().types, _Recipes.scheme()
    before, types[scheme] = types[scheme], _Recipes
    _Recipes.pending = PendingFiles()  # a failed composition may have left files
    try:
        yield
    finally:
        types[scheme] = before


def _model_is(name: str, *, _root_: DictConfig) -> bool:
    """Whether the network has this backbone or transition: `${model_is:frames}`."""
    return name in (_root_.network.kind, _root_.network.transition)


def register_sources() -> None:
    """Registers the source of schemas and the resolver `model_is`. Safe to call repeatedly."""
    OmegaConf.register_resolver("model_is", _model_is, replace=True)
    Plugins.instance()  # registers Hydra's sources, which `register` cannot replace
    SourcesRegistry.instance().types[StructuredConfigSource.scheme()] = StructuredConfigSource


def maximize_in_optuna() -> None:
    """Makes the Optuna sweeper, if installed, maximize the objective instead of minimizing it."""
    store = ConfigStore.instance()
    try:
        optuna = store.load("hydra/sweeper/optuna.yaml")
    except ConfigLoadError:
        return
    optuna.node.direction = "maximize"
    store.store(
        group="hydra/sweeper",
        name="optuna",
        node=optuna.node,
        provider=optuna.provider or "optuna",
        replace=True,
    )
