"""A new run's command: what it states, and the automatic choices that are added to it."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from muzero.config.checks import single
from muzero.config.compose import compose_unchecked
from muzero.config.couplings import COUPLINGS
from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, config_dir, config_groups, load_config
from muzero.envs.interface import DERIVED, with_interface
from muzero.envs.registry import describe_env
from muzero.envs.task.description import TaskDescription
from muzero.envs.task.probe import Probe
from muzero.layouts.base import Layout
from muzero.layouts.registry import all_layouts
from muzero.storage.runs import run_folder

Settings = dict[str, Any]
Recompose = Callable[[list[str]], Config]
"""Composes the config from additional overrides, followed by those of the command."""
_REQUIRED = ("env.id", "env.game", "network.target")
"""The settings without a default."""


class Unsuitable(ValueError):
    """An algorithm cannot train a task. The message is a clause that says why."""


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
    probe: Probe
    recipe: str | None = None
    """Its `experiment`, even if `given` has the equivalent command instead."""
    choices: tuple[Choice, ...] = ()
    overridden: tuple[Settings, ...] = ()
    """The automatic settings that the command has replaced with its own."""
    conflicts: tuple[str, ...] = ()
    """Its settings that the algorithm does not support in this task."""
    warnings: tuple[str, ...] = ()
    fallbacks: tuple[str, ...] = ()
    passed_over: Mapping[str, str] = field(default_factory=dict)
    """The preferred algorithms that it does not get, each with a clause that says why."""
    will_start: bool = False
    """Whether this process will run it, and not only show its plan."""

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

    def changes(self, *names: str) -> list[str]:
        """Returns those of the settings that are `stated`, with another value than the usual."""
        return [
            name
            for name in names
            if name in self.stated
            and not (name in self.given and "." in name and self._restates(name))
        ]

    def _restates(self, name: str) -> bool:
        groups = config_groups()
        options = {group: x for group, x in self.given.items() if group in groups}
        if self.recipe is not None and "experiment" not in options:
            options = {group: x for group, x in options.items() if group != "env"}
            options["experiment"] = self.recipe
        if any(option.strip("'") not in groups[group] for group, option in options.items()):
            return False  # a file of the user's, which only Hydra can find
        automatic = {key: x for each in (*self.overridden, self.chosen) for key, x in each.items()}
        required = {key: self.given[key] for key in _REQUIRED if key in self.given}
        usual = compose_unchecked(as_overrides(automatic | options | required))
        return bool(value_of(usual, name) == value_of(self.config, name))

    def trigger(self, coupling: str) -> str | None:
        """Returns the setting with which the command triggers one of the `COUPLINGS`, or None."""
        triggers, _, needs_change = COUPLINGS[coupling]
        stated = self.changes(*triggers) if needs_change else self.stated.intersection(triggers)
        return min(stated, key=triggers.index, default=None)

    def coupled(self, coupling: str) -> "Command | None":
        """Returns the command with a note of the coupling's effect; None if it is not triggered."""
        if (name := self.trigger(coupling)) is None:
            return None
        return self.note(f"The command sets {name}: {COUPLINGS[coupling].effect}")

    def quoted(self, name: str) -> str:
        """Returns a clause that names one of its overrides."""
        return f"the command sets {name}={self.given[name]}"

    def reject(self, *names: str) -> "Command":
        """Adds those of the settings that the command `changes` to its `conflicts`."""
        changed = [name for name in self.changes(*names) if name in self.given]
        return replace(self, conflicts=(*self.conflicts, *changed))

    def describe(self, layout: str) -> TaskDescription:
        """Returns the description of the task, as the settings so far present it."""
        return self.probe.describe(replace(self.config, env=describe_env(self.config.env)), layout)

    @property
    def turns_reanalyze_off(self) -> bool:
        """Whether the command itself states that reanalyze is off."""
        is_off = self.composed.reanalyze.fresh_fraction == 0.0
        return is_off and "reanalyze.fresh_fraction" in self.stated

    @property
    def may_stack_frames(self) -> bool:
        """Whether neither the command nor `init_from` fixes the number of frames."""
        return self.composed.init_from is None and "env.num_stacked_frames" not in self.stated

    @property
    def named_layout(self) -> type[Layout] | None:
        """The layout that the command asks for, as in `network=board`."""
        from muzero.network.custom import layout_class  # imports torch

        network = self.composed.network
        if (named := all_layouts().get(self.given.get("network", ""))) is None:
            return layout_class(network)
        return named if named.num_players == 1 or named.has_network(network) else None

    @property
    def custom_file(self) -> str | None:
        """An override that selects a file of the user's, whose settings are not in `stated`."""
        for group, options in config_groups().items():
            if group != "env" and self.given.get(group, "null") not in (*options, "null"):
                return f"{group}={self.given[group]}"
        return None

    def choose(self, settings: Settings, reason: str) -> "Command":
        """Adds those of the settings that are not `stated`."""
        of_groups = self.stated - self.given.keys()
        return self.insist({k: v for k, v in settings.items() if k not in of_groups}, reason)

    def insist(self, settings: Settings, reason: str) -> "Command":
        """Adds settings even if a group states them. The command's own overrides still win."""
        command = self
        if overridden := {k: v for k, v in settings.items() if k in self.given}:
            command = replace(command, overridden=(*self.overridden, overridden))
        if added := {k: v for k, v in settings.items() if k not in self.given}:
            command = replace(command, choices=(*self.choices, Choice(added, reason)))
        return command

    def note(self, text: str) -> "Command":
        """Adds a remark to the log and the dry run."""
        return replace(self, choices=(*self.choices, Choice({}, text, is_note=True)))

    def warn(self, text: str) -> "Command":
        """Adds a warning, which is logged if the run uses these choices."""
        return replace(self, warnings=(*self.warnings, text))

    def fall_back(self, text: str) -> "Command":
        """Adds a line to the summary: what the run does without, why, and what to change."""
        return replace(self, fallbacks=(*self.fallbacks, text))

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


def value_of(config: Config, name: str) -> Any:
    """Returns a setting such as `env.id`, or None if the section has no such setting."""
    section, _, leaf = name.partition(".")
    return getattr(getattr(config, section), leaf, None)


def with_values(config: Config, settings: Settings) -> Config:
    """Returns a copy of `config` with the settings."""
    for name, value in settings.items():
        section, _, leaf = name.partition(".")
        config = replace(config, **{section: replace(getattr(config, section), **{leaf: value})})
    return config


def unset(config: Config, settings: Settings) -> Settings:
    """Returns those of the settings that exist in `config`, and are null there."""
    nulls = {name for name, value, _ in single.settings(config) if value is None}
    return {name: value for name, value in settings.items() if name in nulls}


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
