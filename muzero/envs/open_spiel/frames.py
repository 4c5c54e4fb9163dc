"""Converts OpenSpiel states to arrays: frames, legal action masks and the player to move.

Shapes: `B` states, `A` actions, `*F` shape of one frame.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import numpy as np
import numpy.typing as npt
import pyspiel

from muzero.config.environments import OpenSpielConfig
from muzero.envs.adapter_checks import resolve_turn_order
from muzero.envs.base import OWNERSHIP, BoolArray, EnvSpec, IntArray, check_size
from muzero.envs.open_spiel.games.features import Tensors, Tiles, features_of, numbering_of
from muzero.envs.open_spiel.games.ownership import ownership_shape
from muzero.envs.open_spiel.games.symmetries import board_shape, symmetries
from muzero.envs.open_spiel.loading import probe
from muzero.envs.states import AFTERSTATE

ACTION_FACTORS = {
    # The source square; the move from there, including promotions.
    "antichess": (64, 76),
    # Whether the lower die moves first; two points, each of which may be the bar or a pass.
    "backgammon": (2, 26, 26),
}
"""Games whose action indices are composed of choices; see `EnvSpec.action_factors`."""


class OpenSpielFrames:
    """Converts states of `game` to arrays. Terminal states are not allowed.

    A frame is the observation tensor of the player to move, or custom features (`env.encoding`). In
    two-player games a constant channel (boards) or feature (flat tensors) with the player to move
    is appended, because many tensors omit it. `env.encoding=mover_view` omits it on purpose.

    Masks use the network's action numbers. Convert an action with `numbering` before applying it
    to a state.
    """

    def __init__(self, game: pyspiel.Game, config: OpenSpielConfig):
        """Raises ValueError if `config` does not fit the game."""
        self._tensors = Tensors(game)
        self._num_actions = game.num_distinct_actions()
        self._features = features = features_of(game, config)
        self.preview = features.preview if isinstance(features, Tiles) else None
        """Computes afterstates from arrays, in the games that support it."""
        self.numbering = numbering_of(config)
        """Converts between OpenSpiel's action numbers and the network's."""
        self._shows_player = game.num_players() == 2 and self.numbering.mirror is None
        if config.interface is None:
            size = game.observation_tensor_size()
            check_size(config.name, size, self._num_actions, game.num_players())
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
            frame_shape=(channels + self._shows_player, *board),
            frame_dtype=np.dtype(np.bool_ if self._is_binary else np.float32),
            observation_scale=config.observation_scale,
            num_stacked_frames=config.num_stacked_frames,
            num_actions=self._num_actions,
            action_factors=ACTION_FACTORS.get(game.get_type().short_name, ()),
            chance_channels=() if features is None else features.chance_channels,
            chance_factors=getattr(features, "chance_factors", ()),
            num_players=game.num_players(),
            turn_order=resolve_turn_order(
                config.turn_order, game.num_players(), lambda: found.repeats_turns
            ),
            return_bounds=(lowest, highest),
            max_episode_steps=length if limit is None else min(limit, length),
            info_shapes=((OWNERSHIP, ownership_shape(game)),) if config.ownership else (),
            symmetries=(
                symmetries(game, self._tensor_shape) if features is None else features.symmetries
            ),
        )
        if config.afterstates:
            if not self.spec.chance_channels:
                raise ValueError(
                    "env.afterstates=true needs frames that tell an afterstate from a state, as "
                    f"those of env=2048 and env=backgammon do, but not those of {config.game} with "
                    f"env.encoding={config.encoding}; set env.afterstates=false"
                )
            self.spec = replace(self.spec, info_shapes=((AFTERSTATE, self.spec.frame_shape),))

    def afterstate_frames(
        self, states: Sequence[pyspiel.State], movers: IntArray
    ) -> npt.NDArray[Any]:
        """Returns the `[B, *F]` frames right after the actions of `movers` `[B]`, in their view."""
        return self.frames(states, movers, np.full(len(states), -1, np.int32))

    def frame(self, state: pyspiel.State) -> npt.NDArray[Any]:
        """Returns the `[*F]` frame of one state."""
        return self.frames([state])[0]

    def frames(
        self,
        states: Sequence[pyspiel.State],
        to_play: IntArray | None = None,
        outcomes: IntArray | None = None,
    ) -> npt.NDArray[Any]:
        """Returns the `[B, *F]` frames.

        Args:
            to_play: `[B]` players who observe the states; None means the players to move. It is
                required for chance nodes (afterstates), whose `chance_channels` are 0.
            outcomes: `[B]` last chance action before each state, or -1 at a chance node. Without
                it, 2048 reads each state's history, which takes time proportional to its length.

        Raises:
            ValueError: A state has no player to move, and `to_play` is None.
        """
        players = to_play
        if players is None:
            players = self.to_play(states)
            if (players < 0).any():
                raise ValueError("a state has no player to move; pass the observers as to_play")
        seen: npt.NDArray[Any]
        if self._features is None:
            seen = self._tensors.read(states, players).reshape(-1, *self._tensor_shape)
        elif isinstance(self._features, Tiles):
            seen = self._features.encode(states, players, outcomes)
        else:
            seen = self._features.encode(states, players)
        frames = seen.astype(self.spec.frame_dtype, copy=False)
        if frames is not seen and not np.array_equal(frames, seen):
            raise AssertionError(
                f"{self.spec.name}: a tensor that was assumed to be binary holds a value other "
                "than 0 or 1"
            )
        if not self._shows_player:
            return frames
        with_player = np.empty((len(states), *self.spec.frame_shape), self.spec.frame_dtype)
        with_player[:, :-1] = frames
        with_player[:, -1] = players.reshape(-1, *[1] * (frames.ndim - 2))
        return with_player

    def legal(self, states: Sequence[pyspiel.State], to_play: IntArray | None = None) -> BoolArray:
        """Returns the `[B, A]` legal action masks. `to_play` `[B]` avoids querying the states."""
        # One assignment for the whole batch: legal_actions_mask() is slow for many actions, and
        # indexing one mask with a list costs 3 us.
        actions: list[int] = []
        counts = []
        for state in states:
            row = state.legal_actions()
            actions += row
            counts.append(len(row))
        legal = np.zeros((len(states), self._num_actions), np.bool_)
        rows, columns = np.repeat(np.arange(len(states)), counts), np.array(actions, np.int64)
        if self.numbering.mirror is not None:
            players = self.to_play(states) if to_play is None else to_play
            columns = self.numbering.actions(columns, players[rows])
        legal[rows, columns] = True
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
