"""The layout of counts reads every two-player game, and its afterstates depend on the move."""

from functools import cache

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces

from muzero.config.compose import Composer
from muzero.envs.interface import TASK, saved_interface
from muzero.envs.registry import make_env
from muzero.envs.stacking import FrameStack
from muzero.layouts.counts.features import CountFeatures
from muzero.network.changes.categorical import Change
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import adapt, complete
from tests.own_games.games import Game


class Sensors(Game):
    """Six moves, shown as real numbers."""

    action_space = spaces.Discrete(3)
    observation_space = spaces.Box(-np.inf, np.inf, (7,))
    phases = np.random.default_rng(0).random(7)

    def __init__(self, scale=1.0):
        self.scale = scale

    def start(self):
        self.total = 0
        self.count = 0

    def moves(self):
        return [0, 1, 2] if self.count < 6 else []

    def play(self, action):
        self.total = 3 * self.total + action + 1
        self.count += 1
        return self.pass_turn()

    def see(self):
        return (self.scale * np.sin(self.total * self.phases)).astype(np.float32)


class Passes(Game):
    """A player takes a token or passes, and two passes in a row end the game."""

    action_space = spaces.Discrete(2)
    observation_space = spaces.Box(0, 9, (2,), np.int8)

    def start(self):
        self.tokens = np.zeros(2, np.int8)
        self.num_passes = 0

    def moves(self):
        return [0, 1] if self.num_passes < 2 and self.tokens.max() < 9 else []

    def play(self, action):
        self.num_passes = 0 if action else self.num_passes + 1
        self.tokens[self.player] += action
        return self.pass_turn()

    def see(self):
        return self.tokens.copy()


for each in (Sensors, Passes):
    gymnasium.register(f"Counted{each.__name__}-v0", each, max_episode_steps=40)

SENSORS = f"env=gym env.id={__name__}:CountedSensors-v0"
PASSES = f"env=gym env.id={__name__}:CountedPasses-v0"
PIG = "env=open_spiel env.game=pig"


@cache
def builder(command):
    return Builder.of(complete(adapt(Composer(command.split()))))


def first_observations(made, count=4):
    env = make_env(made.config.env, count)
    step = env.reset(seed=0)
    stack = FrameStack(env.spec, count)
    stack.reset_rows(np.ones(count, bool), step.frame)
    return torch.tensor(stack.observation), step


def randomized(network):
    torch.manual_seed(0)
    for parameter in network.parameters():
        torch.nn.init.normal_(parameter, std=0.1)
    return network.eval()


@pytest.mark.medium
@pytest.mark.parametrize(
    "command",
    [
        SENSORS,
        f"{SENSORS} +env.kwargs.scale=1e30",
        f"{SENSORS} +env.kwargs.scale=1e-30",
        f"{SENSORS} env.num_stacked_frames=3",
        "env=open_spiel env.game=twixt",
        "env=open_spiel env.game=backgammon env.encoding=mover_view",
    ],
)
def test_any_observation_is_read_as_counts(command):
    made = builder(command)
    assert made.spec.state_layout.name == "counts"
    assert made.config.network.transition == "changes"
    observation, step = first_observations(made)
    network = randomized(made.network())
    unrolled = network.unroll(observation, torch.tensor(step.legal.argmax(1))[None])
    assert unrolled.value_logits.isfinite().all() and unrolled.policy_logits.isfinite().all()


def test_a_count_beyond_the_range_of_random_games_is_compressed():
    features = CountFeatures(np.array([0, 900]), np.array([0, 901]), is_bounded=True)
    position = torch.tensor([[0.0, 900.0], [1.0, 901.0], [np.e**10, 901.0 - np.e**3]])
    numbers = features(position[..., None], torch.zeros(3))[:, :2]
    torch.testing.assert_close(numbers, torch.tensor([[0.0, 0.0], [1.0, 1.0], [11.0, -3.0]]))


@pytest.mark.medium
@pytest.mark.parametrize("command", [PIG, SENSORS, "env=open_spiel env.game=mancala"])
def test_the_value_only_path_has_the_outputs_of_the_whole_network(command):
    network = randomized(builder(command).network())
    observation, step = first_observations(builder(command))
    position, _ = network.observe(observation)
    player = torch.tensor([0, 1, 0, 1])
    whole = network.read(position, player)
    short = network.read_values(position, player)
    assert short.policy.shape == (4, 0) and whole.policy.shape == step.legal.shape
    torch.testing.assert_close(short[2:5], whole[2:5])


@pytest.mark.medium
def test_predicted_history_equals_that_of_the_real_frames():
    made = builder(f"{PASSES} env.num_stacked_frames=3")
    network = made.network()
    env = make_env(made.config.env, 1)
    stack = FrameStack(env.spec, 1)
    stack.reset_rows(np.ones(1, bool), env.reset(seed=0).frame)
    position, _ = network.observe(torch.tensor(stack.observation))
    for action in (1, 0, 1, 1, 0):
        stack.push(env.step(np.array([action])).frame)
        real, _ = network.observe(torch.tensor(stack.observation))
        passes = torch.ones(1, dtype=torch.int64)
        position = network.follow(position, network.hand_over(real, passes), passes)
        assert torch.equal(position[:, :4], real[:, :4])
        assert position[0, -1] == real[0, -1] == 1 - action
    assert torch.equal(position, real)


@pytest.mark.medium
@pytest.mark.parametrize("command", [PIG, "env=open_spiel env.game=einstein_wurfelt_nicht"])
def test_two_moves_with_one_afterstate_have_their_own_values(command, monkeypatch):
    network = randomized(builder(command).network())
    observation, step = first_observations(builder(command), 1)
    observation = observation.repeat_interleave(2, 0)
    action = torch.tensor(np.flatnonzero(step.legal[0])[:2])
    predict = network.transition.forward

    def same_result(*inputs):
        change = predict(*inputs)
        first = (None if each is None else each[[0, 0]] for each in change[:3])
        return Change(*first, change.hidden)

    monkeypatch.setattr(network.transition, "forward", same_result)
    searched = network.valued_step(network.represent(observation), action)
    assert torch.equal(*searched.latent[:, :-1])
    assert not torch.allclose(*searched.value_logits)
    assert not torch.allclose(*searched.reward_logits)

    trained = network.unroll(observation, action[None])
    torch.testing.assert_close(trained.value_logits[1], searched.value_logits)
    torch.testing.assert_close(trained.reward_logits[0], searched.reward_logits)


@pytest.mark.medium
def test_a_game_with_passes_gets_stacked_frames():
    assert builder(PASSES).config.env.num_stacked_frames == 2


@pytest.mark.medium
@pytest.mark.parametrize("named", ["network=counts", "network.transition=changes network=mlp"])
def test_a_game_with_a_board_gets_counts_by_name(named):
    made = builder(f"env=open_spiel env.game=tic_tac_toe {named}")
    assert len(made.spec.state_layout.lowest) == 27
    assert saved_interface(made.config.env)[TASK]["layout"] == "counts"
    assert type(made.network()).__name__ == "CountNetwork"
