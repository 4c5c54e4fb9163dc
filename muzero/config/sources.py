"""YAML files, hydra's included, read as people's editors save them."""

import io
import re
from copy import deepcopy
from functools import lru_cache
from pathlib import Path

import yaml
from hydra._internal.core_plugins.file_config_source import FileConfigSource
from hydra._internal.sources_registry import SourcesRegistry
from hydra.core.config_store import ConfigStore
from hydra.core.plugins import Plugins
from hydra.errors import ConfigCompositionException
from hydra.plugins.config_source import ConfigLoadError, ConfigResult
from omegaconf import DictConfig, ListConfig, OmegaConf

from muzero.host.text_files import read_text

_HEAD = re.compile(r"(?:\s*(?:#.*|---[ \t]*|%YAML.*)?\n)*")
_PACKAGE = re.compile(r"^\s*#\s*@package\s+(\S+)\s*$", re.MULTILINE)


def read_yaml(path: Path) -> DictConfig:
    """The settings in a file.

    Raises:
        ValueError: The file cannot be read (file and line are named).
    """
    return _parse(read_text(path), path)


def _parse(text: str, path: Path) -> DictConfig:
    text = text.replace("\N{NO-BREAK SPACE}", " ")  # copied from a page
    try:
        settings = deepcopy(_loaded(text))
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        place = path if mark is None else f"{path}, line {mark.line + 1}"
        problem = getattr(error, "problem", None) or " ".join(str(error).split())
        hint = "; indent with spaces, not with tabs" if "'\\t'" in problem else ""
        raise ValueError(f"{place}: {problem}{hint}") from error
    if not isinstance(settings, DictConfig):
        raise ValueError(f"{path} must hold settings, such as `seed: 1`, one a line")
    return settings


@lru_cache
def _loaded(text: str) -> DictConfig | ListConfig:
    """A command reads the same files again and again, and a copy takes a fifth of the time."""
    return OmegaConf.load(io.StringIO(text))


class _Files(FileConfigSource):
    """Hydra's folders of YAML files; hydra itself wants UTF-8 without a mark, and `@package` on the first line."""

    def load_config(self, config_path: str) -> ConfigResult:
        """The config in a file, and the package that the comments at its top name."""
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


def register_sources() -> None:
    """Have hydra read files in this way. Harmless to repeat."""
    Plugins.instance()  # registers hydra's own, which cannot be replaced by its `register`
    SourcesRegistry.instance().types[_Files.scheme()] = _Files


def seek_the_highest() -> None:
    """Have Optuna's sweeper, if it is installed, look for the highest result: `train` returns one, the plugin seeks the lowest."""
    store = ConfigStore.instance()
    try:
        optuna = store.load("hydra/sweeper/optuna.yaml")
    except ConfigLoadError:
        return
    optuna.node.direction = "maximize"
    store.store(
        group="hydra/sweeper", name="optuna", node=optuna.node, provider=optuna.provider or "optuna"
    )
