"""The learned model distinguishes the moves of Pig, whose most likely results can be equal."""

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

import muzero
from tests.own_games.games import Game

GOAL = 20
ROLL, BANK = 0, 1


class Pig(Game):
    """Roll again, or bank the points of the turn. A one loses them and the turn."""

    action_space = spaces.Discrete(2)
    observation_space = spaces.Box(0, 100, (3,), np.int16)

    def start(self):
        self.points = [0, 0]
        self.stake = 0

    def moves(self):
        return [ROLL, BANK] if self.stake else [ROLL]

    def play(self, action):
        roll = 0 if action == BANK else int(self.np_random.integers(1, 7))
        self.stake = 0 if roll == 1 else self.stake + roll
        if self.points[self.player] + self.stake >= GOAL:
            return 1.0
        if roll < 2:
            self.points[self.player] += self.stake
            self.stake = 0
            self.player = 1 - self.player
        return None

    def see(self):
        own, other = self.points[self.player], self.points[1 - self.player]
        return np.array([own, other, self.stake], np.int16)


gymnasium.register("DicePig-v0", Pig)


def move_values(mine, theirs):
    """Returns the winning chances of rolling and of banking, by own points, other's and stake."""
    own, other, stake = np.indices(mine.shape)
    padded = np.pad(
        np.where(own + stake < GOAL, mine, 1.0), ((0, 0), (0, 0), (0, 6)), constant_values=1.0
    )
    rolled = sum(padded[:, :, face : face + GOAL] for face in range(2, 7))
    banked = 1.0 - theirs[other, np.minimum(own + stake, GOAL - 1), 0]
    return (1.0 - theirs[other, own, 0] + rolled) / 6, np.where(stake > 0, banked, -1.0)


def chance_against_best_play(banks, seat):
    """Returns the exact winning chance of a strategy against its best response."""
    mine = theirs = np.zeros(banks.shape)
    for _ in range(200):
        rolled, banked = move_values(mine, theirs)
        mine, theirs = np.where(banks, banked, rolled), np.maximum(*move_values(theirs, mine))
    return 1.0 - theirs[0, 0, 0] if seat else mine[0, 0, 0]


def agents_chance(agent):
    own, other, stake = np.indices((GOAL,) * 3)
    is_asked = (own + stake < GOAL) & (stake > 1)
    views = np.stack([own[is_asked], other[is_asked], stake[is_asked]], 1).astype(np.int16)
    legal = np.ones((len(views), 2), bool)
    chances = []
    for seat in (0, 1):
        banks = np.zeros_like(is_asked)
        banks[is_asked] = agent.act(views, legal, to_play=np.full(len(views), seat)) == BANK
        chances.append(chance_against_best_play(banks, seat))
    return np.mean(chances)


@pytest.mark.slow
def test_the_learned_model_plays_pig_almost_perfectly(tmp_path):
    run = muzero.train(
        *("env=gym", f"env.id={__name__}:DicePig-v0"),
        *("search.dynamics=learned", "learner.num_steps=400", "runtime.overlap=false"),
        *("evaluation.interval=0", "evaluation.games=0", f"run_dir={tmp_path / 'run'}"),
    )
    assert agents_chance(muzero.load_agent(run.folder, num_simulations=16)) >= 0.48
