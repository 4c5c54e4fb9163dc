"""Random actions are held, stay legal, and end where holding them would be useless."""

from dataclasses import replace
from itertools import pairwise

import numpy as np

from muzero.config.compose import compose
from muzero.envs.registry import make_spec
from muzero.selfplay.held_actions import HeldActions
from tests.selfplay import playing

GAMES, GREEDY = 400, 2
SPEC = make_spec(compose(["env=gym", "env.id=MountainCar-v0"]).env)


def position(time, legal=(True, True, True)):
    return playing.position(np.tile(legal, (GAMES, 1)), time)


def play(steps, *, learner_step=0, num_rewards=1_000):
    """Returns the actions and whether they were random, both `[T, B]`."""
    held, rng = HeldActions(GAMES, 0.1, SPEC), np.random.default_rng(0)
    turns = []
    for before, after in pairwise(steps):
        turn = playing.turn_at(before, GREEDY, learner_step=learner_step)
        turn.totals.rewarded_steps = num_rewards
        held.after_search(turn, rng)
        held.observe(turn, after)
        turns.append(turn)
    return np.array([x.action for x in turns]), np.array([~x.has_policy for x in turns])


def repeats(actions):
    return (actions[1:] == actions[:-1]).mean()


def test_actions_are_held_while_the_state_changes():
    actions, is_random = play([position(time) for time in range(60)])
    is_holding = np.arange(GAMES) % 4 != 2
    assert is_random.all()
    assert repeats(actions[:, is_holding]) > 0.85 and repeats(actions[:, ~is_holding]) < 0.37


def test_actions_that_lead_nowhere_are_released():
    assert repeats(play([position(0)] * 20)[0]) < 0.37
    ended = [replace(position(time), truncated=np.ones(GAMES, bool)) for time in range(20)]
    assert repeats(play(ended)[0]) < 0.37
    assert 0.4 < repeats(play([position(time % 2) for time in range(40)])[0]) < 0.65


def test_held_actions_stay_legal():
    masks = [(time % 2 == 0, True, time % 2 == 1) for time in range(20)]
    actions, _ = play([position(time, mask) for time, mask in enumerate(masks)])
    assert np.take_along_axis(np.array(masks[:-1]), actions, 1).all()


def test_rate_falls_with_training_and_rewards():
    still = [position(0)] * 50  # every action lasts one step
    is_random = play(still, learner_step=700)[1]
    assert abs(is_random.mean() - 0.05) < 0.01
    assert is_random[:, :40].mean() > 0.12 and is_random[:, -40:].mean() < 0.01
    actions, is_random = play(still, learner_step=10**6, num_rewards=0)
    assert is_random[:, ::2].all() and abs(is_random[:, 1::2].mean() - 0.005) < 0.003
    assert (actions[~is_random] == GREEDY).all()
