"""Draws the states that the model of a single-player layout imagines along a line of moves.

Shapes: `T` moves, `S` size of a state, `*F` shape of a frame.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import ROOT_INDEX, FloatArray, Selection
from muzero.envs.rendering import Image
from muzero.inference.local import LocalModel
from muzero.layouts.base import Layout, TrackedLayout

PAPER = 255
GAP = 6
"""The space between two pictures."""


def imagining_model(model: object) -> LocalModel | None:
    """Returns a search model if it predicts the observed states of a single-player layout."""
    if not isinstance(model, LocalModel) or not isinstance(model.spec.state_layout, Layout):
        return None
    return None if model.has_learned_states else model


def imagine_line(model: LocalModel, frame: npt.NDArray[Any], actions: Sequence[int]) -> FloatArray:
    """Returns the states `[1 + T, S]` of a line. It overwrites the root of the first tree."""
    root = np.array([ROOT_INDEX], np.int32)
    model.roots(frame[None])
    latents = [model.read_nodes(root, root)]
    for action in actions:
        model.recurrent(Selection(root, root, np.array([action], np.int32), root))
        latents.append(model.read_nodes(root, root))
    return np.concatenate(latents)[:, : Layout.of(model.spec).size]


def with_prediction(
    model: LocalModel, picture: Image, frame: npt.NDArray[Any], actions: Sequence[int]
) -> Image:
    """Adds the states after `actions` to the picture of `frame`, if a tracker has marked that."""
    layout = model.spec.state_layout
    if not isinstance(layout, TrackedLayout):
        return picture
    return layout.draw_prediction(picture, imagine_line(model, frame, actions)[1:])


def draw_line(
    model: LocalModel, frames: Sequence[npt.NDArray[Any]], actions: Sequence[int]
) -> Image | None:
    """Returns the imagined states above the real ones; None if the layout has no picture.

    The model sees only the first frame, and takes the typical outcome of chance. The root of its
    first tree is overwritten.

    Args:
        frames: The real frames `[*F]` before the first move and after each, as far as they exist.
        actions: `[T]`.
    """
    layout = Layout.of(model.spec)
    if layout.draw(imagine_line(model, frames[0], [])[0]) is None:
        return None
    real = [imagine_line(model, frame, [])[0] for frame in frames]
    columns = []
    for number, state in enumerate(imagine_line(model, frames[0], actions)):
        top = np.asarray(layout.draw(state))
        bottom = np.full_like(top, PAPER)
        if number < len(real):
            top = layout.mark_errors(top, state, real[number])
            bottom = np.asarray(layout.draw(real[number]))
        margins = (0, GAP), (0, GAP), (0, 0)
        columns.append(
            np.vstack([np.pad(x, margins, constant_values=PAPER) for x in (top, bottom)])
        )
    return np.hstack(columns)[:-GAP, :-GAP]
