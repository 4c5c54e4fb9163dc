"""The default network sees passes and a ko, in real positions and in predicted ones."""

import gymnasium
import numpy as np
import pytest
import torch

from muzero.envs.registry import make_env
from muzero.envs.stacking import FrameStack
from muzero.network.transition import Outcome
from tests.train.test_algorithm import adapted
from tests.train.test_boards import builder

GO = "env=open_spiel env.game=go env.parameters.board_size=5"
CLAIMS = f"env=gym env.id=claims env.factory={__name__}:Claims env.num_players=2"
PASS = 25


class Claims(gymnasium.Env):
    """Players claim cells, and see their own as 1. Three passes in a row end the game."""

    def __init__(self, shape=(5, 5)):
        self.observation_space = gymnasium.spaces.Box(-1, 1, tuple(shape), np.float32)
        self.action_space = gymnasium.spaces.Discrete(np.prod(shape) + 1)

    def reset(self, *, seed=None, options=None):
        self.cells = np.zeros((2, *self.observation_space.shape), np.float32)
        self.passes = self.player = 0
        return self.observe()

    def step(self, action):
        self.passes = self.passes + 1 if action == self.cells[0].size else 0
        if not self.passes:
            self.cells[self.player].flat[action] = 1
        self.player = 1 - self.player
        observation, info = self.observe()
        return observation, float(self.passes == 3), self.passes == 3, False, info

    def observe(self):
        seen = self.cells[self.player] - self.cells[1 - self.player]
        return seen, {"to_play": self.player, "action_mask": np.append(seen == 0, True)}


def observed(command, moves):
    made = builder(command)
    env = make_env(made.config.env, 1)
    stack = FrameStack(env.spec, 1)
    stack.reset_rows(np.ones(1, bool), env.reset(0).frame)
    for move in moves:
        stack.push(env.step(np.array([move])).frame)
    return made.network().observe(torch.tensor(stack.observation))


@pytest.mark.parametrize(("command", "to_end"), [(GO, 2), (CLAIMS, 3)])
@pytest.mark.parametrize("opening", [[], [6, PASS, 12]])
def test_real_and_predicted_positions_count_consecutive_passes(command, to_end, opening):
    network = builder(command).network()
    for count in range(to_end):
        position, player = observed(command, opening + [PASS] * count)
        unchanged = Outcome(network.hand_over(position, 0 * player), stays=player < 0)
        predicted, _ = network.after(position, unchanged, player)
        assert (position[..., -1] == count).all() and (predicted[..., -1] == count + 1).all()


@pytest.mark.parametrize(
    ("command", "end", "reward"),
    [(GO, -1, 0), (GO, 1, 1), (CLAIMS, -1, 1), (f"{GO} env.num_stacked_frames=1", -1, 1)],
)
def test_game_that_pays_at_its_end_has_no_reward_before(command, end, reward):
    network = builder(command).network().eval()
    network.anywhere.bias.data[-2:] = torch.tensor([99.0, end])  # the highest reward, and the end
    output = network.recurrent_inference(torch.zeros(1, *network.latent_shape), torch.tensor([0]))
    assert output.reward_logits.any() == reward


def test_a_ko_differs_from_the_same_stones_without_one():
    surrounding = [1, 2, 5, 8, 11, 12]
    ko, _ = observed(GO, [*surrounding, 24, 6, 7])
    free, _ = observed(GO, [*surrounding, 24, PASS, 7])
    assert (ko != free)[0].any(1).nonzero().tolist() == [[6]]


def test_game_without_a_board_gets_the_frames_of_its_passes():
    assert adapted(f"{CLAIMS} env.kwargs.shape=[7]").env.num_stacked_frames == 3


def test_forced_passes_that_end_no_game_need_no_history():
    assert adapted("env=open_spiel env.game=othello").env.num_stacked_frames == 1


def test_too_few_frames_get_a_warning(caplog):
    assert adapted(f"{GO} env.num_stacked_frames=1").env.num_stacked_frames == 1
    assert "does not see such passes" in caplog.text
