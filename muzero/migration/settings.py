"""Migrates saved settings: `config.yaml`, the copy in a checkpoint, and a league player's card."""

import copy
import logging
import re
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from muzero.migration.interface import migrate_interface
from muzero.migration.spellings import WITHOUT_INTERFACE, translate_env, translate_network

logger = logging.getLogger(__name__)

VERSION_KEY = "config_version"
VERSION = 1
"""The version of the settings, interfaces and checkpoint parts that this release saves.

Settings without one have version 0. Several releases saved that, so its steps test for keys.
"""

Settings = dict[str, Any]


class NewerVersionError(ValueError):
    """The settings were saved by a later release."""


def with_version(settings: Mapping[str, Any]) -> Settings:
    """Returns today's settings in the form in which they are saved."""
    return {VERSION_KEY: VERSION, **settings}


def version_of(saved: Mapping[str, Any], source: Path) -> int:
    """Returns the version of the settings that were read from `source`.

    Raises:
        NewerVersionError: This release cannot read that version.
        ValueError: It is not a valid version.
    """
    version = saved.get(VERSION_KEY, 0)
    if type(version) is not int or version < 0:
        raise ValueError(f"{VERSION_KEY} is {version!r}; it must be a number from 0 to {VERSION}")
    if version > VERSION:
        raise NewerVersionError(
            f"{source} was saved by a newer release of muzero: it has {VERSION_KEY} {version}, and "
            f"this release reads up to {VERSION}. Upgrade muzero to use it"
        )
    return version


def migrate(saved: Mapping[str, Any], source: Path, header: Sequence[str] = ()) -> Settings:
    """Returns the settings that were read from `source` as today's schema has them.

    Absent settings get their value from `stored_defaults.yaml` and never from the schema, so a
    changed default changes no stored run. Removed settings and the version are dropped.

    Args:
        header: The comments at the top of a `config.yaml`.

    Raises:
        ValueError: The version is unknown, or a section does not hold settings.
    """
    version = version_of(saved, source)
    settings = {name: value for name, value in saved.items() if name != VERSION_KEY}
    settings = _with_stored_defaults({"explicit": _named_in(header)} | settings)
    _drop_removed(settings, source)
    _allow_unfit_evaluation(settings["evaluation"])
    translate_env(settings["env"])
    translate_network(settings["network"], settings["env"])
    settings["env"]["interface"] = migrate_interface(
        settings["env"],
        version,
        has_rules=settings["search"]["dynamics"] == "rules",
        patch_channels=settings["network"].pop("view_channels", 0),
    )
    return settings


def migrate_card(game: Mapping[str, Any], source: Path) -> Settings:
    """Like `migrate`, for the settings that the players of a league share."""
    settings = migrate(game, source)
    env = settings["env"]
    # A card does not show whether its run has an interface, and the weights do not depend on that.
    if "compatibility" in env:
        env["compatibility"] = [x for x in env["compatibility"] if x not in WITHOUT_INTERFACE]
    return settings


@cache
def stored_defaults() -> Mapping[str, Any]:
    """Returns the content of `stored_defaults.yaml`, which must not be modified."""
    text = Path(__file__).with_name("stored_defaults.yaml").read_text(encoding="utf-8")
    table: Settings = yaml.safe_load(text)
    return table


def _named_in(header: Sequence[str]) -> list[str]:
    """Returns the names in a run's command and in its changes, which were the only record."""
    names = set()
    for line in header:
        if line.startswith("muzero-train "):
            names.update(re.findall(r" '?[+~]*([a-z_]+(?:[./][a-z_]+)?)[\w.]*=", line))
        elif line.startswith("from learner step "):
            names.update(re.findall(r"[:,] ([a-z_]+\.[a-z_]+): ", line))
    return sorted({name.replace("/", ".") for name in names} - {"run_dir", "init_from"})


def _with_stored_defaults(settings: Settings) -> Settings:
    table = copy.deepcopy(stored_defaults())
    filled = dict(settings)
    for name, defaults in table.items():
        if name == "removed" or "=" in name:
            continue
        if not isinstance(defaults, dict):
            filled.setdefault(name, defaults)
            continue
        section = settings.get(name, {})
        if not isinstance(section, dict):
            raise ValueError(f"{name} is {section!r} instead of a section with settings")
        filled[name] = defaults | table.get(f"{name}={section.get('kind')}", {}) | section
    return filled


def _allow_unfit_evaluation(evaluation: Settings) -> None:
    """Lets a run resume with opponents that its task cannot have, which used to be ignored."""
    has_others = evaluation["opponents"] not in ([], ["random"])
    evaluation.setdefault("allow_unfit", bool(has_others or evaluation["exhaustive"]))


def _drop_removed(settings: Settings, source: Path) -> None:
    for name, neutral in stored_defaults()["removed"].items():
        section, _, leaf = name.partition(".")
        value = settings.get(section, {}).pop(leaf, neutral)
        if value != neutral:
            _warn_once(
                f"{source} has {name}={value!r}, a setting that no longer exists; the run now "
                f"behaves as with {name}={neutral!r}"
            )


@cache
def _warn_once(message: str) -> None:
    """Logs a warning once, although a command loads the same config several times."""
    logger.warning("%s", message)
