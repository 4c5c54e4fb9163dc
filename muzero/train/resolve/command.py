"""Reads what a command states, which no automatic choice may override."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml

from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, config_dir, config_groups, load_config

Settings = dict[str, Any]
Recompose = Callable[[list[str]], Config]
"""Composes the config from additional overrides, followed by those of the command."""
TASK_RECIPES = ("dm_control_100k", "gomoku", "mancala")


def given_settings(overrides: Sequence[str]) -> dict[str, str]:
    """Returns the text of each override's value, by group or setting."""
    return {each.partition("=")[0].lstrip("+~"): each.partition("=")[2] for each in overrides}


def stated_settings(given: Mapping[str, str]) -> set[str] | None:
    """Returns the settings that the command or its groups set; None if a group is the user's."""
    stated, groups = set(given), config_groups()
    pending = [(name, given[name]) for name in given.keys() & groups.keys() - {"env"}]
    while pending:
        group, option = pending.pop()
        if option == "null":
            continue
        if option not in groups[group]:
            return None
        text = Path(config_dir(), group, f"{option}.yaml").read_text(encoding="utf-8")
        content = yaml.safe_load(text) or {}
        bases = content.pop("defaults", [])
        pending += [(group, base) for base in bases if base in groups[group]]
        sections = content if "@package _global_" in text else {group: content}
        stated |= {f"{name}.{key}" for name, section in sections.items() for key in section}
    if "targets" in given:
        stated.add("targets.td_lambda")  # it would change what these returns mean
    return stated


def without_task_recipe(config: Config, overrides: Sequence[str]) -> Sequence[str]:
    """Replaces a built-in recipe that states only a task and any budget by the equivalent command.

    Unlike other recipes, it leaves the algorithm to the automatic choices.
    """
    given = given_settings(overrides)
    if given.get("experiment") not in TASK_RECIPES:
        return overrides
    others = [each for each in overrides if "experiment" not in given_settings([each])]
    if (budget := config.replay.max_env_steps) is None:
        return [*others, f"env={config.env.kind}"]
    return [f"env={config.env.kind}", f"replay.max_env_steps={budget}", *others]


def source_config(config: Config) -> Config | None:
    """Returns the config of `init_from`; the command's own if that has none."""
    if config.init_from is None:
        return None
    folder = Path(config.init_from)
    return load_config(folder) if (folder / CONFIG_FILE).is_file() else config


def as_overrides(settings: Settings) -> list[str]:
    """Returns the settings in the form of command-line arguments."""
    return [f"{name}={value}" for name, value in settings.items()]
