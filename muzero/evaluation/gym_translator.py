"""For agents that are used in Python: the observations and actions of Gymnasium's and Atari's environments, and the trainer's.

Letters: `B` positions, `*O` shape of an observation as the network sees it.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
from gymnasium import spaces
from gymnasium.vector.utils import batch_space, iterate

from muzero.config.environments import GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import BoolArray, EnvSpec
from muzero.envs.gym_frames import MASK
from muzero.envs.gym_row import make_row
from muzero.evaluation.agent import Positions


class GymTranslator:
    """Reads observations as the environment gives them, and knows its numbers of actions."""

    def __init__(self, config: GymConfig):
        """Raises ValueError as `make_env` does."""
        row = make_row(config)
        try:
            self._actions, self.first_action = row.actions, row.actions.first_action
            self._frames = row.frames
            self._space: Any = row.env.observation_space
        finally:
            row.close()
        self.unit = 1.0 / (config.reward_scale or 1.0)
        self._name, self._two_players = config.id, config.num_players == 2
        self._num_stacked = stacked = config.num_stacked_frames
        channels, *board = self._frames.frame_shape
        self._shape = (channels * stacked, *board)
        self._own_shape: tuple[int, ...] | None = None
        if self._frames.box_shape is not None:
            self._own_shape = (stacked,) * (stacked > 1) + self._frames.box_shape

    def positions(self, given: Any, to_play: Any = None) -> Positions:
        """`B` observations as the environment gives them, or `[B, *O]`, which stay as they are.

        Args:
            given: Observations in a sequence, an array, or as gymnasium's vector environments batch them. With stacked frames each is
                a sequence of the newest ones, oldest first, as from gymnasium.wrappers.FrameStackObservation.
            to_play: `[B]` players to move in a game of two; `[B, frames]` with stacked frames.
        """
        if isinstance(given, dict) or (
            isinstance(given, tuple) and isinstance(self._space, spaces.Tuple)
        ):
            try:
                given = list(iterate(batch_space(self._space, 1), given))
            except (TypeError, ValueError) as error:  # its parts are not of one length
                raise ValueError(
                    "this is no batch of observations: put one into a list, or ask choose, which takes one"
                ) from error
        if not any(isinstance(item, dict | tuple) for item in given):
            given = np.asarray(given)
            shape = given.shape[1:]
            if shape == self._shape and (shape != self._own_shape or self._frames.is_plain):
                for frame in given.reshape(-1, *self._frames.frame_shape):
                    self._check_finite(frame)
                return Positions(given)
            if self._own_shape is not None and shape != self._own_shape:
                hint = (
                    "; one position goes into a list, or to choose"
                    if given.shape == self._own_shape
                    else ""
                )
                own, seen = (
                    ", ".join(map(str, ("positions", *shape)))
                    for shape in (self._own_shape, self._shape)
                )
                raise ValueError(
                    f"observations are of the shape {list(given.shape)}; give [{own}] as the environment does, or [{seen}] as the network "
                    f"sees them{hint}"
                )
        if self._two_players and to_play is None:
            raise ValueError(
                "in a game of two an observation does not tell who is to move: give to_play, info['to_play'] of each position"
            )
        count, stacked = len(given), self._num_stacked
        players = np.zeros((count, stacked), np.int32)
        if to_play is not None:
            told = np.asarray(to_play)
            if told.size != players.size or not np.isin(told, (0, 1)).all():
                each = "each position" if stacked == 1 else f"each of a position's {stacked} frames"
                raise ValueError(
                    f"to_play={to_play} must have the player to move, 0 or 1, for {each}; there are {count} positions"
                )
            players[:] = told.reshape(count, stacked)
        newest = [self._newest(row) for row in given]
        rows = [
            np.concatenate(
                [
                    self._frame(frame, player)
                    for frame, player in zip(frames, movers.tolist(), strict=True)
                ]
            )
            for frames, movers in zip(newest, players, strict=True)
        ]
        observation = np.stack(rows).astype(self._frames.frame_dtype)
        return Positions(observation, self._legal([frames[-1] for frames in newest]))

    def masks(self, given: Any) -> BoolArray:
        """Returns the `[B, A]` legal actions of `B` masks as the environment gives them."""
        if self._actions.form.num_coordinates:
            return np.asarray(given, np.bool_)
        legal = [self._actions.legal(mask, "legal") for mask in given]
        return np.array(legal, np.bool_).reshape(len(legal), self._actions.num_actions)

    def _frame(self, observation: Any, player: int) -> npt.NDArray[Any]:
        frame = self._frames.frame(observation, player)
        self._check_finite(frame)
        return frame

    def _check_finite(self, frame: npt.NDArray[Any]) -> None:
        if frame.dtype.kind == "f" and not np.isfinite(frame).all():
            raise ValueError(f"{self._name}: {self._frames.non_finite(frame)}; it must be finite")

    def _newest(self, given: Any) -> Sequence[Any]:
        """The environment's observations that one of a batch is made of, oldest first."""
        if self._num_stacked == 1:
            return [given]
        # gymnasium stacks the parts of a Dict, each by itself.
        if isinstance(given, Mapping):
            return list(iterate(batch_space(self._space, 1), given))
        return given

    def _legal(self, observations: Sequence[Any]) -> BoolArray | None:
        """`[B, A]` legal actions, where the observations themselves have masks."""
        if not all(isinstance(given, Mapping) and MASK in given for given in observations):
            return None
        legal = np.stack([self._actions.legal(given[MASK], MASK) for given in observations])
        # Where an episode is over nothing is legal, and vector environments still want an action, which they ignore.
        return legal | ~legal.any(axis=1, keepdims=True)

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """See `Translator`."""
        if self._two_players and "to_play" not in info:
            raise ValueError(
                f"{self._name} is a game of two, where an observation does not tell who is to move: give the info that reset and step "
                "return beside it, with its to_play"
            )
        player = info.get("to_play", 0)
        if self._two_players and player not in (0, 1):
            raise ValueError(f'{self._name}: info["to_play"]={player} must be 0 or 1')
        frame = self._frame(observation, int(player))
        mask = info.get(MASK)
        if mask is None and isinstance(observation, Mapping):
            mask = observation.get(MASK)
        if mask is None:
            return Positions(frame[None])
        return Positions(frame[None], self._actions.legal(mask, MASK)[None])

    def named(self, actions: ActionArray) -> Any:
        """See `Translator`."""
        space = self._actions.space
        if isinstance(space, spaces.Discrete):
            return actions + self.first_action
        own = [self._actions.to_env(action) for action in actions]
        return own if isinstance(space, spaces.Dict | spaces.Tuple) else np.stack(own)


class AtariTranslator:
    """Takes an Atari game's frames, gray and small as `muzero.make_env` gives them."""

    first_action, unit = 0, 1.0

    def __init__(self, spec: EnvSpec):
        self._spec = spec

    def positions(self, given: Any, to_play: Any = None) -> Positions:
        """Observations `[B, *O]`, in an array or a sequence; raises ValueError for others."""
        given, shape = np.asarray(given), self._spec.observation_shape
        if given.shape[1:] != shape:
            raise ValueError(
                f"{self._spec.name}: observations are [positions, {', '.join(map(str, shape))}], stacked frames with the newest "
                f"last; these are {list(given.shape)}"
            )
        return Positions(given)

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """See `Translator`."""
        frame, shape = np.asarray(observation), self._spec.frame_shape
        if frame.dtype != np.uint8 or frame.shape not in (shape, shape[1:]):
            raise ValueError(
                f"{self._spec.name}: an observation is one frame, uint8 {list(shape)}, as muzero.make_env('atari', "
                f"'env.game={self._spec.name}') gives it; this is {frame.dtype} {list(frame.shape)}"
            )
        return Positions(frame.reshape(1, *shape))

    def named(self, actions: ActionArray) -> ActionArray:
        """They are the game's numbers."""
        return actions
