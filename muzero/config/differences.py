"""Compares a config with earlier settings of the same run."""

import json
from collections.abc import Mapping
from dataclasses import MISSING, Field
from typing import Any, NamedTuple

from muzero.config.checks.single import settings
from muzero.config.schema import Config

NOT_SAVED = ("run_dir", "resume", "init_from")
"""These belong to a command, and not to a run."""


class Difference(NamedTuple):
    """A setting with two values."""

    name: str
    old: Any
    new: Any

    def __str__(self) -> str:
        if self.name == "env.interface":  # too long to read
            return self.name
        return f"{self.name}: {_printable(self.old)} -> {_printable(self.new)}"


def differences(before: Mapping[str, Any], config: Config) -> list[Difference]:
    """Returns the settings of `config` that differ from `before`.

    Args:
        before: Values by section and name. A setting that it lacks counts as its default.
    """
    found = []
    for name, new, field in settings(config):
        section, _, leaf = name.rpartition(".")
        old = (before.get(section, {}) if section else before).get(leaf, _default(field))
        # JSON makes tuples equal to lists, and NaN to itself.
        if name not in NOT_SAVED and old != new and _as_json(old) != _as_json(new):
            found.append(Difference(name, old, new))
    return found


def _default(field: "Field[Any]") -> Any:
    return field.default if field.default_factory is MISSING else field.default_factory()


def _as_json(value: Any) -> str:
    return json.dumps(value, default=repr)


def _printable(value: Any) -> str:
    return str(value) if str(value).isprintable() else repr(value)
