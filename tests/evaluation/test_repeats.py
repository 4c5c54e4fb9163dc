"""An agent that cannot compare states still leaves a loop, whatever its search prefers."""

import numpy as np
import pytest

from mcts import ModelOutput, RootOutput, SearchSettings
from muzero.evaluation.agent import Agent

WAITING = np.zeros((1, 3), np.uint8)


class DislikesTheLastAction:
    """A model of a game with a static screen, in which the last of four actions seems worst."""

    batch_size, num_actions = 1, 4

    def roots(self, observation, legal=None):
        return RootOutput(np.array([[0, 0, 0, -30]], np.float32), np.zeros(1, np.float32))

    def recurrent(self, selection):
        zero = np.zeros(1, np.float32)
        return ModelOutput(
            reward=zero - (selection.action == 3),
            discount=zero,
            prior_logits=np.zeros((1, 4), np.float32),
            value=zero,
        )


@pytest.mark.parametrize("kind", ["gumbel", "puct", None])
def test_every_action_is_tried_on_a_static_screen(kind):
    settings = kind and SearchSettings(kind=kind, num_simulations=4, value_scale=1.0)
    agent = Agent(DislikesTheLastAction(), settings, num_actions=4, batch_size=1, revisit_cost=0.1)
    played = [agent.act(WAITING, episodes=["a"])[0] for _ in range(64)]
    assert played.index(3) == 30  # after ten repeats of each other action


@pytest.mark.parametrize("kind", ["gumbel", "puct", None])
def test_automatic_cost_never_selects_a_clearly_worse_action(kind):
    settings = kind and SearchSettings(kind=kind, num_simulations=4, value_scale=1.0)
    agent = Agent(
        DislikesTheLastAction(),
        settings,
        num_actions=4,
        batch_size=1,
        revisit_cost=0.1,
        idle_reward=0.0,
    )
    assert {agent.act(WAITING, episodes=["a"])[0] for _ in range(200)} == {0, 1, 2}
