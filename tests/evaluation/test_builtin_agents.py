"""The pretrained agents in the package load and play as well as the manual states."""

import numpy as np
import pyspiel
import pytest

from muzero.config.store import load_config
from muzero.envs.base import EnvSpec
from muzero.envs.registry import make_env
from muzero.envs.stacking import FrameStack
from muzero.evaluation.evaluator import evaluate_opponents, make_opponent
from muzero.evaluation.gym_translator import AtariTranslator
from muzero.evaluation.players import AgentPlayer
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import agent_player, load_agent, load_player, open_checkpoint
from muzero.storage.runs import builtin_agents, run_folder
from tests.evaluation.states import state_of
from tests.typed import type_command


@pytest.fixture(scope="module")
def player() -> AgentPlayer:
    agent = load_agent("builtin:connect_four", num_simulations=64)
    return agent_player(Builder.of(load_config(run_folder("builtin:connect_four"))), agent)


def test_builtin_agents_are_small_and_load() -> None:
    assert builtin_agents() == ["breakout", "chess", "connect_four", "go", "othello", "pong"]
    for name in builtin_agents():
        folder = run_folder(f"builtin:{name}")
        assert open_checkpoint(folder).parts == ["acting"]
        limit = 5_000_000 if name in ("chess", "go") else 2_000_000
        assert sum(path.stat().st_size for path in folder.rglob("*")) < limit


@pytest.mark.parametrize(
    ("moves", "best"),
    [
        ([], {3}),  # the only winning move
        ([3, 0, 3, 1, 3, 1], {3}),  # four in a column
        ([3, 0, 3, 1, 3], {3}),  # the only move that does not lose at once
        ([3, 3, 4, 4], {2, 5}),  # three in a row, open at both ends
    ],
)
def test_connect_four_agent_finds_decisive_moves(
    player: AgentPlayer, moves: list[int], best: set[int]
) -> None:
    state = state_of("connect_four", *moves)
    assert player.select([state], [0])[0] in best
    assert player.agent.act([state])[0] in best


def test_value_of_a_win_excludes_the_losing_moves_that_were_searched(player: AgentPlayer) -> None:
    # Column 3 wins, and every other move but the block in column 0 loses at once.
    state = state_of("connect_four", 3, 0, 3, 0, 3, 0)
    assert player.agent.choose(state).value == pytest.approx(1.0, abs=0.1)
    assert player.agent.judge([state])[1][0] == pytest.approx(1.0, abs=0.1)


def test_connect_four_agent_beats_rollouts(player: AgentPlayer) -> None:
    game = pyspiel.load_game("connect_four")
    opponents = {"rollout:50": make_opponent("rollout:50", game)}
    (report,) = evaluate_opponents(player, opponents, game, games=12, max_opening_moves=0, seed=1)
    assert report["losses"] == 0
    assert report["wins"] >= 11


@pytest.mark.medium
def test_othello_agent_beats_rollouts() -> None:
    game = pyspiel.load_game("othello")
    player = load_player(run_folder("builtin:othello"))
    opponents = {"rollout:20": make_opponent("rollout:20", game)}
    (report,) = evaluate_opponents(player, opponents, game, games=16, max_opening_moves=4, seed=1)
    assert report["wins"] >= 13  # it wins 95 %; see docs/other_results.md for the losses


@pytest.mark.medium
def test_chess_agent_mates_a_random_player(tmp_path) -> None:
    match = "run=builtin:chess", "opponent=random", "games=8", "simulations=16"
    result = type_command("muzero-evaluate", *match, folder=tmp_path).result
    assert result["wins"] >= 6
    assert result["losses"] == 0


@pytest.mark.medium
def test_go_agent_beats_rollouts(tmp_path) -> None:
    match = "run=builtin:go", "opponent=rollout:20", "games=8", "simulations=4"
    result = type_command("muzero-evaluate", *match, folder=tmp_path).result
    assert result["wins"] == 8


@pytest.mark.medium
@pytest.mark.atari
def test_pong_agent_wins_points() -> None:
    config = load_config(run_folder("builtin:pong"))
    env, agent = make_env(config.env, 4), load_agent("builtin:pong", batch_size=4)
    stack, score = FrameStack(env.spec, 4), 0.0
    step = env.reset(seed=6)
    stack.reset_rows(np.ones(4, np.bool_), step.frame)
    for _ in range(600):
        step = env.step(agent.act(stack.observation, step.legal))
        stack.push(step.frame)
        score += step.score.sum()
    env.close()
    assert score >= 6  # random moves lose about 60 points


@pytest.mark.medium
@pytest.mark.atari
@pytest.mark.parametrize("screens", [slice(None), -1], ids=["two", "one"])
def test_breakout_agent_breaks_bricks_from_screens(screens) -> None:
    agent = load_agent("builtin:breakout", num_simulations=0)
    with agent.make_env() as env:
        observation, score = env.reset(seed=1)[0], 0.0
        for _ in range(500):
            observation, reward, *_ = env.step(agent.choose(observation[screens]).action)
            score += reward
    assert score >= 8  # random moves lose all lives sooner, with 2 points
    with pytest.raises(ValueError, match="an observation is a full screen"):
        agent.choose(np.zeros((1, 84, 84), np.uint8))


def test_atari_agent_accepts_only_sequences_of_frame_stacks() -> None:
    spec = EnvSpec(
        name="pong",
        frame_shape=(1, 8, 8),
        frame_dtype=np.dtype(np.uint8),
        num_stacked_frames=4,
        num_actions=6,
    )
    stack = np.ones((4, 8, 8), np.uint8)
    assert AtariTranslator(spec).positions([stack, stack]).observation.shape == (2, 4, 8, 8)
    with pytest.raises(ValueError, match=r"pong: .* \[positions, 4, 8, 8\].*\[4, 8, 8\]"):
        AtariTranslator(spec).positions(stack)
