"""Frame stacking for a batch of environments.

Shapes: `B` environments, `*F` shape of one frame, `*O` shape of an observation.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BoolArray, EnvSpec


def as_stacks(given: npt.NDArray[Any], shape: Sequence[int], num_frames: int) -> npt.NDArray[Any]:
    """Repeats frames `[B, *F]` to fill observations of `shape`. Other arrays pass unchanged."""
    is_single = given.shape[1:] == (shape[0] // num_frames, *shape[1:])
    return np.concatenate([given] * num_frames, 1) if is_single else given


class FrameStack:
    """The last `num_stacked_frames` frames of `B` episodes, concatenated oldest first.

    Frames are concatenated along their first axis. At the start of an episode the stack is padded
    with its first frame.
    """

    def __init__(self, spec: EnvSpec, batch_size: int):
        """The stack holds zeros until the first `reset_rows`."""
        self._shape = (batch_size, *spec.observation_shape)
        self._frames = np.zeros(
            (batch_size, spec.num_stacked_frames, *spec.frame_shape), spec.frame_dtype
        )

    @property
    def observation(self) -> npt.NDArray[Any]:
        """A copy of the stacked observations, `[B, *O]`."""
        return self._frames.reshape(self._shape).copy()

    def reset_rows(self, mask: BoolArray, frame: npt.NDArray[Any]) -> None:
        """Starts new episodes from `frame[B, *F]` where `mask[B]` is set."""
        self._frames[mask] = frame[mask, None]

    def push(self, frame: npt.NDArray[Any]) -> None:
        """Appends `frame[B, *F]`. Call `reset_rows` afterwards for episodes that start with it."""
        self._frames[:, :-1] = self._frames[:, 1:]
        self._frames[:, -1] = frame

    def state(self) -> npt.NDArray[Any]:
        """Returns a copy of `observation`, `[B, *O]`."""
        return self.observation

    def restore(self, state: npt.NDArray[Any]) -> None:
        """Restores the result of `state`. Raises ValueError if its shape differs."""
        if state.shape != self._shape:
            raise ValueError(
                f"stacked frames of the shape {state.shape} cannot be restored into {self._shape}"
            )
        self._frames[...] = state.reshape(self._frames.shape)
