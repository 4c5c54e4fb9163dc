"""Converts OpenSpiel states to arrays: frames, legal action masks and the player to move.

Shapes: `B` states, `A` actions, `*F` shape of one frame.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt
import pyspiel
from open_spiel.python.observation import make_observation

from muzero.config.environments import OpenSpielConfig
from muzero.envs.base import BoolArray, EnvSpec, IntArray
from muzero.envs.open_spiel_features import features_of
from muzero.envs.open_spiel_game import probe
from muzero.envs.open_spiel_symmetries import board_shape, symmetries
from muzero.envs.rules import resolve_turn_order

ACTION_FACTORS = {
    # The source square; the move from there, including promotions.
    "antichess": (64, 76),
    # Whether the lower die moves first; two points, each of which may be the bar or a pass.
    "backgammon": (2, 26, 26),
}
"""Games whose action indices are composed of choices; see `EnvSpec.action_factors`."""


class OpenSpielFrames:
    """Converts states of `game` to arrays. Chance nodes and terminal states are not allowed.

    A frame is the observation tensor of the player to move, or custom features (`env.encoding`). In
    two-player games a constant channel (boards) or feature (flat tensors) with the player to move
    is appended, because many tensors omit it.
    """

    def __init__(self, game: pyspiel.Game, config: OpenSpielConfig):
        """Raises ValueError if `config` does not fit the game."""
        self._observer = make_observation(game)
        self._num_actions = game.num_distinct_actions()
        self._features = features = features_of(game, config)
        found = probe(game)
        if features is None:
            self._tensor_shape = _tensor_shape(game, config)
            self._is_binary = found.is_binary
        else:
            self._tensor_shape, self._is_binary = features.shape, features.is_binary
        length = game.max_game_length()
        limit = config.max_episode_steps
        lowest, highest = game.min_utility(), game.max_utility()
        channels, *board = self._tensor_shape
        self.spec = EnvSpec(
            name=config.name,
            frame_shape=(channels + (game.num_players() == 2), *board),
            frame_dtype=np.dtype(np.bool_ if self._is_binary else np.float32),
            num_stacked_frames=config.num_stacked_frames,
            num_actions=self._num_actions,
            action_factors=ACTION_FACTORS.get(game.get_type().short_name, ()),
            chance_channels=() if features is None else features.chance_channels,
            num_players=game.num_players(),
            turn_order=resolve_turn_order(
                config.turn_order, game.num_players(), lambda: found.repeats_turns
            ),
            return_bounds=(lowest, highest),
            max_episode_steps=length if limit is None else min(limit, length),
            symmetries=(
                symmetries(game, self._tensor_shape) if features is None else features.symmetries
            ),
        )

    def frame(self, state: pyspiel.State) -> npt.NDArray[Any]:
        """Returns the `[*F]` frame of one state."""
        return self.frames([state])[0]

    def frames(
        self, states: Sequence[pyspiel.State], to_play: IntArray | None = None
    ) -> npt.NDArray[Any]:
        """Returns the `[B, *F]` frames. Passing `to_play` `[B]` avoids querying the states."""
        frames = np.empty((len(states), *self.spec.frame_shape), np.float32)
        movers = self.to_play(states) if to_play is None else to_play
        if self._features is None:
            self._fill(frames.reshape(len(states), -1), states, movers)
        else:
            frames[:, : self._tensor_shape[0]] = self._features.encode(states)
        if self.spec.num_players == 2:
            frames[:, -1] = movers.reshape(-1, *[1] * (frames.ndim - 2))
        if not self._is_binary:
            return frames
        binary = frames.astype(np.bool_)
        if not np.array_equal(binary, frames):
            raise AssertionError(
                f"{self.spec.name}: a tensor that was assumed to be binary holds a value other "
                "than 0 or 1"
            )
        return binary

    def _fill(
        self, flat: npt.NDArray[np.float32], states: Sequence[pyspiel.State], movers: IntArray
    ) -> None:
        """Writes the tensors observed by `movers` `[B]` to the start of `flat` `[B, size]`."""
        tensor, set_from = self._observer.tensor, self._observer.set_from
        parts = flat[:, : tensor.size]
        for part, state, mover in zip(parts, states, movers.tolist(), strict=True):
            set_from(state, mover)
            part[:] = tensor

    def legal(self, states: Sequence[pyspiel.State]) -> BoolArray:
        """Returns the `[B, A]` legal action masks."""
        # One assignment for the whole batch: legal_actions_mask() is slow for many actions, and
        # indexing one mask with a list costs 3 us.
        actions: list[int] = []
        counts = []
        for state in states:
            row = state.legal_actions()
            actions += row
            counts.append(len(row))
        legal = np.zeros((len(states), self._num_actions), np.bool_)
        legal[np.repeat(np.arange(len(states)), counts), actions] = True
        return legal

    def to_play(self, states: Sequence[pyspiel.State]) -> IntArray:
        """Returns the `[B]` players to move."""
        return np.array([state.current_player() for state in states], np.int32)


def _tensor_shape(game: pyspiel.Game, config: OpenSpielConfig) -> tuple[int, ...]:
    """Returns the tensor's shape for the network: `[channels, height, width]` or `[features]`."""
    shape = board_shape(game)
    size = int(np.prod(shape))
    if config.frame_shape is None:
        return shape if len(shape) == 3 else (size,)
    wanted = tuple(config.frame_shape)
    if len(wanted) not in (1, 3) or int(np.prod(wanted)) != size:
        raise ValueError(
            f"env.frame_shape={list(wanted)} does not fit {config.game}, whose tensor has the "
            f"shape {list(shape)}: give [channels, height, width] or [features] with {size} "
            "entries (the plane of the player to move is appended later)"
        )
    return wanted
