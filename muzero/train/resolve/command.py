"""A new run's command: what it states, and the automatic choices that are added to it."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, config_dir, config_groups, load_config
from muzero.envs.interface import DERIVED, with_interface
from muzero.storage.runs import run_folder

Settings = dict[str, Any]
Recompose = Callable[[list[str]], Config]
"""Composes the config from additional overrides, followed by those of the command."""


class Choice(NamedTuple):
    """Automatic settings, and the reason for them."""

    settings: Settings
    reason: str
    algorithm: str | None = None
    """Set in the choice of the algorithm."""
    is_note: bool = False
    """Whether it is worth reading even if it changes no setting."""


@dataclass(frozen=True)
class Command:
    """A command, and the choices that have been made for it so far."""

    composed: Config
    """The config without any choices."""
    given: Mapping[str, str]
    """The text of each override's value, by group or setting."""
    recompose: Recompose
    choices: tuple[Choice, ...] = ()

    @property
    def chosen(self) -> Settings:
        """The automatic settings. A later choice replaces an earlier one."""
        return {name: x for choice in self.choices for name, x in choice.settings.items()}

    @cached_property
    def config(self) -> Config:
        """The config with all choices."""
        return self.recompose(as_overrides(self.chosen)) if self.chosen else self.composed

    @cached_property
    def stated(self) -> set[str]:
        """The settings that the command or its built-in groups set, except for its task."""
        stated = set(self.given)
        for group in self.given.keys() & config_groups().keys() - {"env", "algorithm"}:
            stated |= group_settings(group, self.given[group]).keys()
        return stated

    @property
    def turns_reanalyze_off(self) -> bool:
        """Whether the command itself states that reanalyze is off."""
        is_off = self.composed.reanalyze.fresh_fraction == 0.0
        return is_off and "reanalyze.fresh_fraction" in self.stated

    @property
    def custom_file(self) -> str | None:
        """An override that selects a file of the user's, whose settings are not in `stated`."""
        for group, options in config_groups().items():
            if group != "env" and self.given.get(group, "null") not in (*options, "null"):
                return f"{group}={self.given[group]}"
        return None

    def choose(self, settings: Settings, reason: str) -> "Command":
        """Adds those of the settings that are not `stated`."""
        return self.insist({k: v for k, v in settings.items() if k not in self.stated}, reason)

    def insist(self, settings: Settings, reason: str) -> "Command":
        """Adds settings even if a group states them. The command's own overrides still win."""
        settings = {k: v for k, v in settings.items() if k not in self.given}
        if not settings:
            return self
        return replace(self, choices=(*self.choices, Choice(settings, reason)))

    def note(self, text: str) -> "Command":
        """Adds a remark to the log and the dry run."""
        return replace(self, choices=(*self.choices, Choice({}, text, is_note=True)))

    def with_derived(self, derived: Mapping[str, Any]) -> "Command":
        """Saves what random play showed about a board or a grid in the environment's interface."""

        def add(config: Config) -> Config:
            return replace(config, env=with_interface(config.env, **{DERIVED: derived}))

        recompose = self.recompose
        return replace(self, composed=add(self.composed), recompose=lambda x: add(recompose(x)))

    def restate(self, algorithm: str, *groups: str) -> "Command":
        """Restores the settings of these groups of the command, which the preset has replaced."""
        replaced, command = set(group_settings("algorithm", algorithm)), self
        for later in self.given.keys() & {"experiment", "debug"}:
            replaced -= group_settings(later, self.given[later]).keys()
        for group in filter(self.given.__contains__, groups):
            own = group_settings(group, self.given[group])
            settings = {name: x for name, x in own.items() if name in replaced}
            command = command.insist(settings, f"the command has {group}={self.given[group]}")
        return command


def given_settings(overrides: Sequence[str]) -> dict[str, str]:
    """Returns the text of each override's value, by group or setting."""
    return {each.partition("=")[0].lstrip("+~"): each.partition("=")[2] for each in overrides}


def group_settings(group: str, option: str) -> Settings:
    """Returns the settings of a built-in file and of those that it extends; none for others."""
    path = Path(config_dir(), group, f"{option}.yaml")
    if not path.is_file():
        return {}
    text, settings = path.read_text(encoding="utf-8"), Settings()
    content = yaml.safe_load(text) or {}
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
        settings |= _flat(yaml.safe_load(path.read_text(encoding="utf-8")))
    return settings


def _flat(sections: Mapping[str, Mapping[str, Any]]) -> Settings:
    return {f"{name}.{key}": x for name, section in sections.items() for key, x in section.items()}


def source_config(config: Config) -> Config | None:
    """Returns the config of `init_from`; the command's own if that has none."""
    if config.init_from is None:
        return None
    try:
        folder = run_folder(config.init_from)
    except ValueError:  # `inherit` reports it
        return config
    return load_config(folder) if (folder / CONFIG_FILE).is_file() else config


def as_overrides(settings: Settings) -> list[str]:
    """Returns the settings in the form of command-line arguments."""
    return [
        f"{name}={x if isinstance(x, str) else json.dumps(x, separators=(',', ':'))}"
        for name, x in settings.items()
    ]
