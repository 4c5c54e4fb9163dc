import numpy as np
import pyspiel
import pytest

from muzero.config.compose import compose
from muzero.envs.open_spiel.loading import sample_chance
from muzero.envs.registry import make_rules


@pytest.mark.parametrize("max_tile", [32, 2048])
def test_previews_equal_the_afterstates_of_openspiel(max_tile):
    config = compose(["experiment=2048_rules", f"env.parameters.max_tile={max_tile}"]).env
    rules, rng = make_rules(config), np.random.default_rng(0)
    game = pyspiel.load_game("2048", {"max_tile": max_tile})
    states, actions = [], []
    for _ in range(10):
        state = game.new_initial_state()
        sample_chance(state, rng)
        while not state.is_terminal():
            legal = state.legal_actions()
            states += [state.clone()] * len(legal)
            actions += legal
            state.apply_action(rng.choice(legal))
            sample_chance(state, rng)
    expected = rules.act(states, actions).shown
    assert expected[2].any() == (max_tile == 32)
    for ours, theirs in zip(rules.preview(states, actions), expected, strict=True):
        np.testing.assert_array_equal(ours, theirs, strict=True)
