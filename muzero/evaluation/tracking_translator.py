"""Lets an agent whose layout has a tracker take screens from Python.

Shapes: `B` positions, `H, W` screen size, `S` numbers of a frame.
"""

from collections.abc import Hashable, Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import EnvSpec, FloatArray
from muzero.envs.tracked import SCREEN
from muzero.evaluation.gym_translator import GymTranslator
from muzero.evaluation.histories import MOST_EPISODES, Histories
from muzero.evaluation.translator import PREVIOUS_ACTION, Positions
from muzero.layouts.base import TrackedLayout, Tracker

ATARI_WIDTH = 160


class TrackedHistories(Histories):
    """Also keeps the tracker of each episode."""

    def __init__(self, layout: TrackedLayout) -> None:
        super().__init__(1)
        self._layout = layout
        self._trackers: dict[Hashable, Tracker] = {}

    def track(self, episode: Hashable, screens: npt.NDArray[Any], action: int | None) -> FloatArray:
        """Returns the frame `[1, S]` of an episode's next screens."""
        tracker = self._trackers.pop(episode, None) or self._layout.tracker()
        self._trackers[episode] = tracker
        if len(self._trackers) > MOST_EPISODES:
            del self._trackers[next(iter(self._trackers))]
        return self.see(episode, tracker.track(screens, action))

    def clear(self) -> None:
        """Forgets all episodes."""
        super().clear()
        self._trackers.clear()


class TrackingTranslator:
    """Converts the images of a Gymnasium environment, or the RGB screens of an Atari game."""

    def __init__(self, config: EnvConfig, spec: EnvSpec) -> None:
        self._spec = spec
        self._layout = TrackedLayout.of(spec)
        self._gym = GymTranslator(config) if isinstance(config, GymConfig) else None
        self.first_action = self._gym.first_action if self._gym else 0
        self.unit = self._gym.unit if self._gym else 1.0
        self.histories = TrackedHistories(self._layout)
        actions = self.named(np.arange(spec.num_actions))
        self._numbers = {_key(action): number for number, action in enumerate(actions)}

    def positions(
        self, given: Any, to_play: Any = None, episodes: Sequence[Hashable] | None = None
    ) -> Positions:
        """Converts the latest screens of `B` episodes. Frames `[B, S]` pass unchanged.

        Raises:
            ValueError: Screens come without `episodes`, so their motion is unknown.
        """
        if isinstance(given, np.ndarray) and given.shape[1:] == self._spec.frame_shape:
            return Positions(given)
        if episodes is None:
            raise ValueError(
                "this agent tracks sprites from step to step, so it must know which screens belong "
                "together; play each episode with agent.choose, or name the episodes in "
                "agent.act(..., episodes=...). env.sprites=false trains an agent on pixels"
            )
        seen = self._gym.positions(given) if self._gym else Positions(given)
        histories = self.histories
        frames = [
            histories.track(name, self._screens(image), self._number(histories.action(name)))
            for name, image in zip(episodes, seen.observation, strict=True)
        ]
        return seen._replace(observation=np.concatenate(frames))

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """Converts one result of `reset` or `step`. The observation becomes a frame `[1, S]`."""
        if self._gym:
            seen = self._gym.position(observation, info)
        else:
            seen = Positions(np.asarray(info.get(SCREEN, observation))[None])
        screens = self._screens(seen.observation[0])
        frame = self.histories.track(None, screens, self._number(info.get(PREVIOUS_ACTION)))
        return seen._replace(observation=frame)

    def named(self, actions: ActionArray) -> Any:
        """Converts the trainer's actions to the environment's."""
        return self._gym.named(actions) if self._gym else actions

    def _number(self, action: Any) -> int | None:
        if action is not None and _key(action) not in self._numbers:
            raise ValueError(f"previous_action={action!r} is not an action of {self._spec.name}")
        return None if action is None else self._numbers[_key(action)]

    def _screens(self, image: Any) -> npt.NDArray[Any]:
        if self._gym:
            return np.asarray(image)
        image = np.asarray(image)
        is_rgb = image.ndim in (3, 4) and image.shape[-2:] == (ATARI_WIDTH, 3) and image.size > 0
        if not is_rgb or image.dtype != np.uint8:
            raise ValueError(
                f"{self._spec.name}: an observation is a full screen, uint8 [height, 160, 3], or "
                f"the last two, as agent.make_env() returns them; this is {image.dtype} "
                f"{list(image.shape)}. env.sprites=false trains an agent on resized frames"
            )
        return np.reshape(image, (-1, *image.shape[-3:]))


def _key(action: Any) -> Hashable:
    parts = action.values() if isinstance(action, dict) else action
    if isinstance(action, dict | tuple):
        return tuple(map(_key, parts))
    return tuple(np.ravel(action).tolist())
