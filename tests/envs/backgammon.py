"""Pairs of backgammon games in which the two players have swapped roles."""

import numpy as np
import pyspiel

from muzero.envs.open_spiel.loading import sample_chance

GAME = pyspiel.load_game("backgammon")


def mirrored_action(state: pyspiel.State, twin: pyspiel.State, action: int) -> int:
    """Returns the twin's counterpart of `action`, using OpenSpiel's own action encoding."""
    moves = state.spiel_move_to_checker_moves(state.current_player(), action)
    for move in moves:
        if 0 <= move.pos < 24:
            move.pos = 23 - move.pos
    return twin.checker_moves_to_spiel_move(moves)


def twin_positions(seed: int) -> tuple[list[pyspiel.State], list[pyspiel.State]]:
    """Returns the decision states of a random game, and of the game with the players swapped."""
    rng = np.random.default_rng(seed)
    state = GAME.new_initial_state()
    sample_chance(state, rng)
    twin = GAME.new_initial_state().child(state.history()[0] ^ 1)  # the other player starts
    states, twins = [], []
    while not state.is_terminal():
        if state.is_chance_node():
            action = counterpart = int(rng.choice(state.legal_actions()))
        else:
            states.append(state)
            twins.append(twin)
            action = int(rng.choice(state.legal_actions()))
            counterpart = mirrored_action(state, twin, action)
        state, twin = state.child(action), twin.child(counterpart)
    return states, twins
