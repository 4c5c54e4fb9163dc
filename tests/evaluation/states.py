"""Helper for building OpenSpiel positions."""

import pyspiel


def state_of(name: str, *actions: int) -> pyspiel.State:
    """Return the state of a game after the given actions."""
    state = pyspiel.load_game(name).new_initial_state()
    for action in actions:
        state.apply_action(action)
    return state
