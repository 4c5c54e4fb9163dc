"""The returns of an OpenSpiel state, as training, searches and matches count them."""

import pyspiel

from muzero.envs.open_spiel.games.go_scoring import area_result


def returns_of(state: pyspiel.State) -> list[float]:
    """Returns each player's sum of rewards so far.

    OpenSpiel ends Go as a draw when a position recurs, which the losing side learns to aim for.
    Such a game is scored by area, like one that reaches the move limit.
    """
    returns: list[float] = state.returns()
    if any(returns) or not state.is_terminal() or state.get_game().get_type().short_name != "go":
        return returns
    black = area_result(state)
    return [black, -black] if black else returns
