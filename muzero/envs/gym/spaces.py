"""Serializes Gymnasium spaces and compares saved spaces with those of a changed environment."""

from dataclasses import dataclass, field
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import Space, spaces

from muzero.envs.gym.frames import MASK

_SHOWN_VALUES = 8


def describe_space(space: Space[Any]) -> dict[str, Any]:
    """Returns the type, shape, bounds and key order of `space` in a form that JSON can hold."""
    if isinstance(space, spaces.Dict):
        parts = {_label(key): describe_space(part) for key, part in _entries(space)}
        return {"type": "Dict", "parts": parts}
    if isinstance(space, spaces.Tuple):
        return {"type": "Tuple", "parts": [describe_space(part) for part in space.spaces]}
    if isinstance(space, spaces.Discrete):
        return {"type": "Discrete", "n": int(space.n), "start": int(space.start)}
    if isinstance(space, spaces.MultiDiscrete):
        return {"type": "MultiDiscrete", "nvec": space.nvec.tolist(), "start": space.start.tolist()}
    if isinstance(space, spaces.MultiBinary):
        return {"type": "MultiBinary", "shape": list(map(int, space.shape))}
    if isinstance(space, spaces.Box):
        return {
            "type": "Box",
            "shape": list(map(int, space.shape)),
            "dtype": np.dtype(space.dtype).name,
            "low": compact(space.low),
            "high": compact(space.high),
        }
    return {"type": type(space).__name__}


@dataclass(slots=True)
class SpaceChanges:
    """Rebuilds the spaces that an agent was trained with, and collects what has changed since."""

    errors: list[str] = field(default_factory=list)
    """Changes that make the agent unusable."""
    warnings: list[str] = field(default_factory=list)
    """Changes that the saved spaces compensate for."""
    hides_parts: bool = False
    """Whether an observation has new parts, which the saved space omits."""

    def restore(self, saved: dict[str, Any], current: Space[Any], where: str) -> Space[Any]:
        """Returns the space that `saved` describes; it is meaningless if `errors` has grown.

        Args:
            where: `observation` or `action`, followed by the keys that lead to this part.
        """
        now = describe_space(current)
        if saved["type"] != now["type"]:
            self.errors.append(f"{where} was a {saved['type']} and is now a {now['type']}")
        elif isinstance(current, spaces.Dict):
            return self._restore_dict(saved["parts"], current, where)
        elif isinstance(current, spaces.Tuple):
            if len(saved["parts"]) == len(current):
                return spaces.Tuple(
                    self.restore(part, current[index], f"{where}[{index}]")
                    for index, part in enumerate(saved["parts"])
                )
            self.errors.append(
                f"{where} had {len(saved['parts'])} parts and now has {len(current)}"
            )
        elif isinstance(current, spaces.Box):
            return self._restore_box(saved, current, where)
        else:
            self.errors += [
                f"{where} had {name}={saved[name]} and now has {name}={value}"
                for name, value in now.items()
                if saved[name] != value
            ]
        return current

    def _restore_dict(self, saved: dict[str, Any], current: spaces.Dict, where: str) -> spaces.Dict:
        keys = {_label(key): key for key, _ in _entries(current)}
        self.errors += [f"{where}[{label!r}] is missing" for label in saved if label not in keys]
        for label in (label for label in keys if label not in saved):
            if where.startswith("action"):
                self.errors.append(f"{where}[{label!r}] is new")
            else:
                self.hides_parts = True
                self.warnings.append(f"{where}[{label!r}] is new; the agent does not see it")
        return spaces.Dict(
            [  # a list keeps its order, a dict would be sorted
                (keys[label], self.restore(part, current[keys[label]], f"{where}[{label!r}]"))
                for label, part in saved.items()
                if label in keys
            ]
        )

    def _restore_box(self, saved: dict[str, Any], current: spaces.Box, where: str) -> spaces.Box:
        dtype: Any = np.dtype(saved["dtype"])
        if saved["shape"] != list(current.shape):
            self.errors.append(
                f"{where} had the shape {saved['shape']} and now has {list(current.shape)}"
            )
            return current
        if dtype.kind != np.dtype(current.dtype).kind or dtype == np.uint8 != current.dtype:
            self.errors.append(f"{where} had the dtype {dtype} and now has {current.dtype}")
            return current
        low, high = (
            np.broadcast_to(np.array(saved[name], dtype), current.shape).copy()
            for name in ("low", "high")
        )
        # Compare in the lower precision, so that float32 -> float64 does not count as a change.
        coarse = min(dtype, np.dtype(current.dtype), key=lambda each: each.itemsize)
        bounds = np.array([low, high, current.low, current.high])
        with np.errstate(over="ignore"):
            bounds = bounds.astype(coarse) if dtype.kind == "f" else bounds
        if not np.array_equal(bounds[:2], bounds[2:]):
            change = (
                f"{where} had the bounds {_shown(low)} to {_shown(high)} and now has "
                f"{_shown(current.low)} to {_shown(current.high)}"
            )
            is_wider = (bounds[2] <= bounds[0]).all() and (bounds[1] <= bounds[3]).all()
            if not where.startswith("action"):
                self.warnings.append(
                    f"{change}; values are scaled as in training, which is right unless their "
                    "unit has changed"
                )
            elif is_wider and dtype.kind == "f":
                self.warnings.append(f"{change}; the agent stays within the saved bounds")
            else:
                self.errors.append(change)
        if where.startswith("action"):  # the environment expects its current dtype
            dtype = current.dtype
        return spaces.Box(low.astype(dtype), high.astype(dtype), current.shape, dtype)


def key_order(space: Space[Any]) -> list[Any]:
    """Returns the keys of all Dicts in `space`, in the order of their parts."""
    if isinstance(space, spaces.Dict):
        return [(key, key_order(part)) for key, part in space.spaces.items()]
    return list(map(key_order, space.spaces)) if isinstance(space, spaces.Tuple) else []


def _entries(space: spaces.Dict) -> list[tuple[Any, Space[Any]]]:
    """The entries of a Dict except for the action mask, which the network does not see."""
    return [(key, part) for key, part in space.spaces.items() if key != MASK]


def _label(key: Any) -> str:
    return key if isinstance(key, str) else repr(key)


def compact(bound: npt.NDArray[Any]) -> Any:
    """Returns `bound` as a number or nested lists that broadcast to it, to keep images small."""
    for axis in range(bound.ndim):
        first = bound[(slice(None),) * axis + (slice(1),)]
        if (bound == first).all():
            bound = first
    return bound.item() if bound.size == 1 else bound.tolist()


def _shown(bound: npt.NDArray[Any]) -> str:
    values = np.ravel(compact(bound))
    text = ", ".join(f"{value:g}" for value in values[:_SHOWN_VALUES].tolist())
    return text if len(values) == 1 else f"[{text}{', ...' * (len(values) > _SHOWN_VALUES)}]"
