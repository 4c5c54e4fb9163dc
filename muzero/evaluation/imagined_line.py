"""Draws the states that the model of a grid or of sprites imagines along a line of moves.

Shapes: `T` moves, `H, W` grid size, `P` planes, `S` bits of a state, `*F` shape of a frame.
"""

import colorsys
from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import ROOT_INDEX, BoolArray, FloatArray, Selection
from muzero.envs.rendering import Image
from muzero.envs.task.grid import Grid
from muzero.inference.local import LocalModel

PAPER, EMPTY, MISMATCH = (255, 255, 255), (30, 30, 36), (255, 40, 40)
PIXELS, GAP = 96, 6
"""The longer side of one grid, and the space between two."""


def grid_model(model: object) -> LocalModel | None:
    """Returns a search model if its states can be drawn, and otherwise None."""
    return model if isinstance(model, LocalModel) and model.spec.grid is not None else None


def sprite_model(model: object) -> LocalModel | None:
    """Returns a search model if it predicts the motion of sprites, and otherwise None."""
    return model if isinstance(model, LocalModel) and model.spec.sprites is not None else None


def imagine_line(model: LocalModel, frame: npt.NDArray[Any], actions: Sequence[int]) -> FloatArray:
    """Returns the states `[T, S]` after each action. It overwrites the root of the first tree."""
    assert model.spec.entities is not None
    root = np.array([ROOT_INDEX], np.int32)
    states = np.zeros((len(actions), model.spec.entities.size), np.float32)
    model.roots(frame[None])
    for state, action in zip(states, actions, strict=True):
        model.recurrent(Selection(root, root, np.array([action], np.int32), root))
        state[:] = model.read_nodes(root, root)[0, : len(state)]
    return states


def draw_line(
    model: LocalModel, frames: Sequence[npt.NDArray[Any]], actions: Sequence[int]
) -> Image:
    """Returns two rows of grids. An imagined cell that differs from the real one has a red border.

    The model sees only the first frame, and takes the typical outcome of chance. The root of its
    first tree is overwritten.

    Args:
        frames: The real frames `[*F]` before the first move and after each, as far as they exist.
        actions: `[T]`.
    """
    grid = model.spec.grid
    assert grid is not None
    real = grid.states(np.stack(frames), getattr(model.spec, "layout", None))
    imagined = [real[0], *(imagine_line(model, frames[0], actions) > 0.5)]
    columns = []
    for number, state in enumerate(imagined):
        truth = real[number] if number < len(real) else None
        top = _draw(grid, state, truth)
        bottom = np.full_like(top, PAPER) if truth is None else _draw(grid, truth, None)
        columns.append(np.concatenate([top, bottom]))
    return np.concatenate(columns, 1)[:-GAP, :-GAP]


def _draw(grid: Grid, state: BoolArray, truth: BoolArray | None) -> Image:
    """Draws a state `[S]` with a color for each plane, and a margin below and to the right."""
    size, side = grid.size - grid.num_features, max(PIXELS // max(grid.height, grid.width), 4)
    planes = state[:size].reshape(grid.height, grid.width, -1)
    # Steps of the golden ratio keep the hues apart. None is near the red of a mismatch.
    hues = 0.1 + 0.75 * (0.618 * np.arange(grid.num_planes) % 1.0)
    colors = 255.0 * np.array([colorsys.hsv_to_rgb(hue, 0.65, 0.95) for hue in hues])
    counts = planes.sum(2, keepdims=True)
    cells = np.where(counts > 0, planes @ colors / np.maximum(counts, 1), EMPTY).astype(np.uint8)
    image = cells.repeat(side, 0).repeat(side, 1)
    if truth is not None:
        border = np.pad(np.zeros((side - 2, side - 2), np.bool_), 1, constant_values=True)
        differs = (planes != truth[:size].reshape(planes.shape)).any(2)
        image[np.kron(differs, border).astype(np.bool_)] = MISMATCH
    return np.pad(image, ((0, GAP), (0, GAP), (0, 0)), constant_values=PAPER[0])
