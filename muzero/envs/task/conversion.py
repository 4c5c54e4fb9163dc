"""Reports observations that a description from random play cannot represent.

Shapes: `B` observations, `V` numbers in a frame.
"""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from math import prod
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.envs.base import EnvSpec
from muzero.envs.layout import frame_values

logger = logging.getLogger(__name__)

Values = npt.NDArray[Any]
MAX_WARNINGS = 8
TOLERANCE = 0.01
"""Largest distance of a count or a flag from an integer. It allows for fractions in float32."""


@contextmanager
def deferred_warnings() -> Iterator[list[str]]:
    """Collects this module's warnings instead of logging them, for a worker to send to its run."""
    messages: list[str] = []

    def collect(record: logging.LogRecord) -> bool:
        messages.append(record.getMessage())
        return False

    logger.addFilter(collect)
    try:
        yield messages
    finally:
        logger.removeFilter(collect)


class Fault(NamedTuple):
    """A number of a frame that is not represented."""

    entry: int
    """Its index."""
    problem: str
    """Continues a sentence whose subject is the number."""
    place: tuple[str, str] | None = None
    """The part and the position in it, if they do not follow from `entry`."""
    is_misread: bool = False
    """Whether a cell is read as another one. Otherwise a number is only rounded."""


class ConversionCheck:
    """Checks the observations of training or play, and warns once for each part.

    Args:
        has_learned_model: Whether the search predicts states, which rounds flags and counts.
        stops: Whether a misread cell is an error, so that no training data hold one.
    """

    def __init__(self, spec: EnvSpec, *, has_learned_model: bool, stops: bool = False) -> None:
        self._spec = spec
        self._stops = stops
        self._reported: set[str] = set()
        layout = spec.state_layout
        self._find = None
        if layout is not None:
            self._find = layout.fault_finder(spec, has_learned_model=has_learned_model)

    def __call__(self, observation: Values) -> None:
        """Checks the newest frames of `B` observations.

        Raises:
            ValueError: A cell is misread, and the check `stops`.
        """
        spec = self._spec
        if self._find is None or (len(self._reported) >= MAX_WARNINGS and not self._stops):
            return
        frames = observation[:, -spec.frame_shape[0] :]
        values = frame_values(spec.layout, frames).reshape(len(frames), -1)
        for fault in self._find(values):
            part, position = fault.place or self._name(fault.entry)
            other = "action_values" if spec.num_players == 1 else "latent"
            message = (
                f"{spec.name}: {part}{position} {fault.problem}. For a new run, declare the exact "
                "bounds of integer codes in observation_space, let random play show such values "
                f"from the start, give each its own binary plane or entry, or use algorithm={other}"
            )
            if fault.is_misread and self._stops:
                raise ValueError(
                    f"{message}. If the difference does not matter, resume with "
                    "selfplay.allow_misreading=true"
                )
            if part not in self._reported and len(self._reported) < MAX_WARNINGS:
                self._reported.add(part)
                logger.warning("%s", message)

    def _name(self, entry: int) -> tuple[str, str]:
        """Returns the part or channel of a number, and its position in that."""
        spec = self._spec
        name = "the observation"
        shape = spec.frame_shape
        for part in spec.layout.parts if spec.layout else ():
            name = f"the observation's part {part.name!r}"
            shape = part.shape
            if entry < prod(shape):
                break
            entry -= prod(shape)
        index = [int(each) for each in np.unravel_index(entry, shape)]
        if len(shape) == 3 and shape[0] > 1:
            name = f"channel {index[0]} of {name}"
        return name, f" at {index[-2:]}"


def third_values(bits: Values, entries: Values) -> Iterator[Fault]:
    """Yields a fault for each of the `entries` whose column of `bits` is neither 0 nor 1."""
    is_invalid = np.abs(bits * (1.0 - bits)) > TOLERANCE
    for entry in entries[is_invalid.any(0)].tolist():
        problem = "was binary in random play, but takes a third value that the model cannot predict"
        yield Fault(entry, problem)
