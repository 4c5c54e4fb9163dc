"""The lookahead in the emulator, which replaces an Atari agent's model."""

import importlib
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from muzero.config.environments import AtariConfig

pytestmark = pytest.mark.atari
FIRE, RIGHT, LEFT = 1, 2, 3


@pytest.fixture
def script(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    return importlib.import_module("check_lookahead")


def breakout(script):
    env = AtariConfig(
        game="breakout", name="breakout", sprites=True, num_stacked_frames=1, episodic_life=True
    )
    return script.Game(SimpleNamespace(env=env, targets=SimpleNamespace(discount=0.9)), 0)


def test_tried_moves_leave_the_game_as_it_was(script):
    actions = np.random.default_rng(0).integers(4, size=40).tolist()
    plain, tried = breakout(script), breakout(script)
    for action in actions:
        tried.after(tried.after(tried.position, LEFT)[0], FIRE)
        for game in (plain, tried):
            game.position, _ = game.after(game.position, action)
        np.testing.assert_array_equal(tried.position.frame, plain.position.frame)


def test_a_lost_life_ends_a_line(script):
    game = breakout(script)
    line, discounts = game.position, []
    for action in [FIRE, *[LEFT] * 60]:
        line, _ = game.after(line, action)
        discounts.append((line.discount, game.emulator.ale.lives()))
    assert discounts[1] == (pytest.approx(0.81), 5)
    assert all((discount == 0) == (lives < 5) for discount, lives in discounts)
    assert discounts[-1] == (0, 4)


@pytest.mark.parametrize("sign", [1, -1])
def test_the_values_choose_among_the_likeliest_actions(script, monkeypatch, sign):
    def predict(agent, game, lines):
        """Prefers LEFT and RIGHT, and values the paddle's position."""
        paddles = []
        for line in lines:
            game.emulator.ale.restoreState(line.console)
            paddles.append(int(game.emulator.ale.getRAM()[72]))
        logits = np.tile([0.0, 0.0, 1.0, 2.0], (len(lines), 1))
        return SimpleNamespace(prior_logits=logits, value=sign * np.array(paddles))

    monkeypatch.setattr(script, "predict", predict)
    assert script.look_ahead(None, 2, 1, breakout(script)) == (RIGHT if sign > 0 else LEFT)
