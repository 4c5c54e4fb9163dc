"""Who owns each point at the end of a game of Go or Othello (`env.ownership`)."""

import numpy as np
import numpy.typing as npt
import pyspiel

from muzero.envs.open_spiel.games import go


def has_ownership(game: pyspiel.Game) -> bool:
    """Returns whether the game is scored by the owners of its points."""
    return game.get_type().short_name in ("go", "othello")


def ownership_shape(game: pyspiel.Game) -> tuple[int, ...]:
    """Returns the board's `(H, W)`. Raises ValueError for games other than Go and Othello."""
    name = game.get_type().short_name
    if not has_ownership(game):
        raise ValueError(
            f"env.ownership=true is available for go and othello only, not for {name}; set "
            "env.ownership=false"
        )
    return tuple(game.observation_tensor_shape()[1:])


def final_ownership(state: pyspiel.State, player: int) -> npt.NDArray[np.float32]:
    """Returns `[H, W]`: 1 where `player` owns a point of a finished game, -1 where the other does.

    In Othello these are the discs. In Go they are the Tromp-Taylor areas: all stones, and the empty
    regions that touch only one color. Other points are 0, so the sum is the score without komi.
    """
    game = state.get_game()
    channels, height, width = game.observation_tensor_shape()
    tensor = np.array(state.observation_tensor(player), np.bool_).reshape(channels, -1)
    if game.get_type().short_name == "othello":
        own, other = tensor[1:]
    else:
        planes = np.zeros((1, len(go.PLANES), height * width), np.bool_)
        planes[0, [go.OWN, go.OPPONENT, go.EMPTY]] = tensor[[player, 1 - player, 2]]
        go.fill_planes(planes, go.neighbors_of(height), np.zeros(1))
        own, other = planes[0, [go.OWN_AREA, go.OPPONENT_AREA]]
    ownership: npt.NDArray[np.float32] = own.astype(np.float32) - other
    return ownership.reshape(height, width)
