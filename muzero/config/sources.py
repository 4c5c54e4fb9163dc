"""Reads YAML files, including Hydra's, in the encodings and layouts that editors produce."""

import io
import pickle
import re
from collections.abc import Iterator
from contextlib import contextmanager
from copy import copy
from dataclasses import fields, is_dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any, Self, TypeVar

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
from muzero.config.legacy import transition_of
from muzero.config.schema import Config
from muzero.host.text_files import read_text

_Settings = TypeVar("_Settings", bound=DictConfig | ListConfig)
_HEAD = re.compile(r"(?:\s*(?:#.*|---[ \t]*|%YAML.*)?\n)*")
_PACKAGE = re.compile(r"^\s*#\s*@package\s+(\S+)\s*$", re.MULTILINE)
_SECTIONS = {field.name for field in fields(Config) if is_dataclass(field.default_factory)}
_HYDRA_PACKAGES = ("_global_", "_group_", "_here_", "hydra")


def cloned(settings: _Settings) -> _Settings:
    """Returns a deep copy, in a quarter of the time that OmegaConf's own takes."""
    clone: _Settings = pickle.loads(pickle.dumps(settings))
    return clone


def read_yaml(path: Path) -> DictConfig:
    """Returns the settings in a file.

    Raises:
        ValueError: The file cannot be read. The message names the file and the line.
    """
    return _parse(read_text(path), path)


def _parse(text: str, path: Path) -> DictConfig:
    text = text.replace("\N{NO-BREAK SPACE}", " ")  # pasted from a web page
    try:
        settings = cloned(_loaded(text))
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        place = path if mark is None else f"{path}, line {mark.line + 1}"
        problem = getattr(error, "problem", None) or " ".join(str(error).split())
        hint = "; indent with spaces, not with tabs" if "'\\t'" in problem else ""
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


class _Files(FileConfigSource):
    """Hydra's file source, extended to accept a byte order mark and `@package` after line 1."""

    def load_config(self, config_path: str) -> ConfigResult:
        """Loads a file's config and the package named in its leading comments."""
        path = Path(self.path, self._normalize_file_name(config_path)).resolve()
        try:
            text = read_text(path)
            settings = _parse(text, path)
        except ValueError as error:
            raise ConfigCompositionException(str(error)) from error
        head = _HEAD.match(text + "\n")
        package = _PACKAGE.search(head[0]) if head else None
        return ConfigResult(
            config=settings,
            path=f"{self.scheme()}://{self.path}",
            provider=self.provider,
            header={"package": package[1] if package else None},
        )


class StructuredConfigSource(structured_config_source.StructuredConfigSource):
    """Hydra's source of registered schemas, whose copies share the store.

    Hydra copies its sources for every query, 165 times for `--help`. The store needs no copy,
    because it copies each schema that is loaded. Hydra requires this class name.
    """

    def __deepcopy__(self, memo: dict[int, Any]) -> Self:
        return copy(self)


class _Recipes(_Files):
    """The trainer's config files, which may end in `.yml` and omit `# @package _global_`."""

    pending = PendingFiles()
    """Shared by all directories, since a file may depend on one in another directory."""

    def _normalize_file_name(self, filename: str) -> str:  # type: ignore[override]
        usual = _Files._normalize_file_name(filename)
        other = filename if filename.endswith(".yml") else f"{filename}.yml"
        if Path(self.path, other).is_file() and not Path(self.path, usual).is_file():
            return other
        return usual

    def load_config(self, config_path: str) -> ConfigResult:
        """Loads a file, and completes the files that depend on it."""
        result = self._load_with_package(config_path)
        assert isinstance(result.config, DictConfig)
        try:
            self.pending.read(config_path, result.config)
        except ValueError as error:
            path = Path(self.path, self._normalize_file_name(config_path))
            raise ConfigCompositionException(f"{path}: {error}") from error
        return result

    def _load_with_package(self, config_path: str) -> ConfigResult:
        """Loads a file; one that holds whole sections applies to the root of the config."""
        result = super().load_config(config_path)
        group, is_in_group, _ = config_path.partition("/")
        if not is_in_group or group == "hydra":
            return result
        path = Path(self.path, self._normalize_file_name(config_path))
        package, settings = result.header["package"], result.config
        assert isinstance(settings, DictConfig)
        if package is None and (group not in _SECTIONS or group in settings):
            if not settings:
                raise ConfigCompositionException(
                    f"{path} is empty; write settings into it, such as `learner: "
                    f"{{num_steps: 1000}}`"
                )
            package = result.header["package"] = "_global_"
        elif package and package.partition(".")[0] not in (*_SECTIONS, *_HYDRA_PACKAGES):
            raise ConfigCompositionException(
                f"{path}: `# @package {package}` names no section; a recipe begins with `# "
                "@package _global_`"
            )
        if package == "_global_":  # a section whose settings are all commented out is null
            for name, value in list(settings.items_ex(resolve=False)):
                if name in _SECTIONS and value is None:
                    del settings[name]
        return result


@contextmanager
def recipe_sources() -> Iterator[None]:
    """Makes Hydra read files as recipes, without affecting other Hydra programs."""
    types, scheme = SourcesRegistry.instance().types, _Files.scheme()
    before, types[scheme] = types[scheme], _Recipes
    _Recipes.pending = PendingFiles()  # a failed composition may have left files
    try:
        yield
    finally:
        types[scheme] = before


def _model_is(name: str, *, _root_: DictConfig) -> bool:
    """Whether the network has this backbone or transition: `${model_is:frames}`."""
    return name in (_root_.network.kind, transition_of(_root_.network))


def register_sources() -> None:
    """Makes Hydra read files with `_Files` and resolve `model_is`. Safe to call repeatedly."""
    OmegaConf.register_new_resolver("model_is", _model_is, replace=True)
    Plugins.instance()  # registers Hydra's sources, which `register` cannot replace
    SourcesRegistry.instance().types[_Files.scheme()] = _Files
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
        group="hydra/sweeper", name="optuna", node=optuna.node, provider=optuna.provider or "optuna"
    )
