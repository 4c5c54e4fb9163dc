"""A batch of environments whose frames come from the tracker of a layout.

Shapes: `B` environments.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from muzero.envs.actions import ActionArray
from muzero.envs.base import BatchedEnv, BoolArray, EnvSpec, PausableEnv, SolvableEnv, TimeStep
from muzero.layouts.base import TrackedLayout

SCREEN = "screen"
"""The entry of `info` in which an Atari game with resized frames gives the full screen."""


class TrackedEnv:
    """Converts the screens of another `BatchedEnv`."""

    def __init__(self, screens: BatchedEnv, spec: EnvSpec) -> None:
        self.spec = spec
        self.batch_size = screens.batch_size
        self._screens = screens
        self._trackers = [TrackedLayout.of(spec).tracker() for _ in range(self.batch_size)]
        self._frame = np.zeros((self.batch_size, *spec.frame_shape), np.float32)
        self._is_running = np.ones(self.batch_size, np.bool_)

    def reset(self, seed: int) -> TimeStep:
        """Starts a new episode in every environment."""
        step = self._screens.reset(seed)
        self._is_running[:] = True
        for row, tracker in enumerate(self._trackers):
            tracker.reset()
            self._frame[row] = tracker.track(step.frame[row], None)
        return replace(step, frame=self._frame.copy())

    def step(self, actions: ActionArray) -> TimeStep:
        """Plays `actions` `[B]`, and resets the environments whose episode ended."""
        step = self._screens.step(actions)
        final_frame = None if step.final_frame is None else self._frame.copy()
        for row in np.flatnonzero(self._is_running):
            tracker = self._trackers[row]
            action: int | None = int(actions[row])
            if step.truncated[row]:
                assert final_frame is not None and step.final_frame is not None
                final_frame[row] = tracker.track(step.final_frame[row], action)
            if step.terminated[row] or step.truncated[row]:
                tracker.reset()
                action = None
            self._frame[row] = tracker.track(step.frame[row], action)
        return replace(step, frame=self._frame.copy(), final_frame=final_frame)

    def pause_games(self, rows: BoolArray) -> None:
        """Stops tracking where `rows[B]` is set, and emulating if that is possible."""
        self._is_running &= ~rows
        if isinstance(self._screens, PausableEnv):
            self._screens.pause_games(rows)

    def successes(self) -> Sequence[float]:
        """Returns those of the screens' environments; see `SolvableEnv`."""
        screens = self._screens
        return (
            screens.successes() if isinstance(screens, SolvableEnv) else [np.nan] * self.batch_size
        )

    def state(self) -> dict[str, Any]:
        """Returns the state of the environments and of their trackers."""
        return {
            "screens": self._screens.state(),
            "trackers": [tracker.state() for tracker in self._trackers],
            "frame": self._frame.tolist(),
        }

    def restore(self, state: dict[str, Any]) -> TimeStep:
        """Restores `state`. Raises ValueError if the environments cannot."""
        step = self._screens.restore(state["screens"])
        self._is_running[:] = True
        self._frame[:] = state["frame"]
        for tracker, saved in zip(self._trackers, state["trackers"], strict=True):
            tracker.restore(saved)
        return replace(step, frame=self._frame.copy())

    def close(self) -> None:
        """Closes the environments."""
        self._screens.close()
