"""A position and its moves, prepared for a terminal, the play page or the report."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

import numpy as np
import numpy.typing as npt

from muzero.envs.states import State

LETTERS = "abcdefghijklmnopqrstuvwxyz"


class Source(NamedTuple):
    """What one number of a flattened observation stands for."""

    name: str
    """Its part of the observation."""
    value: int | None = None
    """In a one-hot encoding: the value that it marks."""
    choice: int = 0
    """Equal for the numbers of one such encoding."""


@dataclass(frozen=True, slots=True)
class Cell:
    """The piece on a cell."""

    token: str
    """The piece in the game's notation."""
    player: int | None
    """The owner; None if neutral or unknown."""


@dataclass(frozen=True, slots=True)
class Board:
    """One position, prepared for display."""

    style: str
    """`square`, `drop` (pieces fall), `hex`, `stones`, `discs`, `chess`, `planes` (drawn from an
    observation) or `text` (no cells).
    """
    text: str
    """The game's text of the position."""
    rows: int = 0
    columns: int = 0
    cells: list[Cell | None] = field(default_factory=list)
    """`[rows * columns]` in row-major order from the top; None for an empty cell."""
    row_labels: list[str] = field(default_factory=list)
    column_labels: list[str] = field(default_factory=list)
    caption: str = ""
    """What the cells do not show, such as scores, and what their marks mean."""
    picture: npt.NDArray[np.uint8] | None = field(default=None, compare=False)
    """`[H, W, 3]` the game's own image, which the page prefers to the text."""

    def as_dict(self) -> dict[str, Any]:
        """Returns the board as JSON data, in which a cell is `[token, player]` or null."""
        return {
            "style": self.style,
            "text": self.text,
            "rows": self.rows,
            "columns": self.columns,
            "cells": [cell and [cell.token, cell.player] for cell in self.cells],
            "row_labels": self.row_labels,
            "column_labels": self.column_labels,
            "caption": self.caption,
        }

    def as_text(self) -> str:
        """Formats the labeled grid for a terminal; returns the game's text if there is no grid."""
        if not self.cells:
            return self.text
        width = max(len(cell.token) if cell else 1 for cell in self.cells)
        width = max(width, *map(len, self.column_labels))
        margin = max(map(len, self.row_labels))
        lines = [
            " " * margin + "".join(f" {label:>{width}}" for label in self.column_labels),
        ]
        for row, label in enumerate(self.row_labels):
            cells = self.cells[row * self.columns : (row + 1) * self.columns]
            drawn = "".join(f" {cell.token if cell else '.':>{width}}" for cell in cells)
            shift = " " * row if self.style == "hex" else ""
            lines.append(f"{shift}{label:>{margin}}{drawn}")
        return "\n".join([*lines, self.caption] if self.caption else lines)


class MoveText(NamedTuple):
    """How a move is written and clicked."""

    name: str
    """What the user types."""
    label: str
    """Its name in the coordinates of the displayed board."""
    cells: list[int]
    """The cells to click, in order; empty if it is chosen from a list."""


class Reader(Protocol):
    """Prepares the positions and moves of one game."""

    name: str

    def read(self, state: State) -> Board:
        """Returns the board of `state`."""

    def describe(self, state: State, board: Board, action: int) -> MoveText:
        """Describes a legal action of `state`, whose board is `board`."""

    def label(self, start: Board, action: int) -> str:
        """Names an action whose position is unknown, given the game's first board."""


def column_label(column: int) -> str:
    """Returns the letter of a column, or its number if the letters run out."""
    return LETTERS[column] if column < len(LETTERS) else str(column + 1)


def format_action(action: Any) -> str:
    """Formats an environment's action compactly for a caption."""
    if isinstance(action, dict):
        return ", ".join(f"{name} {format_action(part)}" for name, part in action.items())
    if isinstance(action, tuple):
        return ", ".join(map(format_action, action))
    return " ".join(str(x) if isinstance(x, int) else f"{x:.3g}" for x in np.ravel(action).tolist())


def format_observation(observation: Any) -> str:
    """Formats an environment's whole observation, without its action mask."""
    with np.printoptions(threshold=np.iinfo(np.int32).max, linewidth=200):
        if not isinstance(observation, dict):
            return str(observation)
        parts = (f"{name}:\n{x}" for name, x in observation.items() if name != "action_mask")
        return "\n".join(parts)


def as_image(array: npt.NDArray[Any]) -> npt.NDArray[np.uint8]:
    """Converts a grayscale, RGB or RGBA result of `render()` to `[H, W, 3]`.

    Raises ValueError if the array is not an image.
    """
    if array.ndim == 2:
        array = np.repeat(array[:, :, None], 3, axis=2)
    if array.ndim != 3 or array.shape[2] not in (3, 4):
        raise ValueError(
            f"render() gave an array of the shape {array.shape}; a picture is [height, width, 3] "
            "with numbers from 0 to 255"
        )
    return np.ascontiguousarray(array[:, :, :3].astype(np.uint8))
