"""A new run's command: what it states, and the automatic choices that are added to it."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, NamedTuple

from muzero.config.checks.single import settings as all_settings
from muzero.config.checks.single import value_of
from muzero.config.compose import Composer, Settings
from muzero.config.couplings import COUPLINGS
from muzero.config.presets import group_settings
from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, config_groups, load_config
from muzero.envs.interface import DERIVED, with_interface
from muzero.envs.registry import describe_env
from muzero.envs.task.description import TaskDescription
from muzero.envs.task.probe import Probe
from muzero.layouts.base import BaseLayout, Hypothesis, Layout
from muzero.layouts.registry import all_layouts
from muzero.storage.runs import run_folder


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

    composer: Composer
    given: Mapping[str, str]
    """The text of each override's value, by group or setting."""
    probe: Probe
    held: Settings = field(default_factory=dict)
    """The settings of its options and of `init_from`, which take precedence over choices."""
    verbatim: Settings = field(default_factory=dict)
    """Paths and descriptions, which replace any other value and are not interpolated."""
    choices: tuple[Choice, ...] = ()
    overridden: tuple[Settings, ...] = ()
    """The automatic settings that the command has replaced with its own."""
    warnings: tuple[str, ...] = ()
    fallbacks: tuple[str, ...] = ()
    passed_over: Mapping[str, str] = field(default_factory=dict)
    """The preferred algorithms that it does not get, each with a clause that says why."""
    will_start: bool = False
    """Whether this process will run it, and not only show its plan."""
    layout: str = "any"
    """The layout of a two-player game that a race has asked for."""
    hypothesis: Hypothesis | None = None
    """That of the task, if the command has got the network of its layout."""

    @property
    def chosen(self) -> Settings:
        """The automatic settings. A later choice replaces an earlier one."""
        return {name: x for choice in self.choices for name, x in choice.settings.items()}

    def config_with(self, settings: Settings) -> Config:
        """Returns the config with these automatic settings."""
        return with_values(self.composer.config(settings | self.held), self.verbatim)

    @property
    def composed(self) -> Config:
        """The config without any choices."""
        return self.config_with({})

    @property
    def before_presets(self) -> Config:
        """The config with the chosen values, but not with the chosen options.

        It describes the task, so that Hydra can merge the algorithm and the network at once.
        """
        return self.config_with({name: x for name, x in self.chosen.items() if "." in name})

    @property
    def config(self) -> Config:
        """The config with all choices."""
        return self.config_with(self.chosen)

    def config_after(self, count: int) -> Config:
        """Returns the config after the first choices, for a log of their effects."""
        chosen = replace(self, choices=self.choices[:count]).chosen
        if "algorithm" not in chosen or "network" in chosen or "network" not in self.chosen:
            return self.config_with(chosen)
        # Hydra has merged the preset only together with the network.
        config = self.config_with(chosen | {"network": self.chosen["network"]})
        return replace(config, network=self.composed.network)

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
        if name == "network.size":  # it selects a file
            return False
        automatic = {key: x for each in (*self.overridden, self.chosen) for key, x in each.items()}
        usual = self.composer.usual_config(automatic)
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

    def describe(self, layout: str) -> TaskDescription:
        """Returns the description of the task, as the settings so far present it."""
        config = self.before_presets
        return self.probe.describe(replace(config, env=describe_env(config.env)), layout)

    @property
    def source(self) -> Config | None:
        """The result of `source_config`."""
        return source_config(self.composed)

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
    def named_layout(self) -> type[BaseLayout] | None:
        """The layout that the command asks for, as in `network=board`."""
        from muzero.network.custom import layout_class  # imports torch

        network = self.composed.network
        if (named := all_layouts(BaseLayout).get(self.given.get("network", ""))) is None:
            return layout_class(network)
        return named if issubclass(named, Layout) or named.has_network(network) else None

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

    def pass_over(self, algorithm: str, reason: str, instead: str | None = None) -> "Command":
        """Records why the run does not get a preferred algorithm.

        Args:
            instead: The algorithm that it gets, if the reason lies in the command and not the task.
        """
        command = replace(self, passed_over={algorithm: reason, **self.passed_over})
        if instead:
            command = command.warn(
                f"Using algorithm={instead} instead of {algorithm}, because {reason}"
            )
            reason += "; remove that from the command to get it"
        return command.fall_back(f"algorithm={algorithm} is not used, because {reason}")

    def with_derived(self, derived: Mapping[str, Any]) -> "Command":
        """Saves what random play showed about a board or a grid in the environment's interface."""
        env = with_interface(self.config.env, **{DERIVED: derived})
        return replace(self, verbatim=self.verbatim | {"env.interface": env.interface})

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


def with_values(config: Config, settings: Settings) -> Config:
    """Returns a copy of `config` with the settings."""
    for name, value in settings.items():
        section, _, leaf = name.partition(".")
        new = replace(getattr(config, section), **{leaf: value}) if leaf else value
        config = replace(config, **{section: new})
    return config


def unset(config: Config, settings: Settings) -> Settings:
    """Returns those of the settings that exist in `config`, and are null there."""
    nulls = {name for name, value, _ in all_settings(config) if value is None}
    return {name: value for name, value in settings.items() if name in nulls}


def given_settings(overrides: Sequence[str]) -> dict[str, str]:
    """Returns the text of each override's value, by group or setting."""
    return {each.partition("=")[0].lstrip("+~"): each.partition("=")[2] for each in overrides}


def source_config(config: Config) -> Config | None:
    """Returns the config of `init_from`; the command's own if that has none."""
    if config.init_from is None:
        return None
    try:
        folder = run_folder(config.init_from)
    except ValueError:  # `inherit` reports it
        return config
    return load_config(folder) if (folder / CONFIG_FILE).is_file() else config


def as_text(value: Any) -> str:
    """Returns a value as the command line would have it, for messages."""
    return value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))


def as_overrides(settings: Settings) -> list[str]:
    """Returns the settings in the form of command-line arguments, for messages."""
    return [f"{name}={as_text(value)}" for name, value in settings.items()]
