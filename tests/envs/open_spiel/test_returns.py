"""A repeated position in Go is scored by area in every adapter."""

import numpy as np
import pytest

from muzero.config.environments import OpenSpielConfig
from muzero.data.board_game import BoardGame
from muzero.data.move_text import MoveText
from muzero.envs.open_spiel.batched import OpenSpielEnv, load_game
from muzero.envs.open_spiel.rules import OpenSpielRules
from muzero.envs.open_spiel.single import GameEnv
from muzero.evaluation.gtp.notation import Notation

# Black's last move repeats a position in which White holds most of the board.
MOVES = "c2 a2 d2 b2 e2 b3 d1 c3 b1 d3 pass e3 a1 c1 b1"


@pytest.mark.parametrize(("komi", "reward"), [(0.5, -1), (-20.5, 1)])
def test_repeated_position_is_won_by_the_side_that_leads(komi, reward):
    config = OpenSpielConfig(name="go", game=f"go(board_size=5,komi={komi})")
    *earlier, last = map(Notation(load_game(config)).action, MOVES.split())
    batched = OpenSpielEnv(config, 1)
    single = GameEnv(config)
    batched.reset(0)
    single.reset()
    for action in earlier:
        batched.step(np.array([action]))
        single.step(action)

    (state,) = batched.states([0])
    assert state.child(last).returns() == [0, 0]
    assert OpenSpielRules(config).play([state], [last]).reward == [reward]
    assert batched.step(np.array([last])).reward == [reward]
    assert single.step(last)[1:3] == (reward, True)
    recorded = MoveText(MOVES, BoardGame(config, batched.spec, 1.0), "auto").episode("")
    assert recorded.segment.reward[-1] == reward
