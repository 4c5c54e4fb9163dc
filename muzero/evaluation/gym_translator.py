"""Gymnasium and Atari adapters for agents that are used from Python.

They convert the environment's observations and actions to and from the trainer's. Shapes: `B`
positions, `*O` shape of an observation as the network sees it.
"""

from collections.abc import Hashable, Mapping, Sequence
from typing import Any

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium import spaces
from gymnasium.vector.utils import batch_space, iterate

from muzero.config.environments import GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import BoolArray, EnvSpec
from muzero.envs.gym.adapter import make_row
from muzero.envs.gym.bounds import BoundsCheck
from muzero.envs.gym.frames import MASK
from muzero.envs.gym.parts import encode_action
from muzero.envs.gym.pettingzoo import adapted
from muzero.envs.gym.wrappers import RepeatedActions, layers, repeated
from muzero.envs.interface import takes_single_frames
from muzero.envs.stacking import as_stacks
from muzero.envs.states import STATE, RunningEnv, State
from muzero.evaluation.histories import Histories
from muzero.evaluation.translator import PREVIOUS_ACTION, Positions


class GymTranslator:
    """Converts a Gymnasium environment's observations, masks and actions."""

    def __init__(self, config: GymConfig):
        """Raises ValueError as `make_env` does."""
        row = make_row(config)
        try:
            self._actions, self.first_action = row.actions, row.actions.first_action
            self._frames = row.frames
            self._space: Any = row.env.observation_space
        finally:
            row.close()
        leaves = [leaf for each in self._frames.converters for leaf in each.leaves]
        self._bounds = BoundsCheck(config.id, leaves)
        self.unit = 1.0 / (config.reward_scale or 1.0)
        self._name, self._two_players = config.id, config.num_players == 2
        self._action_repeat, self._num_states = config.action_repeat, 0
        self._sees_actions = bool(config.previous_action)
        self._num_stacked = stacked = config.num_stacked_frames
        self._takes_single = takes_single_frames(config)
        self.histories = Histories(stacked)
        channels, *board = self._frames.frame_shape
        self._shape = (channels * stacked, *board)
        self._own_shape: tuple[int, ...] | None = None
        if self._frames.box_shape is not None:
            self._own_shape = (stacked,) * (stacked > 1) + self._frames.box_shape

    def positions(
        self, given: Any, to_play: Any = None, episodes: Sequence[Hashable] | None = None
    ) -> Positions:
        """Converts `B` observations from the environment. Observations `[B, *O]` pass unchanged.

        Args:
            given: A sequence, an array, or a batch from a Gymnasium vector environment. With frame
                stacking, each element is a sequence of recent observations, oldest first, as from
                gymnasium.wrappers.FrameStackObservation.
            to_play: `[B]` players to move in a two-player game; `[B, frames]` with stacking.
            episodes: `[B]` names of the episodes. An agent that observes its previous actions then
                takes their latest observations, and keeps the earlier ones itself.
        """
        if isinstance(given, dict) or (
            isinstance(given, tuple) and isinstance(self._space, spaces.Tuple)
        ):
            try:
                given = list(iterate(batch_space(self._space, 1), given))
            except (TypeError, ValueError) as error:  # its parts differ in length
                raise ValueError(
                    "expected a batch of observations; wrap a single observation in a list, or "
                    "pass it to agent.choose"
                ) from error
        if self._takes_single and len(given) and _is_one_of(self._space, given[0]):
            given = [[each] * self._num_stacked for each in given]
            to_play = None if to_play is None else np.repeat(to_play, self._num_stacked)
        elif not any(isinstance(item, dict | tuple) for item in given):
            given = np.asarray(given)
            if self._takes_single and given.shape[1:] != self._own_shape:
                given = as_stacks(given, self._shape, self._num_stacked)
            shape = given.shape[1:]
            if shape == self._shape and (shape != self._own_shape or self._frames.is_plain):
                layout = self._frames.layout
                if layout is not None and layout.is_packed and given.dtype != np.uint8:
                    raise ValueError(f"packed observations must be uint8; these are {given.dtype}")
                for frame in given.reshape(-1, *self._frames.frame_shape):
                    self._check_finite(frame)
                return Positions(given)
            if self._own_shape is not None and shape != self._own_shape:
                hint = (
                    "; wrap a single observation in a list, or pass it to agent.choose"
                    if given.shape == self._own_shape
                    else ""
                )
                own, seen = (
                    ", ".join(map(str, ("positions", *shape)))
                    for shape in (self._own_shape, self._shape)
                )
                raise ValueError(
                    f"observations are of the shape {list(given.shape)}; give [{own}] as the "
                    f"environment does, or [{seen}] as the network sees them{hint}"
                )
        if self._sees_actions:
            return self._with_history(given, episodes)
        if self._two_players and to_play is None:
            raise ValueError(
                "in a two-player game an observation does not show who is to move: give to_play, "
                "the info['to_play'] of each position"
            )
        count, stacked = len(given), self._num_stacked
        players = np.zeros((count, stacked), np.int32)
        if to_play is not None:
            players_given = np.asarray(to_play)
            if players_given.size != players.size or not np.isin(players_given, (0, 1)).all():
                each = "each position" if stacked == 1 else f"each of a position's {stacked} frames"
                raise ValueError(
                    f"to_play={to_play} must have the player to move, 0 or 1, for {each}; there "
                    f"are {count} positions"
                )
            players[:] = players_given.reshape(count, stacked)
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

    def _with_history(self, given: Any, episodes: Sequence[Hashable] | None) -> Positions:
        if episodes is None or self._two_players:
            raise ValueError(
                "this agent also observes its previous actions (env.previous_action), which a "
                "batch of observations does not include; play each episode with agent.choose, or "
                "with one player, name the episodes in agent.act(..., episodes=...)"
            )
        histories = self.histories
        stacks = [
            histories.see(name, self._frame(observation, 0, histories.action(name)))
            for name, observation in zip(episodes, given, strict=True)
        ]
        return Positions(np.concatenate(stacks, dtype=self._frames.frame_dtype), self._legal(given))

    def masks(self, given: Any) -> BoolArray:
        """Converts `B` masks from the environment to `[B, A]` legal actions."""
        if self._actions.form.num_coordinates:
            return np.asarray(given, np.bool_)
        legal = [self._actions.legal(mask, "legal") for mask in given]
        return np.array(legal, np.bool_).reshape(len(legal), self._actions.num_actions)

    def states(self, given: Sequence[Any], to_play: Any = None) -> list[State]:
        """Converts `B` environments to roots for a search with the rules; states pass unchanged."""
        states = list(given)
        for row, env in enumerate(given):
            env = adapted(env)
            if not isinstance(env, gymnasium.Env):
                continue
            if self._two_players and to_play is None:
                raise ValueError("give to_play, the info['to_play'] of each environment")
            player = 0 if to_play is None else int(np.ravel(to_play[row])[-1])
            if not any(isinstance(layer, RepeatedActions) for layer in layers(env)):
                env = repeated(env, self._action_repeat)
            self._num_states += 1
            states[row] = RunningEnv(env, (self._num_states,), player)
        return states

    def _frame(self, observation: Any, player: int, action: Any = None) -> npt.NDArray[Any]:
        encoded = None
        if self._sees_actions and action is not None:
            encoded = encode_action(self._actions.space, action)
        frame = self._frames.frame(observation, player, encoded)
        self._check_finite(frame)
        self._bounds.check(observation)
        return frame

    def _check_finite(self, frame: npt.NDArray[Any]) -> None:
        if not self._frames.is_finite(frame):
            raise ValueError(f"{self._name}: {self._frames.non_finite(frame)}; it must be finite")

    def _newest(self, given: Any) -> Sequence[Any]:
        """Splits one batch element into the observations it stacks, oldest first."""
        if self._num_stacked == 1:
            return [given]
        # Gymnasium stacks each part of a Dict separately.
        if isinstance(given, Mapping):
            return list(iterate(batch_space(self._space, 1), given))
        return given

    def _legal(self, observations: Sequence[Any]) -> BoolArray | None:
        """Returns the `[B, A]` legal actions, if the observations contain masks."""
        if not all(isinstance(given, Mapping) and MASK in given for given in observations):
            return None
        legal = np.stack([self._actions.legal(given[MASK], MASK) for given in observations])
        # After an episode ends nothing is legal, but vector environments still need an action,
        # which they ignore.
        return legal | ~legal.any(axis=1, keepdims=True)

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """Converts one result of `reset` or `step`. The observation becomes a frame `[1, *F]`."""
        if self._two_players and "to_play" not in info:
            raise ValueError(
                f"{self._name} is a two-player game, where an observation does not show who is to "
                "move: give the info that reset and step return, with its to_play"
            )
        player = info.get("to_play", 0)
        if self._two_players and player not in (0, 1):
            raise ValueError(f'{self._name}: info["to_play"]={player} must be 0 or 1')
        frame = self._frame(observation, int(player), info.get(PREVIOUS_ACTION))
        mask = info.get(MASK)
        if mask is None and isinstance(observation, Mapping):
            mask = observation.get(MASK)
        legal = None if mask is None else self._actions.legal(mask, MASK)[None]
        states = self.states([info[STATE]], [player]) if STATE in info else None
        return Positions(frame[None], legal, states)

    def named(self, actions: ActionArray) -> Any:
        """Converts the trainer's actions to an array, or a list for Dict and Tuple actions."""
        space = self._actions.space
        if isinstance(space, spaces.Discrete):
            return actions + self.first_action
        own = [self._actions.to_env(action) for action in actions]
        return own if isinstance(space, spaces.Dict | spaces.Tuple) else np.stack(own)


def _is_one_of(space: Any, value: Any) -> bool:
    """Returns whether `value` has the structure and the shapes of a single observation."""
    if isinstance(space, spaces.Dict):
        keys = space.keys() & value.keys() if isinstance(value, Mapping) else ()
        return bool(keys) and all(_is_one_of(space[key], value[key]) for key in keys)
    if isinstance(space, spaces.Tuple):
        return isinstance(value, tuple) and all(map(_is_one_of, space, value, strict=False))
    return not isinstance(value, tuple | Mapping) and np.shape(value) == space.shape


class AtariTranslator:
    """Accepts the preprocessed Atari frames that `muzero.make_env` returns."""

    first_action, unit = 0, 1.0

    def __init__(self, spec: EnvSpec):
        self._spec = spec

    def positions(self, given: Any, to_play: Any = None) -> Positions:
        """Accepts observations `[B, *O]` as an array or a sequence; else raises ValueError."""
        given, shape = np.asarray(given), self._spec.observation_shape
        if given.shape[1:] != shape:
            raise ValueError(
                f"{self._spec.name}: observations are [positions, {', '.join(map(str, shape))}], "
                f"stacked frames with the newest last; these are {list(given.shape)}"
            )
        return Positions(given)

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """Converts one uint8 frame to `[1, *F]`; raises ValueError for anything else."""
        frame, shape = np.asarray(observation), self._spec.frame_shape
        if frame.dtype != np.uint8 or frame.shape not in (shape, shape[1:]):
            raise ValueError(
                f"{self._spec.name}: an observation is one frame, uint8 {list(shape)}, as "
                f"muzero.make_env('atari', 'env.game={self._spec.name}') gives it; this is "
                f"{frame.dtype} {list(frame.shape)}"
            )
        return Positions(frame.reshape(1, *shape))

    def named(self, actions: ActionArray) -> ActionArray:
        """Returns `actions` unchanged, since the game uses the same indices."""
        return actions
