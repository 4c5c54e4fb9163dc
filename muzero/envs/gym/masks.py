"""Reads the action masks of Gymnasium environments.

Shapes: `A` size of the policy's action axis.
"""

import logging
import math
from collections.abc import Mapping
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import Space, spaces

from muzero.envs.actions import ActionSpec, BoolArray
from muzero.envs.base import IS_ALLOWED

METHOD = "action_masks()"
"""Source of masks that follow sb3-contrib's interface."""
MISSING_MASK = (
    "an action_mask was given earlier, but none {where}. Return it from every reset and step, "
    "with all entries True where every action is legal"
)
_logger = logging.getLogger(__name__)


class MaskReader:
    """Converts masks to `[A]` legal actions.

    For an action with several choices a mask is `per_choice` (one entry per value of each choice:
    concatenated as in sb3-contrib, or nested like the space) or `joint` (one entry per
    combination). Its length decides, except where sum and product of the sizes are equal.
    """

    def __init__(self, name: str, space: Space[Any], sizes: tuple[int, ...], form: ActionSpec):
        self._name, self._space, self._sizes, self._form = name, space, sizes, form
        self._plain_shape = sizes if isinstance(space, spaces.Discrete) else None
        self.layout: str | None = None
        """`env.mask_layout`."""
        self.prefers_joint = False
        """Without a layout, read ambiguous masks (except sb3-contrib's) as joint."""
        self.warns = True
        """Whether the next ambiguous mask is logged."""
        self.needs_layout = False
        """Whether an ambiguous mask (except sb3-contrib's) is an error, as in a new run."""
        self.is_reordered = False
        """Whether the action space's keys are in a different order than in training."""

    @property
    def is_ambiguous(self) -> bool:
        """Whether a flat mask's length fits both layouts, and no setting decides."""
        sizes = self._sizes
        return self.layout is None and len(sizes) > 1 and sum(sizes) == math.prod(sizes)

    def legal(self, mask: Any, source: str) -> BoolArray:
        """Returns the `[A]` legal actions; all False if one of the choices has no legal value.

        Raises:
            ValueError: The mask does not fit the action space; `source` says where it was found.
        """
        is_plain = type(mask) is np.ndarray and mask.shape == self._plain_shape
        if is_plain and mask.dtype.kind in "biu":
            return mask.astype(np.bool_)
        layout, flat = self.flattened(mask, source)
        return flat if layout == "joint" else self._from_choices(flat)

    def flattened(self, mask: Any, source: str) -> tuple[str, BoolArray]:
        """Returns a mask's layout, `joint` or `per_choice`, and its entries. Raises as `legal`."""
        sizes = self._sizes
        if self._form.num_coordinates:
            raise ValueError(
                f"{self._name}: {source} cannot mask the continuous actions of {self._space}; "
                "remove the mask, or discretize the actions with env.action_bins in a new run"
            )
        if self.is_reordered and not isinstance(mask, Mapping):
            raise ValueError(
                f"{self._name}: the environment has changed since the agent was trained: the keys "
                f"of its action space have another order, so {source} would be misread. Restore "
                "the order, or give the mask as a dict"
            )
        is_nested = isinstance(mask, Mapping) or (
            isinstance(mask, tuple | list) and len(mask) > 0 and not np.isscalar(mask[0])
        )
        if is_nested:
            parts = self._leaves(mask, self._space, source)
            flat = np.concatenate(parts)
            lengths = tuple(map(len, parts))
            if len(flat) != sum(sizes) or (len(parts) == len(sizes) and lengths != sizes):
                raise self._unfit(source, f"parts of the lengths {list(lengths)}")
            return "per_choice", flat
        array = self._booleans(mask, source)
        if len(sizes) == 1 and array.shape == sizes:
            return "joint", array
        one_row_each = array.shape == (len(sizes), sizes[0]) and len(set(sizes)) == 1
        per_choice = array.shape == (sum(sizes),) or one_row_each
        is_table = array.shape == sizes and not one_row_each
        joint = (is_table or array.shape == (math.prod(sizes),)) and not self._form.is_row
        if per_choice and joint:
            per_choice = self._resolve(source) == "per_choice"
        if per_choice and self.layout != "joint":
            return "per_choice", array.ravel()
        if joint and self.layout != "per_choice":
            return "joint", array.ravel()
        raise self._unfit(source, f"the shape {array.shape}")

    def _resolve(self, source: str) -> str:
        """The layout of a mask whose length fits both."""
        if self.layout is not None:
            return self.layout
        layout = "joint" if self.prefers_joint and source != METHOD else "per_choice"
        if not (self.warns or self.needs_layout):
            return layout

        ambiguity = (
            f"{self._name}: {source} has {sum(self._sizes)} entries, which for {self._space} can "
            "mean one per value of each choice (sb3-contrib's convention, "
            "env.mask_layout=per_choice) or one per combination (env.mask_layout=joint)"
        )
        if self.needs_layout and source != METHOD:
            raise ValueError(f"{ambiguity}; set one of these")
        self.warns = False
        _logger.warning(
            "%s. It is read as %s; set env.mask_layout in a new run to confirm or change that",
            ambiguity,
            layout,
            extra={IS_ALLOWED: True},
        )
        return layout

    def _from_choices(self, flat: BoolArray) -> BoolArray:
        parts = np.split(flat, np.cumsum(self._sizes[:-1], dtype=np.int64))
        if self._form.is_row:
            return flat if all(part.any() for part in parts) else np.zeros_like(flat)
        legal = parts[0]
        for part in parts[1:]:  # the first choice is the most significant
            legal = np.logical_and.outer(legal, part).ravel()
        return legal

    def _leaves(self, mask: Any, space: Any, source: str) -> list[BoolArray]:
        """The arrays of a nested mask, in the order of the space's choices."""
        pairs: list[tuple[Any, Any]]
        if isinstance(mask, Mapping):
            if not isinstance(space, spaces.Dict) or set(mask) != set(space.spaces):
                raise self._unfit(source, f"the keys {list(mask)}")
            pairs = [(mask[key], part) for key, part in space.spaces.items()]
        elif isinstance(mask, tuple | list) and not all(map(np.isscalar, mask)):
            is_parallel = isinstance(space, spaces.Tuple) and len(space) == len(mask)
            pairs = [(part, space[i] if is_parallel else None) for i, part in enumerate(mask)]
        else:
            return [self._booleans(mask, source).ravel()]
        return [leaf for inner, part in pairs for leaf in self._leaves(inner, part, source)]

    def _booleans(self, mask: Any, source: str) -> BoolArray:
        array: npt.NDArray[Any] = np.asarray(mask)
        if array.dtype.kind == "f" and not (array >= 0).all():
            raise ValueError(
                f"{self._name}: {source} holds negative numbers or NaN; it must be 1 (True) for "
                "legal actions and 0 (False) for illegal ones, not a bias for logits"
            )
        return array.astype(np.bool_)

    def _unfit(self, source: str, found: str) -> ValueError:
        sizes = self._sizes
        if len(sizes) == 1:
            return ValueError(f"{self._name}: {source} has {found}, there are {sizes[0]} actions")
        layouts = {"per_choice": f"{sum(sizes)} entries, one per value of each choice"}
        if not self._form.is_row:
            layouts["joint"] = f"{math.prod(sizes)} entries, one per combination"
        expected = ", or ".join(layouts.values())
        setting = "" if self.layout is None else f" (env.mask_layout={self.layout} is set)"
        return ValueError(
            f"{self._name}: {source} has {found}; a mask for {self._space} has {expected}{setting}"
        )
