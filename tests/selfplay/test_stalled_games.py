"""Self-play reports games that stop ending, and does not count truncated ones as draws."""

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.selfplay.stalled import MIN_MOVES, StalledGamesCheck


class Tiring(gymnasium.Env):
    """The first `finished` games are drawn after four moves, and the next never ends."""

    observation_space = spaces.Box(0, 1, (2,), np.float32)
    action_space = spaces.Discrete(2)

    def __init__(self, finished):
        self.left = finished + 1

    def reset(self, *, seed=None, options=None):
        self.left -= 1
        self.moves = 0
        return np.zeros(2, np.float32), {"to_play": 0}

    def step(self, action):
        self.moves += 1
        is_over = self.left > 0 and self.moves == 4
        return np.zeros(2, np.float32), 0.0, is_over, False, {"to_play": self.moves % 2}


if "Tiring-v0" not in gymnasium.registry:
    gymnasium.register("Tiring-v0", Tiring)


def play(num_moves, finished, *settings):
    game = "env=gym", "env.id=Tiring-v0", "env.num_players=2", f"+env.kwargs.finished={finished}"
    small = "network=mlp", "selfplay.num_games=2", "search.num_simulations=2"
    builder = Builder.of(compose([*game, *small, *settings]))
    selfplay = builder.selfplay()
    selfplay.model.load(builder.network().state_dict(), 0)
    check = StalledGamesCheck(builder.config.env)
    for _ in range(num_moves):
        selfplay.play(0)
        check.update(selfplay.totals)
    return selfplay.report()


@pytest.mark.parametrize(("finished", "num_warnings"), [(3, 1), (1000, 0)])
def test_games_that_stop_ending_give_one_warning(caplog, finished, num_warnings):
    play(MIN_MOVES + 20, finished)
    assert caplog.text.count("the games of self-play have stopped ending") == num_warnings


def test_truncated_games_are_not_draws():
    report = play(3 * 4 + 10, 3, "env.max_episode_steps=10")
    assert (report["selfplay/draw_rate"], report["selfplay/undecided_rate"]) == (0.75, 0.25)
