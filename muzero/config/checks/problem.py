"""The record of a setting that cannot work."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from muzero.config.limits import Range


class Problem(NamedTuple):
    """A setting, what is wrong with its value, and what to change."""

    setting: str
    reason: str
    """Continues a sentence whose subject is the setting, as in `is 0, so nothing is learned`."""
    fix: str
    others: tuple[str, ...] = ()
    """Other settings whose default also solves it."""
    limits: Mapping[str, Range] = {}
    """The numbers that solve it within a range, if the other settings stay as they are."""

    def allows_default(self, name: str, default: Any) -> bool:
        """Returns whether the default of this setting solves it."""
        if name in self.limits:
            return default is None or self.limits[name].holds(default)  # null defers to another
        return name in (self.setting, *self.others)

    @property
    def statement(self) -> str:
        """The problem without its fix."""
        return f"{self.setting} {self.reason}"

    def __str__(self) -> str:
        return f"{self.statement}; {self.fix}"
