"""Reads the entries of a Gymnasium environment's `info` that `env.info_keys` names."""

from collections.abc import Mapping, Sequence
from math import prod
from numbers import Real
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import FloatArray, InfoShapes
from muzero.host.advice import with_advice

INFO = "info_targets"
"""The entry of an adapted environment's `info` that holds the selected values."""
SUCCESS = "is_success"
"""The entry that says whether a task is solved. `success` is read too."""


class NotFinite(ValueError):
    """An environment returned NaN or infinity, which `env.max_restarts` may tolerate."""


def success_of(info: Mapping[str, Any]) -> float:
    """Returns 1 or 0 if `info` says whether the task is solved, and otherwise NaN."""
    value = info.get(SUCCESS, info.get("success"))
    if value is None:
        return np.nan
    if isinstance(value, np.ndarray) and value.size == 1:
        value = value.item()
    return float(bool(value)) if isinstance(value, Real | np.bool_) else np.nan


class InfoReader:
    """Validates the selected entries of each step's `info` and concatenates them as float32."""

    def __init__(self, name: str, shapes: InfoShapes) -> None:
        self.name, self.shapes = name, shapes
        self.size = sum(prod(shape) for _, shape in shapes)

    @classmethod
    def from_example(cls, name: str, keys: Sequence[str], info: Mapping[str, Any]) -> "InfoReader":
        """Returns a reader that expects the shapes found in `info`."""
        where = "at the first step"
        return cls(name, tuple((key, _entry(name, key, info, where, keys).shape) for key in keys))

    def read(self, info: Mapping[str, Any], where: str) -> FloatArray:
        """Returns the flattened entries, `[size]`.

        Args:
            where: The step and episode, for error messages.

        Raises:
            ValueError: An entry is missing, is not finite and numeric, or has changed its shape.
        """
        values = []
        for key, shape in self.shapes:
            value = _entry(self.name, key, info, where, [each for each, _ in self.shapes])
            if value.shape != shape:
                raise ValueError(
                    f"{self.name}: info[{key!r}] has the shape {list(value.shape)} {where}, but "
                    f"had {list(shape)} when the run started. Entries in env.info_keys must keep "
                    "their shape; pad this one to a fixed size"
                )
            values.append(value.ravel())
        return np.concatenate(values)

    def unknown(self) -> FloatArray:
        """Returns the values for a step that raised an error. Training masks them out."""
        return np.full(self.size, np.nan, np.float32)


def _entry(
    name: str, key: str, info: Mapping[str, Any], where: str, keys: Sequence[str]
) -> npt.NDArray[np.float32]:
    if key not in info:
        others = ",".join(each for each in keys if each != key)
        error = ValueError(
            f"{name}: env.info_keys names {key!r}, but the info of step() {where} has only the "
            f"keys {list(info)}. Return it from every step, including an episode's last, or remove "
            f"it from env.info_keys: set env.info_keys=[{others}]"
        )
        raise with_advice(error, f"env.info_keys=[{others}]")
    value: npt.NDArray[np.float32] | None
    try:
        with np.errstate(over="ignore"):
            value = np.asarray(info[key]).astype(np.float32, casting="same_kind")
    except TypeError, ValueError:  # text, objects or ragged lists
        value = None
    if value is None or value.size == 0 or not np.isfinite(value).all():
        kind = NotFinite if value is not None and value.size else ValueError
        raise kind(
            f"{name}: info[{key!r}] is {info[key]!r} {where}. Entries in env.info_keys must be "
            "finite numbers or non-empty arrays of them"
        )
    return value
