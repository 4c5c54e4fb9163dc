"""Reads the settings of built-in config files as typed values, without Hydra."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from omegaconf import OmegaConf

from muzero.config.compose import Settings
from muzero.config.sources import read_yaml
from muzero.config.store import config_dir, config_groups


def group_settings(group: str, option: str) -> Settings:
    """Returns the settings of a built-in file and of those that it extends; none for others."""
    path = Path(config_dir(), group, f"{option}.yaml")
    if not path.is_file():
        return {}
    text, settings = path.read_text(encoding="utf-8"), Settings()
    content = file_content(path)
    for base in content.pop("defaults", []):
        settings |= group_settings(group, base) if base in config_groups()[group] else {}
    if group == "targets":  # another value would change what these returns mean
        settings["targets.td_lambda"] = 1.0
    return settings | _flat(content if "@package _global_" in text else {group: content})


def block(*names: str) -> Settings:
    """Returns the settings in each `conf/algorithm/blocks/<name>.yaml`. A later file wins."""
    settings = Settings()
    for name in names:
        path = Path(config_dir(), "algorithm", "blocks", f"{name}.yaml")
        settings |= _flat(file_content(path))
    return settings


def file_content(path: Path) -> Any:
    """Returns a config file as a dict, whose values have the types that Hydra gives them."""
    return OmegaConf.to_container(read_yaml(path))


def _flat(sections: Mapping[str, Mapping[str, Any]]) -> Settings:
    return {f"{name}.{key}": x for name, section in sections.items() for key, x in section.items()}
