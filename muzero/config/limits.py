"""Declares the valid values of a setting at its field: a numeric range or a choice of strings."""

import dataclasses
import math
from typing import Any, NamedTuple


class Range(NamedTuple):
    """An interval of finite numbers."""

    low: float = -math.inf
    high: float = math.inf
    low_open: bool = False
    high_open: bool = False

    def holds(self, number: float) -> bool:
        """Whether `number` is finite and inside."""
        above = number > self.low if self.low_open else number >= self.low
        below = number < self.high if self.high_open else number <= self.high
        return math.isfinite(number) and above and below

    def __str__(self) -> str:
        low = (
            ""
            if self.low == -math.inf
            else f"{'above' if self.low_open else 'at least'} {self.low:g}"
        )
        high = (
            ""
            if self.high == math.inf
            else f"{'below' if self.high_open else 'at most'} {self.high:g}"
        )
        return " and ".join(filter(None, (low, high))) or "a finite number"


POSITIVE = Range(0, low_open=True)
AT_LEAST_0 = Range(0)
AT_LEAST_1 = Range(1)
FRACTION = Range(0, 1)
FINITE = Range()


def limited[Value](default: Value, limits: Range, *, compare: bool = True) -> Value:
    """Declares a number within `limits`. null is valid wherever the type allows it."""
    made: Any = dataclasses.field(default=default, compare=compare, metadata={"range": limits})
    return made  # typed as the value, so that it matches the field's annotation


def limited_list[Value](default: list[Value], limits: Range) -> list[Value]:
    """Declares a list of numbers, each within `limits`."""
    made: Any = dataclasses.field(default_factory=default.copy, metadata={"range": limits})
    return made


def one_of(*choices: str, default: str) -> str:
    """Declares a string that must be one of `choices`."""
    made: Any = dataclasses.field(default=default, metadata={"choices": choices})
    return made


def some_of(*choices: str) -> list[str]:
    """Declares a list of strings among `choices`, which is empty by default."""
    made: Any = dataclasses.field(default_factory=list, metadata={"choices": choices})
    return made


def range_of(field: "dataclasses.Field[Any]") -> Range | None:
    """Returns the valid range of a field, or None if it has none."""
    return field.metadata.get("range")


def choices_of(field: "dataclasses.Field[Any]") -> tuple[str, ...]:
    """Returns the choices of a field; empty for free-form text and for other types."""
    return field.metadata.get("choices", ())
