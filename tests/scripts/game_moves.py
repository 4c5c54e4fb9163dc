"""Plays hand-made moves in the Gymnasium games of the suite."""

import numpy as np


def started(game):
    env = game()
    env.reset(seed=0)
    return env


def legal(info):
    return np.flatnonzero(info["action_mask"]).tolist()


def play(env, actions):
    """Returns the reward, the termination flag and the info of the last action."""
    for action in actions:
        _, reward, is_over, _, info = env.step(action)
    return reward, is_over, info
