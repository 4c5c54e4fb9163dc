"""The record of a setting that cannot work."""

from typing import NamedTuple


class Problem(NamedTuple):
    """A setting, what is wrong with its value, and what to change."""

    setting: str
    reason: str
    """Continues a sentence whose subject is the setting, as in `is 0, so nothing is learned`."""
    fix: str
    others: tuple[str, ...] = ()
    """Other settings that a new run may have chosen, and whose change would also solve it."""

    @property
    def statement(self) -> str:
        """The problem without its fix."""
        return f"{self.setting} {self.reason}"

    def __str__(self) -> str:
        return f"{self.statement}; {self.fix}"
