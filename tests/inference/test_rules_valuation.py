"""Position evaluation by random rollouts."""

import numpy as np
import pyspiel
import pytest

from muzero.config.environments import OpenSpielConfig
from muzero.envs.registry import make_rules
from muzero.inference import RolloutValuation


def rules_of(game="tic_tac_toe"):
    return make_rules(OpenSpielConfig(game=game, name=game))


def states_after(*lines, game="tic_tac_toe"):
    states = []
    for line in lines:
        state = pyspiel.load_game(game).new_initial_state()
        for action in line:
            state.apply_action(action)
        states.append(state)
    return states


LINES = ([], [4], [4, 0], [0, 4], [4, 0, 8], [0, 1, 2, 3], [8, 7, 6, 5])


def test_value_depends_only_on_position_and_seed():
    valuation = RolloutValuation(rules_of(), num_rollouts=3, seed=5)
    states = states_after(*LINES)
    together = valuation.evaluate(states, None).value
    alone = [valuation.evaluate([state], None).value[0] for state in reversed(states)]
    assert together.tolist() == alone[::-1]
    with_others = valuation.evaluate([None, states[3], None, states[1]], None).value
    assert with_others.tolist() == [0, together[3], 0, together[1]]
    other = RolloutValuation(rules_of(), num_rollouts=3, seed=6).evaluate(states, None).value
    assert other.tolist() != together.tolist()


def test_trailing_zero_actions_change_the_random_stream():
    """Action 0 adds a zero to the seed, but histories [8] and [8, 0] must get different streams."""
    rules, drawn = rules_of(), []
    valuation = RolloutValuation(rules, num_rollouts=1, seed=0)
    rules.playout = lambda state, rng, discount: drawn.append(rng.random()) or 0.0
    valuation.evaluate(states_after([8], [8, 0], [0], []), None)
    assert len(set(drawn)) == 4


def test_prior_is_uniform_and_endgame_values_are_exact():
    # One cell is left, and x wins by playing it.
    (state,) = states_after([0, 1, 4, 2, 3, 6, 7, 5])
    valuation = RolloutValuation(rules_of(), num_rollouts=2, seed=0, discount=0.5)
    answer = valuation.evaluate([state], None)
    assert answer.value.tolist() == [1.0]
    assert (answer.prior_logits == 0).all() and answer.prior_logits.shape == (1, 9)
    # One move earlier, o can choose between two cells, which gives two lines of two moves.
    (before,) = states_after([0, 1, 4, 2, 3, 6, 7])
    outcomes = []
    for action in before.legal_actions():
        child = before.child(action)
        last = child.child(child.legal_actions()[0])
        outcomes.append(0.5 * last.returns()[1])
    many = RolloutValuation(rules_of(), num_rollouts=4_000, seed=0, discount=0.5)
    assert many.evaluate([before], None).value[0] == pytest.approx(np.mean(outcomes), abs=0.02)


def test_invalid_settings_raise():
    with pytest.raises(ValueError, match="num_rollouts=0"):
        RolloutValuation(rules_of(), num_rollouts=0, seed=0)
    with pytest.raises(ValueError, match="discount=0"):
        RolloutValuation(rules_of(), num_rollouts=1, seed=0, discount=0.0)
