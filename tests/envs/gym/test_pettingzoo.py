"""Two-player PettingZoo AEC games work without an adapter of the user's."""

import gymnasium
import numpy as np
import pytest

import muzero
from muzero.config.environments import GymConfig
from muzero.envs.check import check_env
from muzero.envs.gym.batched import GymEnv
from muzero.envs.gym.check_copies import check_copies
from muzero.envs.registry import describe_env
from tests.envs.scripted_envs import made

tictactoe = pytest.importorskip("pettingzoo.classic.tictactoe.tictactoe")
aec_games = pytest.importorskip("tests.envs.aec_games")
TICTACTOE = "pettingzoo.classic:tictactoe_v3"


def described(environment_id):
    return describe_env(GymConfig(id=environment_id, name="game"))


@pytest.mark.parametrize(
    "name",
    [
        TICTACTOE,
        "pettingzoo.classic.tictactoe.tictactoe:env",
        "pettingzoo.classic.tictactoe.tictactoe:raw_env",
        "pettingzoo:classic/tictactoe_v3",
        "registered",
    ],
)
@pytest.mark.parametrize(("moves", "winner"), [([0, 3, 1, 4, 2], 0), ([0, 3, 1, 4, 8, 5], 1)])
def test_winner_gets_the_reward_and_masks_follow_the_board(name, moves, winner):
    if "/" in name:
        pytest.importorskip("pettingzoo.env_registry")
    config = describe_env(made(tictactoe.raw_env)) if name == "registered" else described(name)
    env = GymEnv(config, 1)
    assert (env.spec.num_players, env.spec.frame_shape) == (2, (3, 3, 3))
    now = env.reset(0)
    for count, move in enumerate(moves):
        assert (now.to_play[0], now.reward[0]) == (count % 2, 0.0)
        assert np.flatnonzero(~now.legal[0]).tolist() == sorted(moves[:count])
        mover, now = now.to_play[0], env.step(np.array([move]))
    assert (mover, now.reward[0], now.terminated[0]) == (winner, 1.0, True)


def test_connect_four_passes_the_checker():
    assert check_env(described("pettingzoo.classic:connect_four_v3"), num_steps=30) == []


@pytest.mark.parametrize("game", [TICTACTOE, tictactoe.env()])
def test_make_env_has_the_gymnasium_interface(game):
    env = muzero.make_env(game)
    assert isinstance(env, gymnasium.Env) and env.reset(seed=0)[1]["to_play"] == 0
    assert env.step(4)[4]["action_mask"].sum() == 8
    with pytest.raises(ValueError, match="action 4 is illegal"):
        env.step(4)


@pytest.mark.parametrize(
    "style",
    [
        "zero set add",
        "zero clear set? add",
        "set add",
        "set",
        "set overwrite",
        "zero set add clear",
        "set add clear",
        "zero set? add?",
    ],
)
def test_rewards_are_seen_with_any_bookkeeping(style):
    env = muzero.make_env(aec_games.Scripted(style))
    for seed in range(2):
        env.reset(seed=seed)
        assert tuple(env.step(0)[1] for _ in aec_games.SCRIPT) == aec_games.SCRIPT


def test_game_in_progress_does_not_pay_earlier_rewards_again():
    game = aec_games.Scripted("zero set add clear")
    game.reset()
    game.step(0)
    game.step(0)
    assert muzero.make_env(game).step(0)[1] == aec_games.SCRIPT[2]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("name", "is_random"),
    [("connect_four_v3", False), ("wrapped_four", False), ("wrapped_dice", True)],
)
def test_games_can_be_copied_for_the_search(name, is_random):
    if name.startswith("wrapped"):
        config = describe_env(made(getattr(aec_games, name)))
    else:
        config = described(f"pettingzoo.classic:{name}")
    assert check_copies(config, quick=True) is is_random


@pytest.mark.medium
def test_agent_searches_the_callers_own_game(tmp_path):
    settings = (
        "search.dynamics=rules",
        "debug=smoke",
        "runtime.overlap=false",
        "env.num_players=2",
    )
    quick = ("learner.num_steps=2", "evaluation.games=0", f"run_dir={tmp_path / 'run'}")
    agent = muzero.train(*settings, *quick, env=tictactoe.raw_env).agent(num_simulations=100)
    game = tictactoe.raw_env()
    game.reset()
    for move in (0, 3, 1, 4):
        game.step(move)
    assert agent.choose(game.observe("player_1"), {"to_play": 0}, env=game).action == 2
    assert game.agent_selection == "player_1" and not any(game.terminations.values())


def test_general_sum_game_is_rejected():
    class Generous(tictactoe.raw_env):
        def step(self, action):
            super().step(action)
            self.rewards = dict.fromkeys(self.agents, 1.0)

    with pytest.raises(ValueError, match="not zero-sum"):
        describe_env(made(Generous))


def test_three_players_are_rejected():
    def crowded():
        game = tictactoe.raw_env()
        game.possible_agents.append("player_3")
        return game

    with pytest.raises(ValueError, match="has 3 players"):
        describe_env(made(crowded))


def test_id_cannot_name_an_arbitrary_function():
    with pytest.raises(ValueError, match=r"named like env\.id=pettingzoo\.classic:tictactoe_v3"):
        described("pettingzoo:pprint_registry")
